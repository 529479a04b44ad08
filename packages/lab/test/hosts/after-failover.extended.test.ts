/** A database and two web servers on stock Debian 12, through a power cut, the host's return and a hang. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { type GuestObservation, guestOf, GuestWatch } from "../../src/index.ts";
import { NotificationSchema } from "../support/notifications.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";
import { expectNoHarm } from "./no-harm.ts";
import { describeRuleMaintenance } from "./rule-maintenance.ts";
import { startCluster, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage, installedXml } from "./stock-vm.ts";

const POLL = { timeout: 180_000, interval: 1000 };
const GUESTS = { db: guestOf(1), web1: guestOf(2), web2: guestOf(3) };
const probe = (vm: keyof typeof GUESTS) =>
  `--probe http://${GUESTS[vm].address}/ --probe-timeout 10s --on-failure restart`;

const SET_UP = `set -e; cd /root
quorate config set machines.rebalance_cooldown=10s machines.shutdown_grace=5s
quorate vm define db.xml --node 4; quorate vm define web1.xml --node 4; quorate vm define web2.xml --node 2
quorate vm policy db ${probe("db")}
quorate vm policy web1 --after db ${probe("web1")}
quorate vm policy web2 --after db ${probe("web2")}
quorate group add apart web1 web2 --soft`;

const ListSchema = z.object({
  machines: z.array(
    z.object({
      vm: z.string(),
      node: z.int().nullable(),
      health: z.object({ state: z.string() }).optional(),
    }),
  ),
});

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a database and two web servers", { timeout: 600_000 }, () => {
  let hosts: DebianHosts;
  let admin: DebianHost;
  let guests: GuestWatch;
  let answers: GuestObservation;

  beforeAll(async () => {
    hosts = await startCluster({ guests: 3 });
    admin = hosts.host(2);
    await copyGuestImage(hosts.hosts);
    guests = await GuestWatch.start(hosts.network, LOW_PROBE_RATE);
    answers = guests.observe();
    for (const [name, guest] of Object.entries(GUESTS))
      await admin.run(`cat > /root/${name}.xml`, { input: installedXml(name, guest) });
    // Three hosts and their guests share two cores.
    const edit = "s/^totem {/&\\n token: 3000/";
    await admin.run(`quorate config show | sed '${edit}' > /root/new.conf
      grep -q '^machines' /root/new.conf || echo 'machines { }' >> /root/new.conf; quorate config apply /root/new.conf`);
    await untilConverged(hosts.hosts);
    await admin.run(SET_UP, { timeoutMs: POLL.timeout });
    const input = "command {\n  run: /usr/bin/tee -a /root/notified\n}\n";
    await admin.run("umask 077; cat > /etc/quorate/notify.conf; quorate notify copy", { input });
    await admin.run("quorate master move 4");
    await untilConverged(hosts.hosts);
  }, 900_000);

  afterAll(async () => {
    await guests?.stop();
    await hosts?.stop();
  });

  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () => {
      for (const host of hosts.hosts) {
        const output = await host
          .try("quorate vm list; quorate log -n 40; cat /root/notified")
          .catch(() => null);
        process.stderr.write(`--- ${host.name}\n${output?.stdout}${output?.stderr}\n`);
      }
    });
  });

  afterEach(() => expectNoHarm(guests, answers));

  /** The host of each VM whose guest is ready. */
  async function readyOn(): Promise<Record<string, number | null>> {
    const { code, stdout } = await admin.try("quorate vm list --json");
    const { machines } = code === 0 ? ListSchema.parse(JSON.parse(stdout)) : { machines: [] };
    return Object.fromEntries(
      machines.flatMap(({ vm, node, health }) => (health?.state === "ready" ? [[vm, node]] : [])),
    );
  }

  /** How often db, web1 and web2 have booted, as seen from outside. */
  const boots = () => answers.report().map(({ runs }) => runs.length);

  async function messages(on = hosts.hosts) {
    const files = await Promise.all(on.map(async (host) => (await host.try("cat /root/notified")).stdout));
    const lines = files.join("").split("\n").filter(Boolean);
    return lines.map((line) => NotificationSchema.parse(JSON.parse(line)));
  }

  it("return in order after their host's power cut, as planned, and one message names the cause", async () => {
    await expect.poll(readyOn, POLL).toEqual({ db: 4, web1: 4, web2: 2 });
    const { placed } = z
      .object({ placed: z.array(z.looseObject({ vm: z.string(), to: z.int() })) })
      .parse(JSON.parse(await admin.run("quorate plan --if 'node 4 down' --json")));
    expect(placed).toMatchObject([{ vm: "db" }, { vm: "web1", to: 8, after: ["db"] }]);
    await hosts.host(4).cutPower();
    await expect.poll(boots, POLL).toEqual([2, 1, 1]);
    const dbAnsweredMs = Date.now();
    await expect
      .poll(readyOn, POLL)
      .toEqual({ ...Object.fromEntries(placed.map(({ vm, to }) => [vm, to])), web2: 2 });
    expect(boots()).toEqual([2, 2, 1]);
    // QEMU's pid file is as old as its process. The test noticed db's answer at most one poll late.
    const startedMs = Number(await hosts.host(8).run("stat -c %.3Y /run/libvirt/qemu/web1.pid")) * 1000;
    expect(startedMs).toBeGreaterThan(dbAnsweredMs - 2 * POLL.interval);
    const survivors = [admin, hosts.host(8)];
    await expect
      .poll(() => messages(survivors), POLL)
      .toMatchObject([{ state: "opened", vms: ["db", "web1"] }]);
    expect((await messages(survivors))[0]?.text).toMatch(/^Cause: Node 4 stopped responding/m);
    expect(await admin.run("quorate why vm:web1")).toContain("was ready");
  });

  it("spread out again without a restart when the host is back, which closes the incident", async () => {
    // Any earlier, rebalancing would have separated db and web1 before the power cut.
    await admin.run("quorate config set machines.rebalance=automatic");
    await hosts.host(4).boot();
    await expect.poll(async () => new Set(Object.values(await readyOn())), POLL).toEqual(new Set([2, 4, 8]));
    expect(boots()).toEqual([2, 2, 1]);
    await expect.poll(() => messages(), POLL).toHaveLength(2);
    const told = await messages();
    expect(told.map(({ state }) => state).sort()).toEqual(["closed", "opened"]);
    expect(told[0]?.id).toBe(told[1]?.id);
  });

  it("are restarted once when one hangs", async () => {
    const before = await readyOn();
    await admin.try(`curl -s http://${GUESTS.web2.address}/hang`);
    await expect.poll(boots, POLL).toEqual([2, 2, 2]);
    await expect.poll(readyOn, POLL).toEqual(before);
    await expect
      .poll(async () => (await messages()).filter(({ vms }) => vms.join() === "web2"), POLL)
      .toHaveLength(2);
    expect(JSON.parse(await admin.run("quorate vm show web2 --json"))).toMatchObject({ restarts: 1 });
    expect(boots()).toEqual([2, 2, 2]);
    expect(await admin.run("quorate incident")).toContain("web2 was restarted");
    await untilConverged(hosts.hosts);
  });

  describe("in maintenance", () => {
    describeRuleMaintenance(() => hosts, boots);
  });
});
