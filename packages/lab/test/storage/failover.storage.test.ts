/** A VM on each kind of storage fails over, with real libvirt on hosts that have Debian's own kernel. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { recentLogs, startCluster } from "../../src/emulated/cluster.ts";
import { failOver, hostOf, startWriters, survive } from "../../src/emulated/failover.ts";
import { CUT, HANG } from "../../src/emulated/faults.ts";
import { installIdleVms } from "../../src/emulated/idle-vms.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NFS, SAN } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("VMs on NFS and on a SAN", () => {
  let bed: StorageBed;
  let vms: WriterVm[];

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    vms = await startWriters(bed, [NFS, SAN], { hasAppArmor: true }, print);
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it("keep their memory when their host is cut off briefly while another VM starts there", async () => {
    const host = hostOf(vms);
    const setWait = async (names: readonly string[], wait: string) => {
      for (const name of names) await host.run(`quorate vm policy ${name} --relocate-after ${wait}`);
    };
    const writers = vms.map(({ name }) => name);
    const [definition] = await installIdleVms(bed, host, ["idle"]);
    await host.run(`quorate vm define ${definition} --stopped --node ${host.id}`);
    await setWait([...writers, "idle"], "40s");
    const countStarts = "grep -ac 'VM_STARTED.*idle' /var/lib/quorate/log/failover-actuator.log";
    const run = async () => {
      await host.run(`quorate vm start idle &> /dev/null &
until ${countStarts}; do sleep 0.2; done`);
      await CUT.begin(bed, host);
      await bed.other(host).run(`until quorate status | grep -q 'fenced: node ${host.id}'; do sleep 1; done`);
      await CUT.end(bed, host, vms);
      return host;
    };
    await survive(bed, vms, { name: "a cut during a start", run });
    // Its mount times out if TCP's next attempt comes too late after the cut. It is then started on the other host.
    await host.run("until quorate vm list | grep -qE '^idle +[0-9]+ +running '; do sleep 1; done");
    expect((await host.run(countStarts)).trim()).toBe("1");
    await host.run("quorate vm forget idle");
    await setWait(writers, "default");
  });

  it("fail over from a host whose Quorate hangs, with every acknowledged write, and no old write lands afterwards", async () => {
    const failover = await failOver(bed, vms, HANG, print);
    expect(failover.vms.map(({ vm, lost, late }) => ({ vm: vm.name, lost, late }))).toEqual(
      vms.map(({ name }) => ({ vm: name, lost: [], late: [] })),
    );
  });

  it("write late when their fence is removed, and the check notices", async () => {
    const from = hostOf(vms);
    await HANG.begin(bed, from);
    await Promise.all(vms.map((vm) => vm.untilWrites(bed.other(from), Date.now())));
    const removedMs = Date.now();
    for (const script of new Set(vms.map(({ storage }) => storage.removeFence))) await from.run(script);
    for (const vm of vms) {
      await vm.untilWrites(from, removedMs);
      expect((await vm.check()).late, vm.name).not.toEqual([]);
    }
  });
});
