/** A VM with replicated disks, on hosts with Debian's own kernel. Each test begins and ends with two current copies. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { recentLogs, startCluster, untilWhole } from "../../src/emulated/cluster.ts";
import { moveIntoContainer, moveOutOfContainer } from "../../src/emulated/container.ts";
import { KILL_ACTUATOR, LOST_QUORUM, MIGRATION, PEER_POWER_CUT } from "../../src/emulated/disturbances.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
import { failOver, hostOf, startWriters, survive } from "../../src/emulated/failover.ts";
import { CUT, HANG, POWER_CUT, withQuickReadmission } from "../../src/emulated/faults.ts";
import { OTHER_LOOP_DEVICES } from "../../src/emulated/image-disk.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { REPLICATED } from "../../src/emulated/storage-kinds.ts";
import type { WriterVm } from "../../src/emulated/writer-vm.ts";
import { ROOT } from "../stand-in-plan.ts";

const MIB = 1024 ** 2;
/** The first test grows the disk, which needs no resync. The guest boots 11 times in all, and this has room for 13. */
const GROWN_MIB = 56;
const CUT_LINK = `nft 'add table inet test; add chain inet test in { type filter hook input priority 0; }
add rule inet test in tcp dport 17400-18399 drop; add rule inet test in tcp sport 17400-18399 drop'`;
const HEAL_LINK = "nft delete table inet test";

let bed: StorageBed;
let vm: WriterVm;
/** The runs before this one have lost writes by an operator's choice. */
let firstRun = 1;

