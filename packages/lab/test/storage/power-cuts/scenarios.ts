/** Power cuts and failures at the moments when a copy is most at risk. Each throws if a current copy lacks a write. */
import type { Member, Version } from "./cores.ts";
import { MIB, MINOR, type PairPlan, PowerCutPair, RUN } from "./pair.ts";

export const SMALL_DISKS = { sizesMib: [16], strideBytes: 64 * 1024 };
/** Each block is in another extent of the activity log. Both copies are synchronous, because a full resync would take hours. */
export const LARGE_DISK = {
  sizesMib: [1024 ** 2],
  strideBytes: 4096 * MIB,
  isEmpty: true,
  sectorBytes: 512,
} as const;

/** With DRBD's smallest activity log, a hundred writes turn it over. It lasts until the next attach. */
export function shrinkActivityLog({ host }: Member): Promise<string> {
  return host.run(`drbdsetup disk-options ${MINOR} --al-extents=67`);
}

/** Lets the copy's file keep writes in a cache, as a block device does. */
function endSynchronousWrites({ host }: Member): Promise<string> {
  return host.run(`chattr -S "$(realpath ${RUN}/0.image)"; sync`);
}

export async function cutAfterResync(): Promise<void> {
  await using pair = await PowerCutPair.boot({
    ...SMALL_DISKS,
    sectorBytes: 512,
  });
  await pair.launch();
  await pair.untilWhole();
  await pair.cut([pair.second]);
  await pair.checkCopies();
}

export async function cutDuringResync(): Promise<void> {
  await using pair = await PowerCutPair.boot({
    ...SMALL_DISKS,
    sizesMib: [48],
  });
  const { cores, second } = pair;
  cores.resyncMibPerS = 4;
  await pair.launch();
  // DRBD writes its bitmap after each 16 MiB, and the system disk may store that at any time.
  await cores.until("a part was resynced", () => (second.reports[0]?.percent ?? 0) >= 40 || pair.isWhole);
  await second.host.run(`sync ${RUN}/0.meta`);
  cores.resyncMibPerS = 50;
  await pair.cut([second]);
  await pair.checkCopies();
}

export async function cutAfterScatteredWrites(): Promise<void> {
  await using pair = await PowerCutPair.boot(LARGE_DISK);
  await pair.launch();
  await pair.untilWhole();
  await pair.start(pair.first);
  await shrinkActivityLog(pair.first);
  await endSynchronousWrites(pair.first);
  pair.write();
  await pair.untilWritten(200);
  await pair.cut([pair.first]);
  await pair.checkCopies();
}

/** For a disk of 4 MiB. */
export async function hasResyncedFully({ host }: Member): Promise<boolean> {
  return (await host.run("dmesg")).includes("will sync 4096 KB");
}

interface SecondHost extends Pick<PairPlan, "sectorBytes"> {
  /** The VM has failed over from there. */
  readonly hasCrashed?: boolean;
}

/**
 * DRBD confirms writes before it flushes them. Without flushes, that moment lasts until the second host's power is cut.
 * Returns whether that copy has got a full resync.
 */
export async function cutBeforeFlush({
  sectorBytes = 512,
  hasCrashed = false,
}: SecondHost = {}): Promise<boolean> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [4], sectorBytes });
  const { cores, first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  if (hasCrashed) {
    await pair.start(second);
    await pair.cut([second]);
  }
  await pair.untilWhole();
  await pair.start(first);
  await cores.stop(second);
  await second.host.run(`drbdsetup disk-options ${MINOR} --disk-flushes=no`);
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(20);
  await pair.stopWriting();
  await pair.cut([second]);
  await pair.checkCopies();
  return await hasResyncedFully(second);
}

/** The second host, whose writes are not synchronous, is shut down under a guest that writes. Returns whether it then gets a full resync. */
export async function shutDownSecond(): Promise<boolean> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [4] });
  const { cores, first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(20);
  await cores.shutDown(second);
  await pair.cut([second]);
  await pair.checkCopies();
  return await hasResyncedFully(second);
}

/** Both hosts are shut down after the VM, and only one core returns at first. Its copy must serve the VM alone. */
export async function shutDownBoth(returning: "first" | "second"): Promise<void> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [4, 4] });
  const { cores, first } = pair;
  const write = async (member: Member) => {
    await pair.start(member);
    pair.write({ pauseMs: 10 });
    await pair.untilWritten(20);
    await pair.stopWriting();
  };
  await pair.launch();
  await pair.untilWhole();
  await write(first);
  first.use = "none";
  cores.tell();
  await cores.until("the VM had stopped", () => first.reports[0]?.isPrimary === false);
  for (const member of cores.members) {
    await cores.shutDown(member);
    await member.host.cutPower();
  }
  await Promise.all(cores.members.map(({ host }) => host.boot({ keepsSystemWrites: false })));
  cores.launch(pair[returning]);
  await write(pair[returning]);
  cores.launch(cores.other(pair[returning]));
  await pair.checkCopies();
}

