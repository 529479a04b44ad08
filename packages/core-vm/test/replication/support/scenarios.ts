/** Sequences of faults that a random run rarely produces. Each begins with the VM on `a`, and both copies current. */
import type { Host } from "./host.ts";
import { invalidate } from "./resync.ts";
import type { World } from "./world.ts";

export type Scenario = (world: World, a: Host, b: Host) => void;

export function wait({ sim }: World, seconds: number): void {
  sim.runFor(seconds * 1_000_000);
}

export function waitUntil(world: World, isReached: () => boolean, everySeconds = 0.005): void {
  for (let round = 0; round < 4000 && !isReached(); round += 1) wait(world, everySeconds);
}

export function stopVm(world: World): void {
  world.vm.isWanted = false;
  world.vm.stop();
  wait(world, 1);
}

/** `b` misses writes while its process is down, so it keeps its stamp, and no commit records the fact. */
function outdate(world: World, b: Host, initiator: Host): void {
  b.crash();
  world.store.withheld = [];
  initiator.drbd.disconnectPolitely();
  wait(world, 2);
  stopVm(world);
}

function startOnOutdated(world: World, b: Host): void {
  wait(world, 3);
  world.store.withheld = null;
  b.start();
  wait(world, 3);
  world.vm.isWanted = true;
  wait(world, 5);
}

/** Each start may be served an old record. */
function restartOften(world: World, host: Host): void {
  world.sim.hasFaults = true;
  for (let round = 0; round < 10; round += 1) {
    host.crash();
    host.start();
    wait(world, 3);
  }
}

function replaceOther(world: World, keeper: Host, successor: Host | null): void {
  const keep = world.copyOf(keeper);
  if (keep !== undefined) world.replace(keep, successor);
}

