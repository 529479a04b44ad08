/** Runs the example of deploy/ansible against stock Debian 12 hosts, as an administrator would over time. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { guestOf, STORAGE_ADDRESS } from "../../src/guest/guests.ts";
import { ROOT } from "../stand-in-plan.ts";
import { Playbook } from "./ansible.ts";
import { NEW } from "./manual.ts";
import { firstCluster, untilConverged } from "./stock-cluster.ts";
import { copyGuestImage } from "./stock-vm.ts";

const LIMIT_MS = 120_000;
const NAMES = ["db1", "web1", "web2"];
/** The token is explicit, because `up` would derive it from the computer's current load. */
const SETTINGS = { quorate_token_ms: 3000 };

const RESET = { quorate_reset_unlisted: true };

const RUNNING = { state: "running" };

const ListSchema = z.object({
  machines: z.array(z.looseObject({ vm: z.string(), node: z.int().nullable(), state: z.string() })),
});

/** A VM that runs only its firmware, and has neither a UUID nor a MAC address. */
function definitionOf(name: string, memoryMib = 32): string {
  const disk = guestOf(NAMES.indexOf(name) + 1);
  return `<domain type='qemu'>
  <name>${name}</name>
  <memory unit='MiB'>${memoryMib}</memory>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <devices>
    <disk type='network' device='disk'>
      <source protocol='nbd' name='${disk.name}'><host name='${STORAGE_ADDRESS}' port='${disk.diskPort}'/></source>
      <target dev='vda' bus='virtio'/>
    </disk>
    <interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/><rom enabled='no'/></interface>
  </devices>
</domain>
`;
}

/** The VMs of the example, with these changes. */
function declared(changes: Readonly<Record<string, object>>) {
  const vms = NAMES.map((name) => ({
    name,
    xml: definitionOf(name),
    ...(name === "db1" ? { prio: 10 } : { after: ["db1"] }),
    ...changes[name],
  }));
  return { quorate_vms: vms };
}