/** The second copy is a block device with sectors of 4 KiB, so a failed write shows only in the next flush. */
export async function failFlushes(): Promise<void> {
  await using pair = await PowerCutPair.boot(SMALL_DISKS);
  const { cores, first, second } = pair;
  const [device, works, fails] = [
    "/dev/dm-0",
    "linear /dev/loop1 0",
    "flakey /dev/loop1 0 0 1 1 error_writes",
  ];
  const load = (target: string) =>
    second.host.run(
      `dmsetup reload disk --table '0 32768 ${target}'; dmsetup --noudevsync resume --nolockfs disk`,
    );
  await second.host.run(
    `umount /srv; modprobe dm-flakey; dmsetup --noudevsync create disk --table '0 32768 ${works}'`,
  );
  const copies = cores.record.copies.map((copy) =>
    copy.stage === "blank" ? { ...copy, paths: [device], hasOwnFiles: false } : copy,
  );
  cores.change({ copies });
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  // The core would otherwise begin its repair while the disk still fails.
  await cores.stop(second);
  await load(fails);
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(20);
  await pair.stopWriting();
  await second.host.run("until grep -q wo:d /proc/drbd; do sleep 0.1; done");
  await load(works);
  await second.host.run(`blockdev --flushbufs ${device}`);
  cores.launch(second);
  await pair.checkCopies();
}

/** The link fails, and so does the first attempt to resume the second volume. */
export async function interruptResume(): Promise<void> {
  await using pair = await PowerCutPair.boot({
    ...SMALL_DISKS,
    sizesMib: [4, 4],
  });
  const { cores, first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  const failsOnce = `#!/bin/sh
[ "$*" != "resume-io ${MINOR + 1}" ] || ! mkdir /run/failed 2>/dev/null || exit 1
exec /usr/sbin/drbdsetup "$@"`;
  await first.host.run("cat >/run/bin/drbdsetup; chmod +x /run/bin/drbdsetup", { input: failsOnce });
  await cores.stop(second);
  await second.host.run("ip link set vec0 down");
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(50);
  await pair.stopWriting();
  await first.host.run("until [ -d /run/failed ]; do sleep 0.1; done");
  await second.host.run("ip link set vec0 up");
  cores.launch(second);
  await pair.checkCopies();
}

/** The primary's disk fails and comes back without what its cache had, while the guest runs. */
export async function loseCacheOfPrimary(): Promise<void> {
  await using pair = await PowerCutPair.boot(SMALL_DISKS);
  const { cores, first } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  const stamp = first.reports[0]?.stamp;
  await first.host.run(
    `dd if=/dev/zero of=${RUN}/0.data bs=1M count=1 oflag=direct; drbdsetup detach ${MINOR}`,
  );
  await cores.until("the disk was attached again", () => ![stamp, null].includes(first.reports[0]?.stamp));
  await pair.checkCopies();
}

/** Only Quorate's own flush learns that the primary's disk has lost writes. The other core is down, so no repair begins. */
export async function failFlushBeforeStamp(): Promise<void> {
  await using pair = await PowerCutPair.boot(SMALL_DISKS);
  const { cores, first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  for (const member of cores.members) await cores.stop(member);
  const failsOnce = `#!/bin/sh
[ "$*" != ${RUN}/0.data ] || ! mkdir /run/failed 2>/dev/null || exit 1
exec /usr/bin/sync "$@"`;
  await first.host.run("cat >/run/bin/sync; chmod +x /run/bin/sync", { input: failsOnce });
  await first.host.run(`rm ${RUN}/stamp; dd if=/dev/zero of=${RUN}/0.data bs=1M count=1 oflag=direct`);
  cores.launch(first);
  await first.host.run("until [ -d /run/failed ]; do sleep 0.1; done");
  await pair.start(first);
  cores.launch(second);
  await pair.checkCopies();
}

/** A quarter of this disk is in the last word of DRBD's bitmap. */
export async function cutAfterWritesToTheEnd(): Promise<void> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [1] });
  await pair.launch();
  await pair.untilWhole();
  await pair.start(pair.first);
  // The first host loses these, because its cache gets no flush after the first write.
  await pair.first.host.run(`losetup --direct-io=off ${RUN}/0.data`);
  await endSynchronousWrites(pair.first);
  pair.write();
  await pair.untilWritten(100);
  await pair.cut([pair.first]);
  await pair.checkCopies();
}

