/** Synchronous copies, whose mapping drops flushes (ADR 64). */
import type { Member } from "./cores.ts";
import { MIB, MINOR, type PairPlan, PowerCutPair, RUN } from "./pair.ts";
import { hasResyncedFully } from "./scenarios.ts";

const DEVICE = `/dev/drbd${MINOR}`;
const PRERM = "/root/quorate/deploy/package/maintainer-scripts/prerm";
/** The package runs this function before its removal, and that of 1.1.0 also before an upgrade. */
const KEEP_FLUSHES = `eval "$(sed -n '/^keep_flushes()/,/^}/p' ${PRERM})"; keep_flushes`;
const WRITES = 50;

function checksum({ host }: Member, path: string): Promise<string> {
  return host.run(`dd if=${path} bs=1M iflag=direct status=none | cksum`);
}

async function usedMib({ host }: Member): Promise<number> {
  return Number(await host.run(`stat -L -c %b ${RUN}/0.image`)) / 2048;
}

/**
 * Each kind of request is the guest's last before a power cut, because a later write could make it stable. Returns the
 * cases in which a copy lost it, and what the discard has freed on each host.
 */
export async function cutAfterZeroes(fileSystem: NonNullable<PairPlan["fileSystem"]>) {
  await using pair = await PowerCutPair.boot({
    ...{ sizesMib: [8], strideBytes: 8 * MIB },
    ...{ sectorBytes: 512, fileSystem },
  });
  const { cores, first, second } = pair;
  const lostOn: string[] = [];
  const cutAfter = async (request: string, victims: readonly Member[]) => {
    await first.host.run(`${request}; sync ${DEVICE}`);
    // Reading changes nothing on the disk, and lets the second host confirm the request as stable.
    const expected = await checksum(first, DEVICE);
    await pair.cut(victims);
    await pair.untilWhole();
    for (const member of cores.members)
      if ((await checksum(member, `${RUN}/0.data`)) !== expected)
        lostOn.push(`${member.host.name}: ${request}`);
  };
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  // The end is left alone, because a write there would lead to a full resync (ADR 64).
  await first.host.run(`dd if=/dev/urandom of=${DEVICE} bs=1M seek=1 count=6 iflag=fullblock oflag=direct`);
  const before = await Promise.all(cores.members.map(usedMib));
  await cutAfter(`blkdiscard --force --offset 3M --length 4M ${DEVICE}`, [second]);
  const after = await Promise.all(cores.members.map(usedMib));
  await cutAfter(`blkdiscard --force --zeroout --offset 1M --length 64K ${DEVICE}`, [second]);
  await cutAfter(`blkdiscard --force --offset 1200K --length 512 ${DEVICE}`, [second]);
  await cutAfter(`blkdiscard --force --zeroout --offset 2049K --length 64K ${DEVICE}`, cores.members);
  return { lostOn, freedMib: before.map((mib, index) => Math.round(mib - (after[index] ?? 0))) };
}

/** The VM runs throughout, while its second host is upgraded from 1.1.0, rebooted, and taken back. */
export async function upgradeAndGoBack() {
  await using pair = await PowerCutPair.boot({
    ...{ sizesMib: [4], strideBytes: 64 * 1024, sectorBytes: 512 },
    versions: ["1.1.0", "1.1.0"],
  });
  const { cores, first, second } = pair;
  const flushesOnce: Record<string, boolean> = {};
  const flushes = async () =>
    Number(await second.host.run('set -- $(cat /sys/block/loop1/stat); echo "${16}"'));
  const count = async (stage: string) => {
    await pair.untilWhole();
    const [flushesBefore, writesBefore] = [await flushes(), pair.writes];
    // The pause is longer than a tick of the clock, so that each write changes the file's times.
    pair.write({ flushShare: 1, pauseMs: 20 });
    await pair.untilWritten(WRITES);
    await pair.stopWriting();
    flushesOnce[stage] = Math.round(((await flushes()) - flushesBefore) / (pair.writes - writesBefore)) === 1;
  };
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  await count("released");

  await cores.install(second, "checkout");
  await pair.untilWhole();
  await cores.shutDown(second);
  await pair.cut([second]);
  await count("rebooted");
  const wasCopiedAgain = await hasResyncedFully(second);
  await pair.grow(1);
  await count("grown");

  await second.host.run(KEEP_FLUSHES);
  await pair.grow(1);
  await count("packageReplaced");
  await cores.install(second, "checkout");
  await count("restarted");

  await cores.install(second, "1.1.0");
  await count("wentBack");
  await pair.checkCopies();
  return { flushesOnce, hasResyncedFully: wasCopiedAgain };
}
