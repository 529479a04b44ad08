/** What happens to real guests that reboot, hang, are backed up or are paused while the cluster moves them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { DEFINITION_DIRECTORY, guestOf } from "../../src/guest/guests.ts";
import { guestImageDirectory } from "../../src/host.ts";
import { DecisionLog } from "../../src/watch/decision-log.ts";
import { ProductLab } from "../product-lab.ts";
import { SIDE_BY_SIDE } from "../support/side-by-side.ts";
import { guestWithAgent } from "./guest-agent.ts";

const POLL = { timeout: 90_000, interval: 1000 };
const FILES = "/var/lib/quorate-guests";
const RECORDS = "/var/lib/quorate/machines/records.state";
const URL = `http://${guestOf(1).address}/`;
const READY = { state: "running", movingTo: null, health: { state: "ready" } };
const BACKUP = `<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup.sock'/>
  <disks><disk name='vda' type='file'><scratch file='/tmp/scratch.qcow2'/></disk></disks></domainbackup>`;
const PART_OF_A_MIGRATION = `add table ip test; add chain ip test in { type filter hook input priority 0; };
  add rule ip test in tcp dport 49152-49215 meta length > 1000 quota over 20 mbytes drop`;

const LineSchema = z.looseObject({ node: z.int().nullable(), blocked: z.string().nullable() });

let product: ProductLab;
let log: DecisionLog;
/** The decisions during the present test, such as `VM_STARTED vm1`. */
let decisions: string[] = [];

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a guest", { timeout: 240_000 }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("guest-moves", { ...SIDE_BY_SIDE, guests: 2 });
    const images = guestImageDirectory(product.lab.record());
    writeFileSync(join(images, "vm2.xml"), await guestWithAgent(images, guestOf(2)));
    log = new DecisionLog(product.lab);
    log.listen(({ code, facts }) => decisions.push(`${code} ${String(facts["vm"])}`));
    await product.converged();
    await product.shell(
      2,
      `quorate config show | sed 's/^machines {/&\\nshutdown_grace: 3000/' > /tmp/new.conf && quorate config apply /tmp/new.conf &&
      quorate vm define ${DEFINITION_DIRECTORY}/vm1.xml --node 2 && quorate vm policy vm1 --probe ${URL} --on-shutdown stay-off`,
    );
  }, 240_000);

  afterAll(async () => {
    log?.stop();
    await product?.down();
  });

  beforeEach(({ onTestFailed }) => {
    decisions = [];
    onTestFailed(async () => {
      process.stderr.write(`${decisions.join("\n")}\n${(await product.quorate(4, "vm", "list")).stdout}`);
    });
  });

  it("with stay-off and on_reboot destroy comes back from a reset", async () => {
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject(READY);
    await expect.poll(() => onHostOf("vm1", "virsh dumpxml vm1"), POLL).toContain("<on_reboot>restart");
    decisions = [];
    await onHostOf("vm1", "virsh qemu-monitor-command vm1 --hmp 'o /b 0xcf9 6'");
    await expect.poll(() => decided("STAYS_OFF|ENDED|READY"), POLL).toEqual(["VM_READY vm1"]);
  });

  it("holds up a drain while it is backed up, and keeps its backup and its memory", async () => {
    await product.shell(2, `echo "${BACKUP}" > /tmp/backup.xml && virsh backup-begin vm1 /tmp/backup.xml`);
    await product.shell(4, "quorate vm policy vm1 --move live-or-restart");
    expect((await product.quorate(4, "vm", "move", "vm1", "8")).stderr).toContain("backed up");
    const drain = product.lab.quorate(4, ["node", "drain", "2", "--for", "1h"], 200_000);
    await expect.poll(async () => (await lineOf("vm1")).blocked, POLL).toContain("Backup");
    await product.converged();
    expect(await product.shell(2, "virsh domjobinfo vm1 && virsh domjobabort vm1")).toContain("Backup");
    expect(await drain).toMatchObject({ code: 0, stdout: expect.stringContaining("backed up") });
    expect(decided("SHUTTING_DOWN|MOVED")).toEqual(["VM_MOVED vm1"]);
    await product.shell(4, "quorate node undrain 2 && quorate vm policy vm1 --move live");
  });

  it("says when it will fail back", async () => {
    await product.shell(4, "quorate vm policy vm1 --prefer 2 --failback yes");
    for (const command of ["vm show vm1", "why vm:vm1", "rebalance --dry-run"])
      expect(await product.shell(4, `quorate ${command}`)).toMatch(
        /fails back to .* in \d+ s at the earliest/,
      );
    await product.shell(4, "quorate vm policy vm1 --prefer default --failback default");
  });

  it("is not said to be moved again after libvirtd has restarted during its move", async () => {
    const from = (await lineOf("vm1")).node ?? 0;
    const moving = product.lab.quorate(4, ["vm", "move", "vm1", "2", "--bandwidth", "1"], 200_000);
    await expect.poll(() => lineOf("vm1"), POLL).toHaveProperty("migration");
    await product.shell(from, 'kill -KILL "$(cat /run/libvirtd.pid)"');
    const { stderr } = await moving;
    expect(stderr).toContain("quorate vm move does not");
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ ...READY, node: from, copies: [{}] });
  });

  it("that hangs is restarted on a host where its probe has never passed, under another master", async () => {
    const from = (await lineOf("vm1")).node;
    const [to = 0] = product.ids.filter((id) => id !== 2 && id !== from);
    await product.shell(2, `curl -s -m 5 ${URL}hang || true`);
    await move(to);
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ node: to });
    const { master } = await product.converged();
    await product.shell(2, `quorate master move ${master === 2 ? to : 2}`);
    await product.shell(2, "quorate vm policy vm1 --on-failure restart --probe-timeout 6s --probe-grace 10s");
    await expect.poll(() => decided("GUEST_RESTARTED"), POLL).not.toEqual([]);
    await product.shell(2, "quorate vm policy vm1 --probe-grace default");
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject(READY);
  });

  it("with stay-off still stays off after its own shutdown", async () => {
    await onHostOf("vm1", "virsh shutdown vm1");
    await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ state: "stopped", wanted: "stopped" });
  });

  it("has its clock set by its agent after a long pause", async () => {
    await product.shell(
      2,
      `quorate vm define ${FILES}/vm2.xml --node 2 && quorate vm policy vm2 --probe agent`,
    );
    await product.shell(2, "quorate vm policy vm2 --relocate-after 10m");
    await expect.poll(() => lineOf("vm2"), POLL).toMatchObject(READY);
    await product.lab.partition([2]);
    await expect.poll(() => product.shell(2, "virsh domstate vm2"), POLL).toContain("paused");
    // The length of the pause is the fault that is injected.
    const pausedAtMs = Date.now();
    await expect.poll(() => Date.now() - pausedAtMs, POLL).toBeGreaterThan(20_000);
    await product.lab.heal();
    await expect.poll(() => decided("CLOCK_\\w+"), POLL).toEqual(["VM_CLOCK_SET vm2"]);
    // QEMU pauses the guest again if it uses its disk before that has reconnected, and the agent cannot answer then.
    const lagS = async () =>
      Date.now() / 1000 - Number(/\d+/.exec(await product.shell(2, "virsh domtime vm2")));
    await expect.poll(lagS, POLL).toBeLessThan(10);
  });

  it("that hangs while its agent shuts it down is forced off", async () => {
    await product.shell(4, "quorate vm stop vm2 --timeout 40s");
    expect(decided("ENDED_HARD")).toEqual(["VM_ENDED_HARD vm2"]);
    expect(decisions.filter((each) => each.startsWith("HYPERVISOR_DOWN"))).toEqual([]);
  });

  it.each(["source", "target"] as const)(
    "keeps its memory if the actuator of its %s crashes once the source has ended",
    async (role) => {
      await product.shell(4, "quorate vm policy vm1 --probe-timeout 10m && quorate vm start vm1");
      const { from, to, run } = await beforeMove();
      // The source cannot store its release while a mount covers the file.
      await product.shell(from, `mount --bind ${RECORDS} ${RECORDS}`);
      const moving = move(to);
      await expect.poll(() => product.shell(from, "virsh list --name"), POLL).not.toContain("vm1");
      await product.lab.signalNamed(role === "source" ? from : to, "failover-actuator", "SIGKILL");
      await product.shell(from, `umount ${RECORDS}`);
      await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ ...READY, node: to, copies: [{}] });
      await expect.poll(runOfGuest, POLL).toBe(run);
      await moving;
      expect(decided("STARTED|ENDED")).toEqual([]);
    },
  );

  it.each([
    ["nothing else happens", "on", false],
    ["the source's actuator crashes", "off", true],
    ["the source's actuator crashes with its relay", "on", true],
  ])(
    "runs on if the network fails in the last round of its migration, and %s",
    async (_, encryption, crashes) => {
      await product.shell(4, `quorate config set migration_encryption=${encryption}`);
      const { from, to, run } = await beforeMove();
      await product.shell(to, `nft '${PART_OF_A_MIGRATION}'`);
      const moving = move(to, "--bandwidth", "1");
      await expect.poll(() => lineOf("vm1"), POLL).toHaveProperty("migration.round");
      // QEMU then sends all the remaining memory in its last round.
      await product.shell(
        from,
        "virsh migrate-setmaxdowntime vm1 2000000; until virsh domstate vm1 | grep -q paused; do :; done",
      );
      if (crashes) await product.lab.signalNamed(from, "failover-actuator", "SIGKILL");
      await expect.poll(runOfGuest, { ...POLL, timeout: 40_000 }).toBe(run);
      expect((await moving).code).not.toBe(0);
      await product.shell(to, "nft delete table ip test");
      await product.shell(from, "virsh migrate-setmaxdowntime vm1 300");
      await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ ...READY, node: from });
      expect(decided("STARTED|ENDED|MOVE_STALLED")).toEqual([]);
    },
  );
});