export const SCENARIOS: Record<string, Scenario> = {
  outdatedCopyConnectsToFailedDisk(world, a, b) {
    // Without its lease, the primary stays `connecting` instead of going on alone.
    a.isIsolated = true;
    a.updateUse();
    outdate(world, b, b);
    if (a.drbd.opener !== null) a.drbd.opener.isAlive = false;
    wait(world, 1);
    a.isIsolated = false;
    a.crash();
    world.failDisk(a);
    startOnOutdated(world, b);
  },
  diskFailsWhileConnecting(world, a, b) {
    world.unlinked.add(a);
    outdate(world, b, a);
    world.store.withheld = null;
    waitUntil(world, () => a.drbd.connection === "connecting");
    a.crash();
    world.failDisk(a);
    world.unlinked.clear();
    startOnOutdated(world, b);
  },
  rebootWithFailedDisk(world, a, b) {
    world.unlinked.add(a);
    outdate(world, b, a);
    world.failDisk(a);
    a.powerOff();
    world.unlinked.clear();
    world.powerOn(a);
    startOnOutdated(world, b);
  },
  oldRecordWithoutTheOnlyCopy(world, a) {
    const third = world.hosts[2];
    replaceOther(world, a, third);
    wait(world, 10);
    stopVm(world);
    replaceOther(world, third, null);
    wait(world, 5);
    world.vm.isWanted = true;
    wait(world, 3);
    stopVm(world);
    restartOften(world, third);
  },
  oldRecordAfterLostMetadata(world, a) {
    world.failDisk(a);
    wait(world, 2);
    for (const host of world.hosts) host.powerOff();
    Object.assign(a.drbd, { meta: null, isDiskBroken: false });
    world.powerOn(a);
    restartOften(world, a);
  },
  markedCopyConnectedByHand(world, a, b) {
    world.unlinked.add(a);
    b.crash();
    a.drbd.link?.cut();
    wait(world, 3);
    stopVm(world);
    a.drbd.connection = "connecting";
    a.drbd.changed("an administrator connects with drbdsetup");
    world.unlinked.clear();
    wait(world, 5);
    b.start();
    wait(world, 8);
    world.vm.isWanted = true;
    wait(world, 3);
    a.crash();
    world.vm.isWanted = false;
    world.unlinked.add(a);
    a.drbd.link?.cut();
    wait(world, 3);
    world.vm.isWanted = true;
    wait(world, 5);
  },
  markedCopyIsConnectedAndLosesItsDisk(world, a) {
    world.unlinked.add(a);
    a.drbd.link?.cut();
    waitUntil(world, () => a.drbd.meta?.isAlone === true);
    a.crash();
    a.drbd.connectByHand();
    world.unlinked.clear();
    wait(world, 5);
    // On a connection, the guest's further writes would reach only the other copy.
    if (a.drbd.link !== null) world.failDisk(a);
    wait(world, 2);
    a.powerOff();
  },
  diskFailsBeforeItsStamp(world, a, b) {
    b.crash();
    for (const volume of a.drbd.volumes) invalidate(volume, "peer");
    waitUntil(world, () => a.drbd.peerDisk === "up-to-date");
    waitUntil(world, () => b.drbd.files.some(({ content, stable }) => content !== stable), 0.0005);
    world.failDisk(b);
    wait(world, 2);
  },
  flushForThePrimarysStampFails(world, a) {
    const cached = () =>
      a.drbd.volumes.find(
        ({ meta: { file } }) => (world.data.acknowledged & file.content & ~file.stable) !== 0n,
      );
    waitUntil(world, () => cached() !== undefined);
    Object.assign(a.drbd, { stamp: null, failingFlush: cached() ?? null });
    a.drbd.changed("a resync has removed the stamp");
    wait(world, 3);
    a.drbd.failingFlush = null;
  },
  replacementStoredLate(world, a, b) {
    const commits: (() => void)[] = [];
    stopVm(world);
    world.store.withheld = commits;
    replaceOther(world, a, world.hosts[2]);
    waitUntil(world, () => commits.length > 0 && a.drbd.connection === "connected");
    a.crash();
    world.vm.isWanted = true;
    waitUntil(world, () => world.vm.owner === b);
    world.failDisk(a);
    wait(world, 2);
    b.powerOff();
    a.powerOff();
    for (const commit of commits) commit();
  },
  resumeIsInterrupted(world, a) {
    world.unlinked.add(a);
    a.drbd.link?.cut();
    waitUntil(world, () => a.drbd.meta?.isAlone === true);
    world.sim.hasFaults = true;
    wait(world, 5);
  },
  barrierIsLostAtTheEnd(world, a, b) {
    waitUntil(world, () => a.drbd.requests.unconfirmed.length > 0, 0.0005);
    for (const volume of a.drbd.volumes) a.drbd.requests.flush(volume);
    if (a.drbd.opener !== null) a.drbd.opener.isAlive = false;
    b.powerOff({ marksCache: false });
    a.drbd.demote();
    stopVm(world);
    if (world.sim.chance(0.5)) a.powerOff();
    for (const host of [a, b]) world.powerOn(host);
    wait(world, 10);
  },
  suspectCopyHasDifferencesOnAnotherDisk(world, a) {
    const [one, other] = a.drbd.volumes;
    if (one === undefined || other === undefined) return;
    stopVm(world);
    // A write that was never acknowledged has reached only this copy.
    const { bit } = world.data.issue({ number: 0, node: a.node, isAlive: false });
    other.meta.file.content |= bit;
    other.outOfSync |= bit;
    one.meta.isSuspect = true;
    a.drbd.changed("a disk became suspect");
    wait(world, 10);
  },
  suspendedPrimaryMeetsRebootedPeer(world, a, b) {
    // Without its lease, the primary stays `connecting` instead of going on alone.
    a.isIsolated = true;
    a.updateUse();
    world.vm.isWanted = false;
    b.powerOff();
    wait(world, 3);
    world.powerOn(b);
    wait(world, 3);
    a.isIsolated = false;
    a.rejoin();
    wait(world, 3);
  },
  suspendedPrimaryMeetsPeerThatWasShutDown(world, a, b) {
    a.crash();
    world.vm.isWanted = false;
    b.drbd.dropLink("standalone");
    b.shutDown();
    wait(world, 3);
    world.store.withheld = [];
    world.powerOn(b);
    a.start();
    waitUntil(world, () => b.drbd.connection === "connecting");
    const { acknowledged } = world.data;
    waitUntil(world, () => world.data.acknowledged !== acknowledged);
    for (const host of [a, b]) host.powerOff();
    world.powerOn(b);
    startOnOutdated(world, b);
  },
  outdatedCopyIsShutDown(world, a, b) {
    outdate(world, b, b);
    a.powerOff();
    b.shutDown();
    world.powerOn(b);
    startOnOutdated(world, b);
  },
  targetNoticesTheBreakLate(world, a, b) {
    world.vm.migrate();
    waitUntil(world, () => b.drbd.opener?.isAlive === true);
    world.sim.hasFaults = true;
    a.drbd.dropLink("standalone");
    world.sim.hasFaults = false;
    wait(world, 8);
  },
};
