// Measures writes to a replicated disk against plain DRBD 8.4, on disks whose flushes take time. The two take turns, so
// that a slow minute of the computer affects both. It exits with 1 if a target is missed.
// Usage, as root after `npm run setup -- --emulated`: node packages/lab/bench/replicated-writes.ts [FLUSH_MS] [ROUNDS]
import { aligned } from "../src/bench/align-columns.ts";
import { median } from "../src/bench/statistics.ts";
import { DATA_GIB, type UserModeHost } from "../src/user-mode/user-mode-host.ts";
import { ID, MIB, PowerCutPair } from "../test/storage/power-cuts/pair.ts";

const SIZE_MIB = 64;
const PLAIN = "/dev/drbd0";
const REPLICATED = `/dev/quorate/${ID}-0`;
/** The device whose flushes are counted. */
const DISK = "loop2";

interface Load {
  readonly name: string;
  /** For `qemu-img bench`. Small writes leave gaps, so that they are not merged. */
  readonly options: string;
  readonly count: number;
  /** The least share of plain DRBD's rate. */
  readonly target?: number;
  /** The volume of plain DRBD is thick, and has no holes. */
  readonly discardsFirst?: true;
}

const SMALL = "-s 4k -S 68k";
/** The last one leaves holes. */
const LOADS: readonly Load[] = [
  { name: "4 KiB, depth 1", options: `${SMALL} -d 1`, count: 60, target: 0.85 },
  { name: "  with flushes", options: `${SMALL} -d 1 --flush-interval=1`, count: 60, target: 0.85 },
  { name: "4 KiB, depth 16", options: `${SMALL} -d 16`, count: 480, target: 0.5 },
  { name: "  with flushes", options: `${SMALL} -d 16 --flush-interval=16`, count: 480, target: 0.5 },
  { name: "1 MiB, depth 1", options: "-s 1M -d 1", count: 32, target: 0.5 },
  { name: "4 KiB into holes", options: `${SMALL} -d 1`, count: 20, discardsFirst: true },
];

interface Sample {
  readonly perS: number;
  /** For each write, on the first host and on the second. */
  readonly flushes: readonly number[];
}

const [flushMs = "20", rounds = "3"] = process.argv.slice(2);

/**
 * Puts the file system and a volume for plain DRBD on one slow disk. Its loop device has no FUA, and serves one flush at
 * a time for all who wait, as the block layer does for a real disk. The computer's own disk gets no flushes.
 */
function slowDownDisk(host: UserModeHost): Promise<string> {
  const sectors = DATA_GIB * 2048 * 1024;
  return host.run(`umount /srv; modprobe dm-delay
echo 'write through' >/sys/block/ubdc/queue/write_cache
create() { dmsetup --noudevsync create "$1" --table "$2"; }
create slow "0 $(blockdev --getsz /dev/loop1) delay /dev/loop1 0 0 /dev/loop1 0 0 /dev/loop1 0 ${flushMs}"
losetup --direct-io=on /dev/${DISK} /dev/dm-0
create files '0 ${sectors} linear /dev/${DISK} 0'
create volume '0 ${(SIZE_MIB + 1) * 2048} linear /dev/${DISK} ${sectors}'
mount /dev/dm-1 /srv`);
}

/** It has protocol C, internal metadata and otherwise DRBD's defaults. */
async function startPlainDrbd({ first, second }: PowerCutPair): Promise<void> {
  const hosts = [first.host, second.host];
  const on = hosts.map(({ name, address }) => `on ${name} { address ${address}:7789; }`).join(" ");
  const file = `global { usage-count no; } resource plain { device minor 0; disk /dev/dm-2; meta-disk internal; ${on} }`;
  const adm = "drbdadm --config-file /run/plain.conf";
  const script = `echo '${file}' >/run/plain.conf; ${adm} create-md --force plain; ${adm} up plain; ${adm} wait-connect plain`;
  await Promise.all(hosts.map((host) => host.run(script)));
  await first.host.run(`${adm} new-current-uuid --clear-bitmap plain/0; ${adm} primary plain`);
}

function countFlushes({ cores }: PowerCutPair): Promise<number[]> {
  const read = (host: UserModeHost) => host.run(`set -- $(cat /sys/block/${DISK}/stat); echo "\${16}"`);
  return Promise.all(cores.members.map(async ({ host }) => Number(await read(host))));
}

async function measure(pair: PowerCutPair, device: string, load: Load): Promise<Sample> {
  const { host } = pair.first;
  if (load.discardsFirst && device === REPLICATED) await host.run(`blkdiscard --force ${device}`);
  const before = await countFlushes(pair);
  const printed = await host.run(
    `qemu-img bench -w -f raw -t none -i native --pattern=1 ${load.options} -c ${load.count} ${device}`,
  );
  const flushes = (await countFlushes(pair)).map((now, index) => (now - (before[index] ?? 0)) / load.count);
  return { perS: load.count / Number(/completed in ([\d.]+) seconds/.exec(printed)?.[1]), flushes };
}

function cells(samples: readonly Sample[]): string[] {
  const flushesOn = (index: number) => median(samples.map(({ flushes }) => flushes[index] ?? 0)).toFixed(2);
  return [median(samples.map(({ perS }) => perS)).toFixed(0), `${flushesOn(0)}/${flushesOn(1)}`];
}

async function compare(pair: PowerCutPair, load: Load): Promise<string[]> {
  const [plain, replicated, ratios]: [Sample[], Sample[], number[]] = [[], [], []];
  while (ratios.length < Number(rounds)) {
    const [theirs, ours] = [await measure(pair, PLAIN, load), await measure(pair, REPLICATED, load)];
    plain.push(theirs);
    replicated.push(ours);
    ratios.push(ours.perS / theirs.perS);
  }
  const isMet = median(ratios) >= (load.target ?? 0);
  if (!isMet) process.exitCode = 1;
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  const target = load.target === undefined ? "" : `${load.target}: ${isMet ? "met" : "MISSED"}`;
  return [
    load.name,
    ...cells(plain),
    ...cells(replicated),
    `${median(ratios).toFixed(2)} (${range})`,
    target,
  ];
}

for (const fileSystem of ["ext4", "xfs"] as const) {
  await using pair = await PowerCutPair.boot({
    ...{ sizesMib: [SIZE_MIB], strideBytes: MIB, isEmpty: true, sectorBytes: 512 },
    fileSystem,
  });
  await Promise.all(pair.cores.members.map(({ host }) => slowDownDisk(host)));
  await pair.launch();
  await pair.untilWhole();
  await pair.start(pair.first);
  await startPlainDrbd(pair);
  // This allocates the files, and brings every extent into the activity logs.
  for (const device of [PLAIN, REPLICATED])
    await measure(pair, device, { name: "fill", options: "-s 1M -d 8", count: SIZE_MIB });
  const rows = [
    [fileSystem, "plain: writes/s", "flushes", "Quorate: writes/s", "flushes", "ratio", "target"],
  ];
  for (const load of LOADS) rows.push(await compare(pair, load));
  process.stdout.write(`${aligned(rows, [0, 6])}\n`);
}
process.stdout.write("Flushes are for each write, on the first host and on the second.\n");
