import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type ManagedVm, guestsServe } from "../../src/guest/managed-vms.ts";
import { DEFINITION_DIRECTORY } from "../../src/guest/guests.ts";
import { sharedDisks } from "../../src/guest/double-starts.ts";
import { VmWatchers } from "../../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../../src/index.ts";
import {
  guestOfProcess,
  isAlive,
  isHypervisor,
  identifyProcess,
  processesWithEnvironment,
  waitUntil,
} from "../../src/processes.ts";
import { ipBatch, LAB_MARK } from "../../src/switch.ts";
import type { LabPlan } from "../../src/plan.ts";
import type { Decision } from "../../src/watch/decision-log.ts";
import { ProductLab } from "../product-lab.ts";
import { withConsole } from "../support/browser.ts";
import { readVmPage } from "../support/browser-vms.ts";
import { LOW_PROBE_RATE } from "../support/probe-rate.ts";

const LIMIT_MS = 60_000;
const TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;

/**
 * Takes an external snapshot as a backup tool would. The script sets the file's owner, which libvirt does only if it is
 * allowed to relabel files.
 */
const SNAPSHOT = `mkdir -p -m 1777 /var/lib/libvirt/snap; cd /var/lib/libvirt/snap
source=$(virsh domblklist vm2 --details | awk '/vda/ { print $4 }')
address=$(virsh dumpxml vm2 | sed -n "s/.*<host name='\\([^']*\\)' port='\\([^']*\\)'.*/\\1:\\2/p" | head -1)
qemu-img create -q -f qcow2 -u -F raw -b "nbd://$address/$source" o.qcow2 64M
chown "$(ps -o uid= -p "$(cat /run/libvirt/qemu/vm2.pid)" | tr -d ' ')" o.qcow2
virsh snapshot-create-as vm2 b1 --disk-only --atomic --reuse-external --diskspec "vda,snapshot=external,file=$PWD/o.qcow2"`;

/**
 * Removes the storage entries, so that libvirt can start an unmanaged VM. The storage is gated only once a managed VM
 * needs it.
 */
const withoutStorages = (plan: LabPlan): LabPlan => ({
  ...plan,
  hosts: plan.hosts.map(({ program, ...host }) => {
    const configuration = program.configuration
      .replace(/^\tstorage \{[^}]*\}\n/gm, "")
      .replace(/^machines \{\n/m, "machines {\n\tstorage_patience: 7000\n");
    return { ...host, program: { ...program, configuration } };
  }),
});

/** A bridge on every host, without an address. */
const SECOND_BRIDGE = "vmbr9";
const SECOND_NIC = `<interface type='bridge'><source bridge='${SECOND_BRIDGE}'/><model type='virtio'/><rom enabled='no'/></interface>`;