describe.runIf(process.arch === "x64")("the Ansible role", { timeout: 5 * LIMIT_MS }, () => {
  let hosts: DebianHosts;
  let cluster: readonly DebianHost[];
  let playbook: Playbook;

  beforeAll(async () => {
    hosts = await DebianHosts.start({ root: ROOT, guests: NAMES.length, later: [NEW] });
    cluster = firstCluster(hosts);
    await copyGuestImage(cluster);
    // The hosts then reach each other only with the forwarded agent.
    for (const host of cluster) await host.run("rm ~/.ssh/id_ed25519");
    playbook = new Playbook(hosts, Object.fromEntries(NAMES.map((name) => [name, definitionOf(name)])));
  });
  afterAll(async () => {
    playbook?.remove();
    await hosts?.stop();
  });

  async function changesOf(variables: object = {}, ...options: string[]): Promise<string[]> {
    const { code, output, changes } = await playbook.run({ ...SETTINGS, ...variables }, ...options);
    expect(code, output).toBe(0);
    expect(/ changed=[1-9]/.test(output), output).toBe(changes.length > 0);
    return changes;
  }

  it("announces a new cluster in check mode, and installs nothing", async () => {
    expect(await changesOf({}, "--check")).toContain("Report the hosts that would join");
    for (const host of cluster) await host.run("test ! -e /usr/bin/quorate");
  });

  async function listed() {
    const { machines } = ListSchema.parse(JSON.parse(await hosts.host(4).run("quorate vm list --json")));
    return Object.fromEntries(machines.map((line) => [line.vm, line]));
  }

  const untilListed = (expected: object) =>
    vi.waitFor(async () => expect(await listed()).toMatchObject(expected), {
      timeout: LIMIT_MS,
      interval: 500,
    });

  /**
   * What a command would leave behind: the configuration, the VMs' records on each host, and their processes. A host
   * keeps a copy of any definition that it has read, so those are left out.
   */
  const traces = () =>
    Promise.all(
      cluster.map((host) =>
        host.run(
          "quorate config show; find /var/lib/quorate/machines /var/lib/quorate/config -type f ! -name '*.xml' | sort | xargs sha256sum; pgrep qemu-system || true",
        ),
      ),
    );

  it("builds the cluster and starts its VMs, and changes nothing the second time", async () => {
    expect(await changesOf()).toContain("Create the cluster");
    await untilConverged(cluster);
    await untilListed({
      db1: { ...RUNNING, prio: 10 },
      web1: { ...RUNNING, rules: { after: ["db1"] } },
      web2: { ...RUNNING, rules: { after: ["db1"] } },
    });
    const { web1, web2 } = await listed();
    expect(web1?.node).not.toBe(web2?.node);
    const before = await traces();
    expect(await changesOf()).toEqual([]);
    expect(await traces()).toEqual(before);
  });

  it("leaves a VM where it has moved, as does the command on any host", async () => {
    const to = (((await listed())["db1"]?.node ?? 0) % 3) + 1;
    await hosts.host(2).run(`quorate vm move db1 ${to}`);
    expect(await changesOf()).toEqual([]);
    const before = await traces();
    for (const host of cluster) {
      const define = async (script: string) =>
        JSON.parse(await host.run(script, { input: definitionOf("db1") })) as object;
      const unchanged = { changed: false, node: to, running: true };
      expect(await define("quorate vm define - --prio 10 --json")).toMatchObject(unchanged);
      expect(await define("quorate vm define --domain db1 --json")).toMatchObject(unchanged);
    }
    expect(await traces()).toEqual(before);
  });

  it("predicts and makes exactly the change of one rule", async () => {
    const probe = "http://127.0.0.1:9/$HOME?a='b'";
    const changed = declared({ web2: { probe } });
    const before = await traces();
    expect(await changesOf(changed, "--check")).toEqual(["Set policies and rules: web2"]);
    expect(await traces()).toEqual(before);
    expect(await changesOf(changed)).toEqual(["Set policies and rules: web2"]);
    expect((await listed())["web2"]).toMatchObject({ rules: { after: ["db1"], probe: { url: probe } } });
  });

  it("serves the manual's requests with a token", async () => {
    const host = hosts.host(2);
    await hosts.follow("api");
    const curl = (options: string) =>
      host.run(
        `curl -sS -H @$HOME/quorate.header --cacert /etc/quorate/ca.crt ${options} https://172.31.223.100:7443/api/v1/actions`,
      );
    const act = async (action: object) => {
      await host.run("cat > ~/action.json", { input: JSON.stringify(action) });
      return JSON.parse(await curl("--json @$HOME/action.json")) as object;
    };
    expect(await act({ action: "vm.policy", vm: "web2", after_timeout: "2m" })).toMatchObject({
      changed: false,
    });
    expect(await act({ action: "vm.define", xml: definitionOf("web2") })).toMatchObject({ changed: false });
    expect(await act({ action: "vm.define", xml: definitionOf("web2", 48) })).toMatchObject({
      changed: true,
    });
    expect(await host.run("quorate why vm:web2 --json; quorate config log --json")).toContain(
      "deploy by the console",
    );
    await host.run("quorate token revoke deploy");
    await vi.waitFor(async () => expect(await curl("-o /dev/null -w '%{http_code}'")).toBe("401"), LIMIT_MS);
  });

  it("leaves alone a stop, a policy, a rule and a group that it does not list", async () => {
    const host = hosts.host(4);
    await host.run(`quorate vm policy web1 --prio 5 --move restart --max-restarts 7
quorate group add --soft apart db1 web1; quorate vm stop --force --wait web1`);
    expect(await changesOf(declared({ web2: { xml: definitionOf("web2", 48) } }))).toEqual([]);
    expect((await listed())["web1"]).toMatchObject({ wanted: "stopped", prio: 5, move: "restart" });
    await host.run("quorate group remove db1 web1; quorate vm start web1");
    await untilListed({ web1: RUNNING });
  });

  it("on request undoes changes by hand, reverses a start order, replaces a group and stops a VM", async () => {
    const changed = {
      ...RESET,
      ...declared({
        db1: { after: ["web1"] },
        web1: { after: [], failback: true, prefer: ["node-8", 1] },
        // Firmware ignores a request to shut down.
        web2: { state: "stopped", shutdown_grace: "1s" },
      }),
      quorate_groups: [{ placement: "apart", members: ["web2", "db1"], soft: true }],
    };
    const expected = [
      "Define VMs: web2",
      "Remove groups: apart web1 web2",
      "Remove VMs from start orders: web1",
      ...NAMES.map((name) => `Set policies and rules: ${name}`),
      "Add groups: apart db1 web2",
      "Stop and start VMs: stop web2",
    ];
    const before = await traces();
    expect(await changesOf(changed, "--check")).toEqual(expected);
    expect(await traces()).toEqual(before);
    expect(await changesOf(changed)).toEqual(expected);
    expect(await changesOf(changed)).toEqual([]);
    const define = "quorate vm define - --json";
    expect(JSON.parse(await hosts.host(8).run(define, { input: definitionOf("web2") }))).toMatchObject({
      changed: false,
    });
    const { db1, web1, web2 } = await listed();
    expect([db1?.["rules"], web1?.["rules"]]).toEqual([
      { after: ["web1"] },
      { failback: true, prefer: [3, 1] },
    ]);
    expect(web2).toMatchObject({ wanted: "stopped", memoryMib: 32 });
  });

  it("refuses invalid variables before it changes anything", async () => {
    // The previous test's failback and stop take up to a minute, and would change the traces.
    await untilListed({ web1: { ...RUNNING, node: 3, movingTo: null }, web2: { state: "stopped" } });
    const before = await traces();
    for (const [web1, word] of [
      [{ afterr: ["db1"] }, "afterr"],
      [{ xml: definitionOf("db1") }, "<name>web1</name>"],
      [{ name: "db1" }, "more than once"],
      [{ xml: definitionOf("web1").replace(/<disk [^]*<\/disk>/, "") }, "web1 would lose the disk"],
    ] as const) {
      const { code, output, changes } = await playbook.run(declared({ db1: { prio: 99 }, web1 }));
      expect([code, changes, output]).toEqual([2, [], expect.stringContaining(word)]);
    }
    expect(await traces()).toEqual(before);
  });

  it("restores a group that it has removed when a rule is refused", async () => {
    const groups = () => hosts.host(4).run("quorate group list --json");
    const { code, output, changes } = await playbook.run({
      ...RESET,
      ...declared({ web2: { probe: "nonsense", state: "stopped" } }),
    });
    expect([code, changes], output).toEqual([
      2,
      expect.arrayContaining(["Restore the removed groups: apart db1 web2"]),
    ]);
    expect(JSON.parse(await groups())).toMatchObject({ groups: [{ members: ["db1", "web2"] }] });
  });

  const withoutWeb2 = { ...RESET, ...declared({ web2: { state: "absent" } }), quorate_groups: [] };

  it("adds a new host, but not as a second cluster, and forgets a VM", async () => {
    await hosts.host(NEW.id).boot();
    await copyGuestImage([hosts.host(NEW.id)]);
    const inventory = readFileSync(join(ROOT, "deploy/ansible/inventory.yml"), "utf8");
    playbook.write("inventory.yml", inventory.replace("  vars:", `    ${NEW.address}:\n  vars:`));
    const limited = await playbook.run(SETTINGS, "--limit", NEW.address);
    expect([limited.code, limited.output]).toEqual([
      2,
      expect.stringContaining("No cluster is created under"),
    ]);
    expect(await changesOf(withoutWeb2)).toEqual(
      expect.arrayContaining([`Add hosts to the cluster: ${NEW.address}`, "Forget VMs: web2"]),
    );
    await untilConverged(hosts.hosts);
    const again = await changesOf({}, "--check");
    expect(again).toEqual(expect.arrayContaining(["Define VMs: web2", "Stop and start VMs: start web2"]));
    expect(Object.keys(await listed())).toEqual(["db1", "web1"]);
  });

  it("changes nothing after the first host has died and its VM has failed over", async () => {
    // `up` numbers the nodes from 1, in the order of the inventory.
    const dead = hosts.host(2);
    if ((await listed())["db1"]?.node !== 1) await dead.run("quorate vm move db1 1");
    await dead.cutPower();
    await untilListed({ db1: { ...RUNNING, node: expect.toSatisfy((node) => node !== 1) }, web1: RUNNING });
    const { db1 } = await listed();
    const { code, output, changes } = await playbook.run(withoutWeb2);
    // Ansible exits with 4 because a host is unreachable.
    expect([code, changes], output).toEqual([4, []]);
    expect(output).toMatch(/^ok: .*item=db1/m);
    expect(output).not.toMatch(/failed=[1-9]/);
    expect((await listed())["db1"]?.node).toBe(db1?.node);
  });
});
