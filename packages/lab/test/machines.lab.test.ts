import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type CaredVm, guestsServe } from "../src/guest/care.ts";
import { DEFINITION_DIRECTORY } from "../src/guest/guests.ts";
import { sharedDisks } from "../src/guest/double-starts.ts";
import { VmWatchers } from "../src/guest/watchers.ts";
import { DEFAULT_TOPOLOGY, type GuestAnswer } from "../src/index.ts";
import {
  guestOfProcess,
  isAlive,
  isHypervisor,
  nameProcess,
  processesWithEnvironment,
  waitUntil,
} from "../src/processes.ts";
import { ipBatch, LAB_MARK } from "../src/switch.ts";
import type { LabPlan } from "../src/plan.ts";
import { ProductLab } from "./product-lab.ts";
import { SELDOM } from "./seldom.ts";

const LIMIT_MS = 60_000;
const TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;

/** As a backup does. The files' owner is libvirt's affair where it is not told to leave them alone. */
const SNAPSHOT = `mkdir -p -m 1777 /var/lib/libvirt/snap; cd /var/lib/libvirt/snap
source=$(virsh domblklist vm2 --details | awk '/vda/ { print $4 }')
address=$(virsh dumpxml vm2 | sed -n "s/.*<host name='\\([^']*\\)' port='\\([^']*\\)'.*/\\1:\\2/p" | head -1)
qemu-img create -q -f qcow2 -u -F raw -b "nbd://$address/$source" o.qcow2 64M
chown "$(ps -o uid= -p "$(cat /run/libvirt/qemu/vm2.pid)" | tr -d ' ')" o.qcow2
virsh snapshot-create-as vm2 b1 --disk-only --atomic --reuse-external --diskspec "vda,snapshot=external,file=$PWD/o.qcow2"`;

/** Storages come behind the gates with the first machine that needs them, and libvirt can start one by itself until then. */
const withoutStorages = (plan: LabPlan): LabPlan => ({
  ...plan,
  hosts: plan.hosts.map(({ program, ...host }) => {
    const configuration = program.configuration
      .replace(/^\tstorage \{[^}]*\}\n/gm, "")
      .replace(/^machines \{\n/m, "machines {\n\tstorage_patience: 7000\n");
    return { ...host, program: { ...program, configuration } };
  }),
});

/** On each host, and no address on it. */
const SECOND_BRIDGE = "vmbr9";
const SECOND_NIC = `<interface type='bridge'><source bridge='${SECOND_BRIDGE}'/><model type='virtio'/><rom enabled='no'/></interface>`;