/** A move is refused for some seconds after one that has failed. */
function move(to: number, ...options: string[]) {
  const attempt = async () => {
    const result = await product.lab.quorate(4, ["vm", "move", "vm1", String(to), ...options], 200_000);
    return !result.stderr.includes("has just failed") && result;
  };
  return vi.waitUntil(attempt, { ...POLL, timeout: 200_000 });
}

async function beforeMove() {
  await expect.poll(() => lineOf("vm1"), POLL).toMatchObject({ ...READY, copies: [{}] });
  const from = (await lineOf("vm1")).node ?? 0;
  decisions = [];
  return { from, to: from === 8 ? 2 : 8, run: await vi.waitFor(runOfGuest, POLL) };
}

async function runOfGuest(): Promise<string> {
  return z.object({ run: z.string() }).parse(JSON.parse(await product.shell(4, `curl -fsS -m 2 ${URL}`))).run;
}

function decided(codes: string): string[] {
  return decisions.filter((each) => new RegExp(`^VM_(${codes}) `).test(each));
}

async function lineOf(vm: string) {
  return LineSchema.parse(JSON.parse(await product.shell(4, `quorate vm show ${vm} --json`)));
}

async function onHostOf(vm: string, script: string): Promise<string> {
  return product.shell((await lineOf(vm)).node ?? 0, script);
}