let product: ProductLab;
let watchers: VmWatchers;
let isEnded = false;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("managed VMs", () => {
  beforeAll(async () => {
    product = await ProductLab.up("machines", { ...DEFAULT_TOPOLOGY, guests: 2 }, withoutStorages);
    watchers = await VmWatchers.start(product.lab, LOW_PROBE_RATE);
  });

  afterAll(async () => {
    if (isEnded) return;
    await watchers.stop();
    await product.down();
  });

  it("run and answer after being defined, or adopted while running", async () => {
    const { master } = await product.converged();
    const [first = 0, , last = 0] = product.ids;
    await product.shell(last, `virsh define ${DEFINITION_DIRECTORY}/vm2.xml && virsh start vm2`);
    await plugSecondBridge();
    const definition = `${DEFINITION_DIRECTORY}/vm1.xml`;
    await product.shell(first, `sed "s|<serial type|${SECOND_NIC}&|" ${definition} > /tmp/vm1.xml`);
    await runQuorate(first, "vm", "define", "/tmp/vm1.xml");
    const before = await answerOf("vm2");
    expect(await runQuorate(last, "vm", "adopt", "--all", "--yes")).toContain(
      "vm2 is managed by Quorate, on node",
    );
    const after = await answerOf("vm2");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
    expect(await product.shell(last, "virsh list --all --name")).toBe("\n");
    const vms = await guestsServe(product.lab, watchers.guests, master, LIMIT_MS);
    expect(vms?.map(({ vm, node }) => [vm, node])).toEqual([
      ["vm1", product.ids[0]],
      ["vm2", product.ids[1]],
    ]);
    expectNoViolations();
  });

  it("migrate away from a host that is unreachable on their bridge, which has no cluster address", async () => {
    const { lab } = product;
    const host = ownerOf(await vmsNow(), "vm1");
    const isConnected = async () =>
      (await product.status(host))?.networks?.some(
        ({ device, sides }) => device === SECOND_BRIDGE && sides[0]?.length === product.ids.length,
      ) === true;
    expect(await waitUntil(isConnected, LIMIT_MS, 200)).toBe(true);
    const before = await answerOf("vm1");
    await ipBatch(lab.switchPid(), [`link set second-${host} nomaster`]);
    const isGone = () => !guestsOn(host).includes("vm1");
    expect(await waitUntil(isGone, LIMIT_MS, 100)).toBe(true);
    await ipBatch(lab.switchPid(), [`link set second-${host} master second`]);
    const owner = ownerOf(await vmsNow(), "vm1");
    const after = await answerOf("vm1");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
    expectNoViolations();
    // A rebooted host no longer has that bridge, so the VM is redefined not to need it from its next start.
    await runQuorate(owner, "vm", "define", `${DEFINITION_DIRECTORY}/vm1.xml`);
  });

  it("run on when their host is cut off for 1.5 s, and for 5 s while it is the master", async () => {
    const host = ownerOf(await vmsNow(), "vm1");
    // The lab's own value is 0, with which a busy computer can cut off the other host's VM during an election.
    const guests = ["vm1", "vm2"];
    for (const vm of guests) await runQuorate(host, "vm", "policy", vm, "--relocate-after", "20s");
    const before = await answerOf("vm1");
    const gates = () => product.shell(host, "nft list set inet quorate_machines user");
    await expect.poll(gates, { timeout: LIMIT_MS }).toMatch(/timeout 1\ds/);
    const decisions: Decision[] = [];
    const end = watchers.decisions.listen((decision) => decisions.push(decision));
    for (const cutMs of [1500, 5000]) {
      const leader = cutMs === 5000 ? host : (product.ids.find((id) => id !== host) ?? host);
      if ((await product.converged()).master !== leader)
        await runQuorate(host, "master", "move", String(leader));
      await product.converged();
      await product.lab.partition([host]);
      await delay(cutMs);
      await product.lab.heal();
      expect(ownerOf(await vmsNow(), "vm1")).toBe(host);
      expect((await answerOf("vm1")).run).toBe(before.run);
    }
    end();
    const codes = decisions.map(({ code }) => code);
    expect(codes).toEqual(expect.arrayContaining(["VM_RUNS_ON", "VM_WAITS_FOR_HOST"]));
    expect(decisions.filter(({ code }) => /^VM_(PLACED|LEASE_LAPSED|PAUSED)/.test(code))).toEqual([]);
    for (const vm of guests) await runQuorate(host, "vm", "policy", vm, "--relocate-after", "default");
    await expect.poll(gates, { timeout: LIMIT_MS }).not.toMatch(/timeout 1\ds/);
    expectNoViolations();
  }, 180_000);

  it("fail over once when their host dies, with every acknowledged write", async () => {
    const traffic = watchers.storage.observe();
    const [before, host] = [await answerOf("vm1"), ownerOf(await vmsNow(), "vm1")];
    const { relocation, end } = watchers.relocation(host, ["vm1"]);
    const answered = watchers.guests.waitFor(
      ({ guest, run }) => guest === "vm1" && run !== before.run,
      LIMIT_MS,
    );
    relocation.begin(await product.lab.kill(host));
    expect(await relocation.done(LIMIT_MS), relocation.missing()).toBe(true);
    end();
    expect((await answered)?.number).toBeGreaterThan(before.number);
    expect(sharedDisks(traffic.report())).toEqual([]);
    expectNoViolations();
    await product.lab.start(host);
    await product.converged();
    traffic.close();
  });

  it("have a page in the console with their devices, their next host and that failover", async () => {
    const owner = ownerOf(await vmsNow(), "vm1");
    const other = product.ids.find((id) => id !== owner) ?? 0;
    expect(await withConsole(product, other, (page) => readVmPage(page, "vm1"))).toMatchObject({
      flaws: [],
      state: mentioning("running", `node ${owner}`),
      failover: expect.stringMatching(/restarted on node \d/),
      disks: mentioning("vda", "nbd", "lease"),
      nics: mentioning("vmbr0", "lease"),
      history: mentioning("fell silent", `started on node ${owner}`),
    });
  });

  it("have decisions that replay identically from a recording", async () => {
    const { master } = await product.converged();
    await runQuorate(master, "record", "--out", "/tmp/vms.gz");
    const replayed = await runQuorate(master, "replay", "/tmp/vms.gz");
    for (const core of ["vm-host", "vm-master", "vm-storage"])
      expect(replayed).toMatch(
        new RegExp(`failover-actuator \\(${core}\\): \\d+ steps, \\d+ reasons?: equal`),
      );
  });

  it("wait for their host while they write to a local snapshot, and lose nothing", async () => {
    const host = ownerOf(await vmsNow(), "vm2");
    const other = product.ids.find((id) => id !== host) ?? host;
    await product.shell(host, SNAPSHOT);
    const kind = async (id: number) =>
      (await runQuorate(id, "vm", "list")).split("\n").find((line) => line.startsWith("vm2 "));
    expect(
      await waitUntil(async () => (await kind(other))?.endsWith("no: snapshot") === true, LIMIT_MS, 50),
    ).toBe(true);
    const before = await answerOf("vm2");
    const decisions: string[] = [];
    const end = watchers.decisions.listen(({ code, message }) => decisions.push(`${code} ${message}`));
    await product.lab.kill(host);
    const waits = () => decisions.some((each) => /^VM_LOCAL_STORAGE vm2 .*o\.qcow2/.test(each));
    expect(await waitUntil(waits, LIMIT_MS, 50), decisions.join("\n")).toBe(true);
    await product.lab.start(host);
    const after = await watchers.guests.waitFor(
      ({ guest, run }) => guest === "vm2" && run !== before.run,
      LIMIT_MS,
    );
    end();
    expect(after?.number).toBeGreaterThan(before.number);
    expect(ownerOf(await vmsNow(["failover_ended"]), "vm2")).toBe(host);
    await product.shell(host, "virsh blockcommit vm2 vda --active --wait --pivot");
    expect(await waitUntil(async () => (await kind(other))?.endsWith(" yes") === true, LIMIT_MS, 50)).toBe(
      true,
    );
    await product.converged();
    expectNoViolations();
  }, 300_000);

  it("stay paused after `virsh suspend`, and answer again after `virsh resume`", async () => {
    const host = ownerOf(await vmsNow(), "vm1");
    const before = await answerOf("vm1");
    await product.shell(host, "virsh suspend vm1");
    const output = async () =>
      (await runQuorate(host, "vm", "list")).includes("vm1: somebody paused it without Quorate");
    expect(await waitUntil(output, LIMIT_MS, 50)).toBe(true);
    // A backup script relies on the VM staying paused until the script resumes it.
    expect(await product.shell(host, "sleep 2; virsh domstate vm1; virsh resume vm1")).toContain("paused");
    const after = await answerOf("vm1");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
  });

  it("are relocated once when their host loses the storage, and write only from the new host", async () => {
    const host = ownerOf(await vmsNow(), "vm2");
    const before = await answerOf("vm2");
    await product.lab.cutStorage(host);
    const after = await watchers.guests.waitFor(
      ({ guest, run }) => guest === "vm2" && run !== before.run,
      LIMIT_MS,
    );
    expect(after?.number).toBeGreaterThan(before.number);
    const old = watchers.storage.observe();
    await product.lab.heal();
    expect(ownerOf(await vmsNow(), "vm2")).not.toBe(host);
    // Writes that were queued on the old host are dropped, not delivered late.
    expect(bytesFrom(host, old)).toBe(0);
    expect(sharedDisks(old.report())).toEqual([]);
    old.close();
    expectNoViolations();
  });

  it("never write from a frozen host, even after it thaws", async () => {
    const host = ownerOf(await vmsNow(), "vm2");
    const before = await answerOf("vm2");
    const lost = guestsOn(host);
    const { relocation, end } = watchers.relocation(host, lost);
    await product.lab.freeze(host, isHypervisor);
    const frozenMs = Date.now();
    relocation.begin(frozenMs);
    // The last lease was granted before the last process froze.
    const old = watchers.storage.observe(frozenMs + TOKEN_MS);
    expect(await relocation.done(LIMIT_MS), relocation.missing()).toBe(true);
    end();
    // QEMU was spared, so the old instances still run and try to write.
    expect(guestsOn(host)).toEqual(lost);
    expect(bytesFrom(host, old)).toBe(0);
    await product.lab.thaw(host);
    const listed = async () => (await product.shell(host, "virsh list --all --name")).trim();
    expect(await waitUntil(async () => (await listed()) === "", LIMIT_MS, 100)).toBe(true);
    await product.converged();
    const vms = await vmsNow();
    expect(vms.filter(({ node }) => node === host)).toEqual([]);
    const after = await answerOf("vm2");
    expect(after.run).not.toBe(before.run);
    expect(after.number).toBeGreaterThan(before.number);
    expect(bytesFrom(host, old)).toBe(0);
    expect(sharedDisks(old.report())).toEqual([]);
    expectNoViolations();
  });

  it("leave a drained host according to their policy, so that powering it off starts nothing", async () => {
    const { master } = await product.converged();
    const traffic = watchers.storage.observe();
    await bringTo("vm1", master);
    await bringTo("vm2", master);
    const [live, stopped] = [await answerOf("vm1"), await answerOf("vm2")];
    await runQuorate(master, "vm", "policy", "vm2", "--move", "restart");
    const output = await runQuorate(master, "node", "drain", String(master), "--for", "1h");
    expect(output).toContain(`Node ${master} is empty`);
    expect((await vmsNow()).filter(({ node }) => node === master)).toEqual([]);
    const newMaster = (await product.converged()).master;
    expect(newMaster).not.toBe(master);
    // vm1 was migrated with its memory, and vm2 was restarted.
    expect((await answerOf("vm1")).run).toBe(live.run);
    const begun = await answerOf("vm2");
    expect(begun.run).not.toBe(stopped.run);
    const decisions: string[] = [];
    const end = watchers.decisions.listen(({ code }) => decisions.push(code));
    const window = (await product.observer()).observe();
    await product.lab.kill(master);
    expect(await waitUntil(() => decisions.includes("NODE_FENCED"), LIMIT_MS, 50)).toBe(true);
    expect(window.report().silence.icmp.longestMs).toBeLessThan(TOKEN_MS / 2);
    window.close();
    expect((await answerOf("vm1")).run).toBe(live.run);
    expect((await answerOf("vm2")).run).toBe(begun.run);
    end();
    expect(decisions).not.toContain("VM_PLACED");
    expect(sharedDisks(traffic.report())).toEqual([]);
    traffic.close();
    expectNoViolations();
    await product.lab.start(master);
    await product.converged();
  });

  it("migrate off a stopping host, and those that cannot are shut down cleanly first", async () => {
    const { master } = await product.converged();
    const traffic = watchers.storage.observe();
    await bringTo("vm1", master);
    await bringTo("vm2", master);
    // The snapshot gives vm2 a disk that only this host has.
    await product.shell(master, SNAPSHOT);
    const isHeld = async () => /^vm2 .* no: snapshot$/m.test(await runQuorate(master, "vm", "list"));
    expect(await waitUntil(isHeld, LIMIT_MS, 50)).toBe(true);
    const [live, stopped] = [await answerOf("vm1"), await answerOf("vm2")];
    const window = (await product.observer()).observe();
    const again = watchers.guests.waitFor(
      ({ guest, run }) => guest === "vm2" && run !== stopped.run,
      2 * LIMIT_MS,
    );
    // The lab restarts the node, like a `systemctl start` right after the stop.
    await product.lab.signalNamed(master, "supervisor", "SIGTERM");
    const begun = await again;
    expect(begun?.number).toBeGreaterThan(stopped.number);
    expect(window.report().silence.icmp.longestMs).toBeLessThan(TOKEN_MS / 2);
    window.close();
    const vms = await vmsNow(["failover_ended"]);
    expect([ownerOf(vms, "vm1") === master, ownerOf(vms, "vm2")]).toEqual([false, master]);
    expect((await answerOf("vm1")).run).toBe(live.run);
    const output = product.logTails();
    const logText = await runQuorate(master, "log", "-n", "400");
    expect(logText, output).toMatch(/vm2 was asked to shut down/);
    expect(logText, output).not.toMatch(/VM_ENDED_HARD/);
    await product.shell(master, "virsh blockcommit vm2 vda --active --wait --pivot");
    expect(sharedDisks(traffic.report())).toEqual([]);
    traffic.close();
    expectNoViolations();
  }, 300_000);

  it("leave nothing behind", async () => {
    const { lab } = product;
    const qemus = lab
      .status()
      .hosts.flatMap(({ processes }) =>
        processes
          .filter((process) => guestOfProcess(process) !== null)
          .flatMap(({ pid }) => identifyProcess(pid) ?? []),
      );
    expect(qemus.length).toBe(2);
    await watchers.stop();
    await product.down();
    isEnded = true;
    expect(qemus.filter(isAlive)).toEqual([]);
    expect(processesWithEnvironment(LAB_MARK, lab.place.runDir)).toEqual([]);
    expect(existsSync(lab.place.runDir)).toBe(false);
  });
});