let product: ProductLab;
let watchers: VmWatchers;
let isEnded = false;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("virtual machines under care", () => {
  beforeAll(async () => {
    product = await ProductLab.up("machines", { ...DEFAULT_TOPOLOGY, guests: 2 }, withoutStorages);
    watchers = await VmWatchers.start(product.lab, SELDOM);
  });

  afterAll(async () => {
    if (isEnded) return;
    await watchers.stop();
    await product.down();
  });

  it("run where they were defined, or went on to when they were taken as they ran, and answer", async () => {
    const { master } = await product.whole();
    const [first = 0, , last = 0] = product.ids;
    await product.shell(last, `virsh define ${DEFINITION_DIRECTORY}/vm2.xml && virsh start vm2`);
    await plugSecondBridge();
    const definition = `${DEFINITION_DIRECTORY}/vm1.xml`;
    await product.shell(first, `sed "s|<serial type|${SECOND_NIC}&|" ${definition} > /tmp/vm1.xml`);
    await asked(first, "vm", "define", "/tmp/vm1.xml");
    const before = await answerOf("vm2");
    expect(await asked(last, "vm", "adopt", "--all", "--yes")).toContain(
      "vm2 is managed by Quorate, on node",
    );
    const after = await answerOf("vm2");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
    expect(await product.shell(last, "virsh list --all --name")).toBe("\n");
    const machines = await guestsServe(product.lab, watchers.guests, master, LIMIT_MS);
    expect(machines?.map(({ vm, node }) => [vm, node])).toEqual([
      ["vm1", product.ids[0]],
      ["vm2", product.ids[1]],
    ]);
    expectOnce();
  });

  it("move live from a host that the others do not reach on their bridge, where no cluster address is", async () => {
    const { lab } = product;
    const host = ownerOf(await vmsNow(), "vm1");
    const whole = `${SECOND_BRIDGE}: nodes ${product.ids.join(" ")} reach each other`;
    const isWhole = async () => (await asked(host, "status")).includes(whole);
    expect(await waitUntil(isWhole, LIMIT_MS, 200)).toBe(true);
    const before = await answerOf("vm1");
    await ipBatch(lab.switchPid(), [`link set second-${host} nomaster`]);
    const isGone = () => !guestsOn(host).includes("vm1");
    expect(await waitUntil(isGone, LIMIT_MS, 100)).toBe(true);
    await ipBatch(lab.switchPid(), [`link set second-${host} master second`]);
    const owner = ownerOf(await vmsNow(), "vm1");
    const after = await answerOf("vm1");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
    expectOnce();
    // A host that is switched on again has that bridge no more: from its next start the machine needs none.
    await asked(owner, "vm", "define", `${DEFINITION_DIRECTORY}/vm1.xml`);
  });

  it("keep their memory when their host is cut off for 1.5 s, and for 5 s while it is the master", async () => {
    const host = ownerOf(await vmsNow(), "vm1");
    const guests = guestsOn(host);
    // The lab's own value is 0.
    for (const vm of guests) await asked(host, "vm", "policy", vm, "--relocate-after", "10s");
    const before = await answerOf("vm1");
    const decisions: string[] = [];
    const end = watchers.decisions.listen(({ code }) => decisions.push(code));
    for (const cutMs of [1500, 5000]) {
      const leader = cutMs === 5000 ? host : (product.ids.find((id) => id !== host) ?? host);
      if ((await product.whole()).master !== leader) await asked(host, "master", "move", String(leader));
      await product.whole();
      await product.lab.partition([host]);
      await delay(cutMs);
      await product.lab.heal();
      expect(ownerOf(await vmsNow(), "vm1")).toBe(host);
      expect((await answerOf("vm1")).run).toBe(before.run);
    }
    end();
    expect(decisions).toContain("VM_WAITS_FOR_HOST");
    expect(decisions).not.toContain("VM_PLACED");
    for (const vm of guests) await asked(host, "vm", "policy", vm, "--relocate-after", "default");
    expectOnce();
  }, 180_000);

  it("run again elsewhere when their host dies, once, and have all that they had answered", async () => {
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
    expectOnce();
    await product.lab.start(host);
    await product.whole();
    traffic.close();
  });

  it("are decided upon in the same way again, from a recording", async () => {
    const { master } = await product.whole();
    await asked(master, "record", "--out", "/tmp/vms.gz");
    const replayed = await asked(master, "replay", "/tmp/vms.gz");
    for (const core of ["vm-host", "vm-master", "vm-storage"])
      expect(replayed).toMatch(
        new RegExp(`failover-actuator \\(${core}\\): \\d+ steps, \\d+ reasons?: equal`),
      );
  });

  it("wait for their host while they write to a snapshot's file there, and lose nothing of it", async () => {
    const host = ownerOf(await vmsNow(), "vm2");
    const other = product.ids.find((id) => id !== host) ?? host;
    await product.shell(host, SNAPSHOT);
    const kind = async (id: number) =>
      (await asked(id, "vm", "list")).split("\n").find((line) => line.startsWith("vm2 "));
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
    expect(ownerOf(await vmsNow(), "vm2")).toBe(host);
    await product.shell(host, "virsh blockcommit vm2 vda --active --wait --pivot");
    expect(await waitUntil(async () => (await kind(other))?.endsWith(" yes") === true, LIMIT_MS, 50)).toBe(
      true,
    );
    await product.whole();
    expectOnce();
  }, 300_000);

  it("stay paused while somebody else has paused them, and answer again when he resumes them", async () => {
    const host = ownerOf(await vmsNow(), "vm1");
    const before = await answerOf("vm1");
    await product.shell(host, "virsh suspend vm1");
    const said = async () =>
      (await asked(host, "vm", "list")).includes("vm1: somebody paused it without Quorate");
    expect(await waitUntil(said, LIMIT_MS, 50)).toBe(true);
    // The state that the script which copies the disk relies upon, until it resumes the guest itself.
    expect(await product.shell(host, "sleep 2; virsh domstate vm1; virsh resume vm1")).toContain("paused");
    const after = await answerOf("vm1");
    expect([after.run, after.number > before.number]).toEqual([before.run, true]);
  });

  it("go where their storage answers when it does not answer their host, once, and write from there alone", async () => {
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
    // What was queued for the storage is gone, not late.
    expect(bytesFrom(host, old)).toBe(0);
    expect(sharedDisks(old.report())).toEqual([]);
    old.close();
    expectOnce();
  });

  it("never write from a host whose processes stand still, and not after they go on either", async () => {
    const host = ownerOf(await vmsNow(), "vm2");
    const before = await answerOf("vm2");
    const lost = guestsOn(host);
    const { relocation, end } = watchers.relocation(host, lost);
    await product.lab.freeze(host, isHypervisor);
    const frozenMs = Date.now();
    relocation.begin(frozenMs);
    // The last lease was granted before the last process stood still.
    const old = watchers.storage.observe(frozenMs + TOKEN_MS);
    expect(await relocation.done(LIMIT_MS), relocation.missing()).toBe(true);
    end();
    // QEMU was spared: the old copies are still there, and want to write.
    expect(guestsOn(host)).toEqual(lost);
    expect(bytesFrom(host, old)).toBe(0);
    await product.lab.thaw(host);
    const listed = async () => (await product.shell(host, "virsh list --all --name")).trim();
    expect(await waitUntil(async () => (await listed()) === "", LIMIT_MS, 100)).toBe(true);
    await product.whole();
    const machines = await vmsNow();
    expect(machines.filter(({ node }) => node === host)).toEqual([]);
    const after = await answerOf("vm2");
    expect(after.run).not.toBe(before.run);
    expect(after.number).toBeGreaterThan(before.number);
    expect(bytesFrom(host, old)).toBe(0);
    expect(sharedDisks(old.report())).toEqual([]);
    expectOnce();
  });

  it("leave a host that is drained, each as it is to, and to power it off then starts nothing", async () => {
    const { master } = await product.whole();
    const traffic = watchers.storage.observe();
    await bringTo("vm1", master);
    await bringTo("vm2", master);
    const [live, stopped] = [await answerOf("vm1"), await answerOf("vm2")];
    await asked(master, "vm", "policy", "vm2", "--move", "restart");
    const said = await asked(master, "node", "drain", String(master), "--for", "1h");
    expect(said).toContain(`Node ${master} is empty`);
    expect((await vmsNow()).filter(({ node }) => node === master)).toEqual([]);
    const heir = (await product.whole()).master;
    expect(heir).not.toBe(master);
    // The one goes on with its memory, the other has begun anew.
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
    expectOnce();
    await product.lab.start(master);
    await product.whole();
  });

  it("leave a host that somebody stops, with their memory, and what cannot is shut down in order first", async () => {
    const { master } = await product.whole();
    const traffic = watchers.storage.observe();
    await bringTo("vm1", master);
    await bringTo("vm2", master);
    // A disk that only this host has from now on.
    await product.shell(master, SNAPSHOT);
    const isHeld = async () => /^vm2 .* no: snapshot$/m.test(await asked(master, "vm", "list"));
    expect(await waitUntil(isHeld, LIMIT_MS, 50)).toBe(true);
    const [live, stopped] = [await answerOf("vm1"), await answerOf("vm2")];
    const window = (await product.observer()).observe();
    const again = watchers.guests.waitFor(
      ({ guest, run }) => guest === "vm2" && run !== stopped.run,
      2 * LIMIT_MS,
    );
    // The lab starts it again, as `systemctl start` right after the stop does.
    await product.lab.signalNamed(master, "supervisor", "SIGTERM");
    const begun = await again;
    expect(begun?.number).toBeGreaterThan(stopped.number);
    expect(window.report().silence.icmp.longestMs).toBeLessThan(TOKEN_MS / 2);
    window.close();
    const machines = await vmsNow();
    expect([ownerOf(machines, "vm1") === master, ownerOf(machines, "vm2")]).toEqual([false, master]);
    expect((await answerOf("vm1")).run).toBe(live.run);
    const said = product.logTails();
    const told = await asked(master, "log", "-n", "400");
    expect(told, said).toMatch(/vm2 was asked to shut down/);
    expect(told, said).not.toMatch(/VM_ENDED_HARD/);
    await product.shell(master, "virsh blockcommit vm2 vda --active --wait --pivot");
    expect(sharedDisks(traffic.report())).toEqual([]);
    traffic.close();
    expectOnce();
  }, 300_000);

  it("leave nothing behind", async () => {
    const { lab } = product;
    const qemus = lab
      .status()
      .hosts.flatMap(({ processes }) =>
        processes
          .filter((process) => guestOfProcess(process) !== null)
          .flatMap(({ pid }) => nameProcess(pid) ?? []),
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

async function vmsNow(): Promise<CaredVm[]> {
  const { master } = await product.whole();
  const machines = await guestsServe(product.lab, watchers.guests, master, LIMIT_MS);
  if (machines === null) throw new Error(`not all guests run and answer\n${product.logTails()}`);
  return machines;
}

function ownerOf(machines: readonly CaredVm[], vm: string): number {
  const node = machines.find((machine) => machine.vm === vm)?.node ?? null;
  if (node === null) throw new Error(`${vm} is nobody's`);
  return node;
}

async function answerOf(vm: string): Promise<GuestAnswer> {
  const answer = await watchers.guests.waitFor(({ guest }) => guest === vm, LIMIT_MS);
  if (answer === null) throw new Error(`${vm} does not answer`);
  return answer;
}

/** By a live move, where it is not there already. */
async function bringTo(vm: string, host: number): Promise<void> {
  if (ownerOf(await vmsNow(), vm) === host) return;
  expect(await asked(host, "vm", "move", vm, String(host))).toContain(`${vm} runs on node ${host}`);
}

async function asked(host: number, ...args: string[]): Promise<string> {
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

/** Nothing that was answered is lost, and no two runs of a guest ever wrote in turns. */
function expectOnce(): void {
  for (const verdict of watchers.guests.verify())
    expect(verdict).toMatchObject({ lost: [], torn: [], interleaved: false });
  watchers.check();
}