async function expectNothingLost(): Promise<void> {
  await untilWhole(bed);
  const host = hostOf([vm]);
  await vm.untilWrites(host, Date.now());
  expect(await vm.check(firstRun)).toEqual({ lost: [], late: [] });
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
    [vm] = (await startWriters(
      bed,
      [{ ...REPLICATED, diskBytes: 16 * MIB }],
      { hasAppArmor: true },
      print,
    )) as [WriterVm];
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it("has its files locked against QEMU's tools, and grows while it runs", async () => {
    const host = hostOf([vm]);
    for (const each of bed.hosts)
      expect((await each.try(`qemu-io -f raw -c quit ${REPLICATED.image.path}`)).stderr).toContain(
        '"write" lock',
      );
    await bed.other(host).run(`quorate vm grow ${vm.name} vda ${GROWN_MIB}M --yes`);
    expect(await host.run(`virsh domblkinfo ${vm.name} vda`)).toMatch(`Capacity:       ${GROWN_MIB * MIB}`);
    await expectNothingLost();
  });

  it("writes on when the host of its other copy is powered off, and takes the quorum away", async () => {
    const run = async (_: StorageBed, host: EmulatedHost) => {
      const peer = bed.other(host);
      await bed.server.run("systemctl stop quorate-witness");
      await peer.run(`until quorate status --json | grep -q '"present": *2'; do sleep 1; done`);
      await peer.shutDown();
      await vm.untilWrites(host, Date.now(), 10);
      await bed.server.run("systemctl start quorate-witness");
      await POWER_CUT.end(bed, peer, [vm]);
      return host;
    };
    await survive(bed, [vm], { name: "a poweroff that takes the quorum away", run });
    await hostOf([vm]).run(
      `until quorate vm list | grep '^${vm.name} .* yes$' | grep -qv 'runs on'; do sleep 1; done`,
    );
    await expectNothingLost();
  });

  it("cannot fail over while a snapshot takes its writes, and can again after the merge", async () => {
    const host = hostOf([vm]);
    const until = (text: string) =>
      host.run(`until quorate vm list | grep -q '^${vm.name} .* ${text}'; do sleep 1; done`);
    await host.run(
      `virsh snapshot-create-as ${vm.name} --disk-only --no-metadata --diskspec vda,file=/var/lib/libvirt/images/overlay`,
    );
    await until("no: snapshot");
    expect((await host.try(`quorate vm grow ${vm.name} vda 1G --yes`)).stderr).toContain(
      "Merge the snapshot",
    );
    await host.run(`virsh blockcommit ${vm.name} vda --active --pivot`);
    await until("yes$");
    await expectNothingLost();
  });

  it("stays on its host when the link breaks during a live migration", async () => {
    const run = async (_: StorageBed, host: EmulatedHost) => {
      const target = bed.other(host);
      const move = host.try(`quorate vm move ${vm.name} ${target.id}`);
      await target.run(`until grep -q Primary/Primary /proc/drbd; do sleep 0.2; done; ${CUT_LINK}`);
      expect((await move).code).not.toBe(0);
      await vm.untilWrites(host, Date.now(), 3);
      await target.run(HEAL_LINK);
      return host;
    };
    await survive(bed, [vm], { name: "a cut link in a migration", run });
    await expectNothingLost();
  });

  it.each([POWER_CUT, HANG, CUT])("fails over with every acknowledged write: $name", async (fault) => {
    const { vms } = await failOver(bed, [vm], withQuickReadmission(fault), print);
    expect(vms).toMatchObject([{ lost: [], late: [] }]);
  });

  it.each([PEER_POWER_CUT, LOST_QUORUM, KILL_ACTUATOR, MIGRATION])(
    "keeps its memory: $name",
    async (disturbance) => {
      await survive(bed, [vm], disturbance);
      // On a busy host Quorate may still pause the VM for a lapsed lease, and would then end the comparison's pause too.
      await hostOf([vm]).run(
        `until quorate vm list | grep -q '^${vm.name} .* running .* yes$'; do sleep 1; done`,
      );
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

  it("is not started on a copy whose disk had failed, although the record lists that copy", async () => {
    const host = hostOf([vm]);
    const peer = bed.other(host);
    await peer.run(
      `chattr +i ${REPLICATED.image.path}; until grep -q ds:Diskless /proc/drbd; do sleep 0.5; done`,
    );
    await vm.untilWrites(host, Date.now(), 3);
    await POWER_CUT.begin(bed, host);
    await peer.run(
      `chattr -i ${REPLICATED.image.path}; until grep -q 'ds:[CIOU]' /proc/drbd; do sleep 1; done`,
    );
    await untilWaiting(peer);
    expect(await peer.run("virsh list --name")).not.toContain(vm.name);
    await POWER_CUT.end(bed, host, [vm]);
    await vm.untilWrites(host, Date.now());
    await expectNothingLost();
  });

  it("gets a new second copy when its peer comes back with an empty disk", async () => {
    const peer = bed.other(hostOf([vm]));
    await peer.run(`rm -r /var/lib/quorate/replication ${REPLICATED.image.path}; sync`);
    await survive(bed, [vm], PEER_POWER_CUT);
    await expectNothingLost();
    expect(await hostOf([vm]).run("cat /var/lib/quorate/log/failover-actuator.log")).toContain(
      "COPY_REBUILT",
    );
  });

  it("starts on an outdated copy when an operator chooses it, and leaves the other's file", async () => {
    const host = hostOf([vm]);
    const peer = bed.other(host);
    const path = (await host.run(`echo ${REPLICATED.image.path}`)).trim();
    await goOnAlone(host);
    await POWER_CUT.begin(bed, host);
    await peer.run(HEAL_LINK);
    await untilWaiting(peer);
    expect(await peer.run(`quorate vm use-copy ${vm.name} ${peer.id} --yes`)).toContain("is lost");
    ({ run: firstRun } = await vm.untilWrites(peer, Date.now()));
    await POWER_CUT.end(bed, host, [vm]);
    await expectNothingLost();
    expect(await host.run(`ls ${path}`)).toContain(path);
  });

  it("fails over to a node in a container, and away from it", async () => {
    const peer = bed.other(hostOf([vm]));
    await moveIntoContainer(bed, peer, "replication");
    await untilWhole(bed);
    // The container has inherited an attached disk. This makes it attach one itself.
    await peer.run(`drbdadm --config-file /run/quorate-drbd/*/drbd.conf detach all
until grep -q ds:UpToDate/UpToDate /proc/drbd; do sleep 1; done`);
    await untilWhole(bed);
    for (const to of [peer, bed.other(peer)]) {
      const failover = await failOver(bed, [vm], CUT, print);
      expect([failover.to.name, failover.vms]).toMatchObject([to.name, [{ lost: [], late: [] }]]);
    }
    await moveOutOfContainer(peer);
    await expectNothingLost();
  });

  it("needs no full resync after an orderly shutdown of the host whose copy is not synchronous", async () => {
    const [host, other] = bed.hosts;
    if (hostOf([vm]) === host) await survive(bed, [vm], MIGRATION);
    const run = async () => {
      await other.run("dmesg --clear");
      await host.shutDown();
      await POWER_CUT.end(bed, host, [vm]);
      return other;
    };
    await survive(bed, [vm], { name: "a shutdown", run });
    const log = await other.run("dmesg");
    expect(log).toContain("shut down by peer");
    expect(log).not.toContain("StartingSyncS");
    await expectNothingLost();
  });

  it("becomes a plain local disk without losing a write", async () => {
    const host = hostOf([vm]);
    await host.run(
      `quorate vm unreplicate ${vm.name} --yes; quorate vm stop --wait ${vm.name}; quorate vm start ${vm.name}`,
    );
    await vm.untilWrites(host, Date.now());
    expect(await host.run(`virsh domblklist ${vm.name}`)).toContain("/var/lib/libvirt/images/");
    expect(await vm.check(firstRun)).toEqual({ lost: [], late: [] });
    for (const each of bed.hosts)
      await each.run(
        `until [ -z "$(ls /var/lib/quorate/replication; ${OTHER_LOOP_DEVICES})" ]; do sleep 1; done`,
      );
  });
});
