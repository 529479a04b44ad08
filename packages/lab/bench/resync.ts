// Measures a resync against `resync_bandwidth`, with an idle guest and with one that writes as fast as it can.
// Usage, as root after `npm run setup -- --emulated`: node packages/lab/bench/resync.ts [MIB_PER_S] [ROUNDS]
import { MIB, PowerCutPair } from "../test/storage/power-cuts/pair.ts";

/** How long a resync takes at the full bandwidth. */
const SECONDS = 20;

const [limit = "20", rounds = "3"] = process.argv.slice(2);
const sizeMib = SECONDS * Number(limit);

await using pair = await PowerCutPair.boot({
  sizesMib: [sizeMib],
  strideBytes: MIB,
  isEmpty: true,
});
const { cores, first, second } = pair;
// Without this reserve, the network device of User-Mode Linux often hangs once a resync has filled the page cache.
for (const { host } of cores.members) await host.run("echo 65536 >/proc/sys/vm/min_free_kbytes");
cores.resyncMibPerS = Number(limit);
await pair.launch();
await pair.untilWhole();
await pair.start(first);

/** The duration of the last resync, by the kernel's log. */
async function resyncSeconds(): Promise<number> {
  const lines = (await second.host.run("dmesg")).split("\n");
  const timeOf = (text: string) =>
    Number.parseFloat(lines.findLast((line) => line.includes(text))?.slice(1) ?? "");
  return timeOf("Resync done") - timeOf("Began resync as SyncTarget");
}

async function measure(guest: string): Promise<void> {
  const isResyncing = () => second.reports[0]?.state === "resyncing";
  pair.orderRebuild();
  await cores.until("the resync began", isResyncing);
  const [beganMs, writes] = [performance.now(), pair.writes];
  await cores.until("half was resynced", () => !isResyncing() || (second.reports[0]?.percent ?? 0) >= 50);
  const [halfMs, shownMs = Number.NaN] = [performance.now(), second.reports[0]?.remainingMs];
  await cores.until("the resync ended", () => !isResyncing());
  const left = [shownMs, performance.now() - halfMs].map((ms) => (ms / 1000).toFixed(1));
  const writesPerS = Math.round(((pair.writes - writes) * 1000) / (performance.now() - beganMs));
  await pair.checkCopies();
  const mibPerS = (sizeMib / (await resyncSeconds())).toFixed(1);
  process.stdout.write(
    `${guest} guest: ${mibPerS} of ${limit} MiB/s, ${writesPerS} writes/s; halfway, ${left[0]} s were shown and ${left[1]} s left\n`,
  );
}

for (let round = 0; round < Number(rounds); round++) {
  await measure("idle");
  pair.write();
  await measure("busy");
}