async function plugSecondBridge(): Promise<void> {
  const { lab } = product;
  await ipBatch(lab.switchPid(), ["link add second type bridge", "link set second up"]);
  for (const { id, init } of lab.record().hosts) {
    const hostPid = init?.pid ?? 0;
    await ipBatch(lab.switchPid(), [
      `link add second-${id} type veth peer name eth9 netns ${hostPid}`,
      `link set second-${id} master second up`,
    ]);
    await ipBatch(hostPid, [
      `link add ${SECOND_BRIDGE} type bridge`,
      `link set eth9 master ${SECOND_BRIDGE} up`,
      `link set ${SECOND_BRIDGE} up`,
    ]);
  }
}

async function vmsNow(excused: readonly string[] = []): Promise<ManagedVm[]> {
  const { master } = await product.converged(excused);
  const vms = await guestsServe(product.lab, watchers.guests, master, LIMIT_MS);
  if (vms === null) throw new Error(`not all guests run and answer\n${product.logTails()}`);
  return vms;
}

function ownerOf(vms: readonly ManagedVm[], vm: string): number {
  const node = vms.find((entry) => entry.vm === vm)?.node ?? null;
  if (node === null) throw new Error(`${vm} is nobody's`);
  return node;
}

async function answerOf(vm: string): Promise<GuestAnswer> {
  const answer = await watchers.guests.waitFor(({ guest }) => guest === vm, LIMIT_MS);
  if (answer === null) throw new Error(`${vm} does not answer`);
  return answer;
}

/** Live-migrates the VM to the host unless it is already there. */
async function bringTo(vm: string, host: number): Promise<void> {
  if (ownerOf(await vmsNow(), vm) === host) return;
  expect(await runQuorate(host, "vm", "move", vm, String(host))).toContain(`${vm} runs on node ${host}`);
}

async function runQuorate(host: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await product.quorate(host, ...args);
  if (code !== 0) throw new Error(`quorate ${args.join(" ")}: ${stderr || stdout}`);
  return stdout;
}

function guestsOn(host: number): string[] {
  return product.lab.status().hosts.find(({ id }) => id === host)?.guests ?? [];
}

function bytesFrom(host: number, window: ReturnType<VmWatchers["storage"]["observe"]>): number {
  return window.report().reduce((sum, traffic) => sum + (traffic.host === host ? traffic.bytes : 0), 0);
}

/** Asserts that no acknowledged write was lost and that no two runs of a guest interleaved their writes. */
function expectNoViolations(): void {
  for (const verdict of watchers.guests.verify())
    expect(verdict).toMatchObject({ lost: [], torn: [], interleaved: false });
  watchers.check();
}
