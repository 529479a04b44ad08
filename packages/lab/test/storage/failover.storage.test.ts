/** A VM on each kind of storage fails over, with real libvirt on hosts that have Debian's own kernel. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { recentLogs, startCluster } from "../../src/emulated/cluster.ts";
import { failOver, hostOf, startWriters } from "../../src/emulated/failover.ts";
import { HANG } from "../../src/emulated/faults.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { NFS, SAN } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")(
  "VMs on a host whose Quorate hangs, with their storage in reach",
  () => {
    let bed: StorageBed;
    let vms: WriterVm[];

    beforeAll(async () => {
      bed = await StorageBed.build(ROOT);
      await startCluster(bed, print);
      vms = await startWriters(bed, [NFS, SAN], { hasAppArmor: true }, print);
    });
    afterAll(() => bed?.[Symbol.asyncDispose]());
    beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

    it("fail over with every acknowledged write, and no old write lands afterwards", async () => {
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
  },
);