/** The second host dies unnoticed between the two steps of a grow, and a write of the guest waits for it. */
export async function cutDuringGrow(): Promise<void> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [4] });
  await pair.launch();
  await pair.untilWhole();
  await pair.start(pair.first);
  const grown = pair.grow(1);
  pair.write({ pauseMs: 10 });
  await pair.cores.until("the second copy was extended", () => pair.second.grown !== undefined);
  await pair.cut([pair.second], { meanwhile: () => pair.untilWritten(20) });
  await grown;
  await pair.checkCopies();
  await pair.grow();
  await pair.checkCopies();
}

/** The added space needs a larger bitmap, and so a larger device for the metadata. */
export async function growMetadata(): Promise<void> {
  await using pair = await PowerCutPair.boot({ sizesMib: [1024], strideBytes: 1024 * MIB, isEmpty: true });
  await pair.launch();
  await pair.untilWhole();
  await pair.start(pair.first);
  await pair.grow(100 * 1024);
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(30);
  await pair.cut([pair.first]);
  await pair.checkCopies();
}

/** The second disk fails and loses its cache before it has a stamp, as between the resyncs of two volumes. */
export async function loseCacheWithoutStamp(): Promise<void> {
  await using pair = await PowerCutPair.boot(SMALL_DISKS);
  const { cores, first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await cores.stop(second);
  await second.host.run(
    `rm ${RUN}/stamp; dd if=/dev/zero of=${RUN}/0.data bs=1M count=1 oflag=direct; drbdsetup detach ${MINOR}`,
  );
  cores.launch(second);
  await pair.checkCopies();
}

/** While Quorate is down, an administrator connects the copy that is alone. If that works, its disk then fails. */
export async function connectByHand(): Promise<void> {
  await using pair = await PowerCutPair.boot(SMALL_DISKS);
  const { cores, first, second } = pair;
  const write = async () => {
    pair.write({ flushShare: 1, pauseMs: 10 });
    await pair.untilWritten(20);
    await pair.stopWriting();
  };
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await cores.stop(second);
  await second.host.run("ip link set vec0 down");
  await write();
  await cores.stop(first);
  await second.host.run("ip link set vec0 up");
  await first.host.run(`drbdadm --config-file ${RUN}/drbd.conf connect all || exit 0
until grep -q ds:UpToDate/UpToDate /proc/drbd; do sleep 0.1; done
drbdsetup detach ${MINOR}`);
  await write();
  await pair.cut([first]);
  await pair.start(first);
  cores.launch(second);
  await pair.checkCopies();
}

/** The guest's writes wait for this step, so it must need no space in the run directory. */
export async function goOnAloneWithFullRun(): Promise<void> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, sizesMib: [4] });
  const { cores, first, second } = pair;
  await first.host.run("mkdir /run/quorate-drbd; mount -t tmpfs -o size=256k run /run/quorate-drbd");
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await first.host.run("! cat /dev/zero >/run/quorate-drbd/filler");
  await cores.stop(second);
  await second.host.run("ip link set vec0 down");
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(20);
  await first.host.run("rm /run/quorate-drbd/filler");
  await second.host.run("ip link set vec0 up");
  cores.launch(second);
  await pair.checkCopies();
}

/** The guest discards half of its disk while the link is down. Returns the MiB that the second copy then takes. */
export async function discardWhileAlone(): Promise<number> {
  await using pair = await PowerCutPair.boot({ sizesMib: [16], strideBytes: 16 * MIB });
  const { first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await second.host.run("ip link set vec0 down");
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(5);
  await first.host.run(`blkdiscard --force --offset 4M --length 8M /dev/drbd${MINOR}`);
  await second.host.run("ip link set vec0 up");
  await pair.checkCopies();
  return Number.parseInt(await second.host.run(`du -L --block-size=1M ${RUN}/0.image`), 10);
}

/** A resync, a failover and a reconnect in each direction. Then each host changes its version while DRBD runs. */
export async function mixVersions(): Promise<void> {
  await using pair = await PowerCutPair.boot({ ...SMALL_DISKS, versions: ["1.1.0", "checkout"] });
  const { cores, first, second } = pair;
  const write = async () => {
    pair.write({ flushShare: 0.1 });
    await pair.untilWritten(30);
  };
  const failOver = async (from: Member) => {
    await write();
    await pair.cut([from], { meanwhile: write });
    await pair.checkCopies();
  };
  const reconnect = async ({ host }: Member) => {
    await host.run("ip link set vec0 down");
    await write();
    await host.run("ip link set vec0 up");
    await pair.checkCopies();
  };
  const install = async (member: Member, version: Version) => {
    await cores.install(member, version);
    await pair.untilWhole();
  };
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await failOver(first);
  await reconnect(first);
  await failOver(second);
  await reconnect(second);

  await install(first, "checkout");
  await install(second, "1.1.0");
  await pair.grow(4);
  // The old version removes a copy that the new one has attached, and attaches its successor.
  pair.orderRebuild();
  await pair.checkCopies();
  await failOver(first);
}
