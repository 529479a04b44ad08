// Measures what encryption costs the writes to a replicated disk. On and off take turns, so that a slow minute of the
// computer affects both. User-Mode Linux cannot use the processor's AES instructions.
// Usage, as root after `npm run setup -- --emulated`: node packages/lab/bench/replicated-encryption.ts [ROUNDS]
import { aligned } from "../src/bench/align-columns.ts";
import { median } from "../src/bench/statistics.ts";
import { ID, MIB, PowerCutPair } from "../test/storage/power-cuts/pair.ts";
import { setEncryption, untilClear, untilRequired } from "../test/storage/power-cuts/wire.ts";

const LOADS = [
  { name: "4 KiB, depth 1", options: "-s 4k -S 68k -d 1", count: 500 },
  { name: "1 MiB, depth 8", options: "-s 1M -d 8", count: 64 },
].map((load) => ({ ...load, off: [] as number[], on: [] as number[] }));

await using pair = await PowerCutPair.boot({ sizesMib: [64], strideBytes: MIB, isEmpty: true });
await pair.launch();
await pair.untilWhole();
await pair.start(pair.first);

async function writesPerS({ options, count }: (typeof LOADS)[number]): Promise<number> {
  const bench = `qemu-img bench -w -f raw -t none -i native --pattern=1 ${options} -c ${count} /dev/quorate/${ID}-0`;
  return count / Number(/completed in ([\d.]+) seconds/.exec(await pair.first.host.run(bench))?.[1]);
}

// This allocates the files.
for (const load of LOADS) await writesPerS(load);
for (let round = 0; round < Number(process.argv[2] ?? 5); round += 1)
  for (const isOn of [true, false]) {
    setEncryption(pair, { isOn });
    await (isOn ? untilRequired(pair) : untilClear(pair));
    for (const load of LOADS) load[isOn ? "on" : "off"].push(await writesPerS(load));
  }
const rows = LOADS.map(({ name, off, on }) => {
  const ratios = on.map((rate, round) => rate / (off[round] ?? rate));
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return [name, median(off).toFixed(0), median(on).toFixed(0), `${median(ratios).toFixed(2)} (${range})`];
});
process.stdout.write(`${aligned([["writes/s", "in clear", "encrypted", "ratio"], ...rows], [0])}\n`);
