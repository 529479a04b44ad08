/** VMs on each kind of storage lose their heartbeats or a network, on hosts whose storage network is ring 1. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { recentLogs, startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { tokens } from "../../src/emulated/disturbances.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
import { failOver, hostOf, startWriters, survive } from "../../src/emulated/failover.ts";
import { CLUSTER_CUT, type HostFault } from "../../src/emulated/faults.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed, storageAddressOf } from "../../src/emulated/storage-bed.ts";
import { NFS, REPLICATED, SAN } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

const DROP_HEARTBEATS = `nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
add chain inet test out { type filter hook output priority 0; }
add rule inet test in udp dport 5405-5420 drop; add rule inet test out udp dport 5405-5420 drop'`;

/** As if the storage server were on ring 0 too. */
const RING_ZERO_WITH_STORAGE: HostFault = {
  name: "ring 0 and the storage are lost",
  async begin(bed, host) {
    await bed.server.run(`ip route add blackhole ${storageAddressOf(host.address)}`);
    await CLUSTER_CUT.begin(bed, host);
  },
  async end(bed, host, vms) {
    await bed.server.run(`ip route delete blackhole ${storageAddressOf(host.address)}`);
    await CLUSTER_CUT.end(bed, host, vms);
  },
};

const RING_ONE: HostFault = {
  name: "ring 1 is lost",
  begin: (bed, host) => bed.disconnect(host, ["storage"]),
  end: (bed, host) => bed.reconnect(host),
};

async function count(host: EmulatedHost, codes: string): Promise<number> {
  return Number((await host.try(`cat /var/lib/quorate/log/*.log | grep -acE '"code":"(${codes})"'`)).stdout);
}

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("with two rings", () => {
  let bed: StorageBed;

  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print, "witness", { hasTwoRings: true });
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  describe.each([
    {
      name: "replicated disks and NFS",
      storages: [{ ...REPLICATED, diskBytes: 16 * 1024 ** 2 }, NFS],
      withdraws: 0,
    },
    { name: "a SAN", storages: [SAN], withdraws: 1 },
  ])("VMs on $name", ({ storages, withdraws }) => {
    let vms: WriterVm[];

    beforeAll(async () => {
      vms = await startWriters(bed, storages, { hasAppArmor: false }, print);
    });
    afterAll(async () => {
      for (const vm of vms) await vm.forget();
    });

    it("are not paused when all heartbeats are lost for five tokens", async () => {
      const host = hostOf(vms);
      const setWait = async (wait: string) => {
        for (const { name } of vms) await host.run(`quorate vm policy ${name} --relocate-after ${wait}`);
      };
      // Ten tokens, as with the defaults.
      await setWait("30s");
      const withGrace = "nft list set inet quorate_machines user | grep -o 'timeout 2.s' | wc -l";
      await host.run(`until [ $(${withGrace}) -ge ${vms.length} ]; do sleep 1; done`);
      await untilWhole(bed);
      const [lapses, graces] = [await count(host, "VM_LEASE_LAPSED"), await count(host, "VM_RUNS_ON")];
      const run = async () => {
        await host.run(DROP_HEARTBEATS);
        await tokens(5);
        await host.run("nft delete table inet test");
        return host;
      };
      for (const { vm, stalledMs } of await survive(bed, vms, { name: "lost heartbeats", run }))
        print(`${vm.name} waited at most ${stalledMs} ms between two writes.`);
      expect(await count(host, "VM_LEASE_LAPSED")).toBe(lapses);
      expect(await count(host, "VM_RUNS_ON")).toBeGreaterThan(graces);
      await setWait("default");
    });

    it("fail over when their host loses ring 0 with their bridge and storage", async () => {
      const { from, vms: results } = await failOver(bed, vms, RING_ZERO_WITH_STORAGE, print);
      for (const { vm, orderedMs } of results) print(`${vm.name} was placed after ${orderedMs} ms.`);
      expect(results.flatMap(({ lost, late }) => [...lost, ...late])).toEqual([]);
      expect(await count(from, "withdrawn")).toBe(withdraws);
    });

    it("fail over when their host loses ring 1 with their storage, unless they are replicated", async () => {
      const isReplicated = ({ storage }: WriterVm) => storage.isReplicated === true;
      const run = async () => {
        const shared = vms.filter((vm) => !isReplicated(vm));
        const { from, vms: results } = await failOver(bed, shared, RING_ONE, print);
        for (const { vm, orderedMs } of results) print(`${vm.name} was placed after ${orderedMs} ms.`);
        expect(results.flatMap(({ lost, late }) => [...lost, ...late])).toEqual([]);
        return from;
      };
      const replicated = vms.filter(isReplicated);
      if (replicated.length === 0) await run();
      else
        for (const { vm, stalledMs } of await survive(bed, replicated, { name: RING_ONE.name, run }))
          print(`${vm.name} waited at most ${stalledMs} ms between two writes.`);
    });
  });
});
