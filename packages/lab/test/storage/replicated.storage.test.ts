/** A VM with replicated disks, on hosts with Debian's own kernel. Each test begins and ends with two current copies. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { recentLogs, startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { KILL_ACTUATOR, LOST_QUORUM, MIGRATION, PEER_POWER_CUT } from "../../src/emulated/disturbances.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
import { failOver, hostOf, startWriters, survive } from "../../src/emulated/failover.ts";
import { CUT, HANG, POWER_CUT, withQuickReadmission } from "../../src/emulated/faults.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { REPLICATED } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

const CUT_LINK = `nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
add rule inet test in tcp dport 17400-18399 drop; add rule inet test in tcp sport 17400-18399 drop'`;
const HEAL_LINK = "nft delete table inet test";

let bed: StorageBed;
let vm: WriterVm;

async function expectNothingLost(): Promise<void> {
  await untilWhole(bed);
  const host = hostOf([vm]);
  await vm.untilWrites(host, Date.now());
  expect(await vm.check()).toEqual({ lost: [], late: [] });
  await vm.compareCopies(host);
}

/** Cuts only the replication link, and resolves when the guest writes with one copy. */
async function goOnAlone(host: EmulatedHost): Promise<void> {
  await bed.other(host).run(CUT_LINK);
  await vm.untilWrites(host, Date.now(), 3);
}

const untilWaiting = (host: EmulatedHost) =>
  host.run("until quorate vm list | grep -q 'no reachable copy'; do sleep 1; done");

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a VM with replicated disks", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    await startCluster(bed, print);
    [vm] = (await startWriters(bed, [REPLICATED], { hasAppArmor: true }, print)) as [WriterVm];
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it.each([POWER_CUT, HANG, CUT])("fails over with every acknowledged write: $name", async (fault) => {
    const { vms } = await failOver(bed, [vm], withQuickReadmission(fault), print);
    expect(vms).toMatchObject([{ lost: [], late: [] }]);
  });

  it.each([PEER_POWER_CUT, LOST_QUORUM, KILL_ACTUATOR, MIGRATION])(
    "keeps its memory: $name",
    async (disturbance) => {
      await survive(bed, [vm], disturbance);
      await expectNothingLost();
    },
  );

  it("is degraded while only the replication link is down, and heals", async () => {
    const run = async (_: StorageBed, host: EmulatedHost) => {
      await goOnAlone(host);
      expect((await host.try("quorate status")).stdout).toContain(vm.name);
      await bed.other(host).run(HEAL_LINK);
      return host;
    };
    await survive(bed, [vm], { name: "a cut link", run });
    await expectNothingLost();
  });

  it("goes on through its peer when its disk fails, and is migrated there", async () => {
    const run = async (_: StorageBed, host: EmulatedHost) => {
      // Every write to an immutable file fails, also through a descriptor that is open already.
      await host.run(`chattr +i ${REPLICATED.image.path}`);
      await vm.untilWrites(bed.other(host), Date.now());
      await host.run(`chattr -i ${REPLICATED.image.path}`);
      return bed.other(host);
    };
    await survive(bed, [vm], { name: "a failed disk", run });
    await expectNothingLost();
  });

  it("starts after a blackout, once both hosts are back", async () => {
    const sinceMs = Date.now();
    await Promise.all(bed.hosts.map(async (host) => await POWER_CUT.begin(bed, host)));
    const before = vm.acknowledged.length;
    await Promise.all(bed.hosts.map(async (host) => await POWER_CUT.end(bed, host, [vm])));
    await Promise.any(bed.hosts.map((host) => vm.untilWrites(host, sinceMs + 5000)));
    expect(vm.acknowledged.length).toBeGreaterThan(before);
    await expectNothingLost();
  });

  it("waits for the host with its only current copy", async () => {
    const host = hostOf([vm]);
    const peer = bed.other(host);
    await goOnAlone(host);
    await POWER_CUT.begin(bed, host);
    await peer.run(HEAL_LINK);
    await untilWaiting(peer);
    expect(await peer.run("virsh list --name")).not.toContain(vm.name);
    await POWER_CUT.end(bed, host, [vm]);
    await vm.untilWrites(host, Date.now());
    await expectNothingLost();
  });

  it("becomes a plain local disk on the host of its second copy, without losing a write", async () => {
    const host = hostOf([vm]);
    await host.run(
      `quorate vm unreplicate ${vm.name} --yes; quorate vm stop ${vm.name}; quorate vm start ${vm.name}`,
    );
    await vm.untilWrites(host, Date.now());
    expect(await host.run(`virsh domblklist ${vm.name}`)).toContain("/var/lib/libvirt/images/");
    expect(await vm.check()).toEqual({ lost: [], late: [] });
    for (const each of bed.hosts)
      await each.run('until [ -z "$(ls /var/lib/quorate/replication; losetup)" ]; do sleep 1; done');
  });
});
