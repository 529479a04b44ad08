/** The series of the benchmark with twins: each event on the master's host and on another. */
import type { Sample } from "../results.ts";
import { SIDES, type Side, type TwinBed } from "./bed.ts";
import { EVENTS, HOST_DIES, loseHeartbeats, type TwinEvent, UNNOTICED_MS } from "./events.ts";
import { longestUnnoticed } from "./longest-unnoticed.ts";
import { takeSample } from "./sample.ts";
import { isMissed, type Judged } from "./table.ts";

export type TwinSeries = Judged & {
  /** `earlier` are the samples that this series has already. */
  take: (bed: TwinBed, earlier: readonly Sample[]) => Promise<Sample>;
};

const FIRST_GUESS_MS = 5000;

function seriesOf(event: TwinEvent, side: Side): TwinSeries {
  return {
    name: `${event.name}/${side}`,
    allowedMs: event.allowedMs,
    isDeath: event === HOST_DIES,
    take: (bed, earlier) => takeSample(bed, side, () => event.happen(bed, earlier.length)),
  };
}

function searchOf(side: Side): TwinSeries {
  const take: TwinSeries["take"] = async (bed, earlier) => {
    const tries: Sample[] = [];
    const foundMs = await longestUnnoticed(
      earlier.at(-1)?.values["unnoticed_ms"] ?? FIRST_GUESS_MS,
      async (ms) => {
        const sample = await takeSample(bed, side, () => loseHeartbeats(bed, [bed.home], ms));
        process.stderr.write(`  ${ms} ms without heartbeats: ${sample.values["extra_ms"]} ms more\n`);
        tries.push(sample);
        return (
          isMissed({ allowedMs: UNNOTICED_MS, isDeath: false }, sample) || sample.values["reconnects"] !== 0
        );
      },
    );
    const worst = (name: string) =>
      [name, Math.max(...tries.map(({ values }) => values[name] ?? 0))] as const;
    const values = Object.fromEntries(["lost_writes", "unconverged", "stalled_ms"].map(worst));
    return { label: "", load: 0, ...tries.at(-1), values: { unnoticed_ms: foundMs, ...values } };
  };
  return { name: `longest-unnoticed/${side}`, allowedMs: null, isDeath: false, take };
}

export const TWIN_SERIES: readonly TwinSeries[] = [
  ...EVENTS.flatMap((event) => SIDES.map((side) => seriesOf(event, side))),
  ...SIDES.map(searchOf),
  ...SIDES.map((side) => seriesOf(HOST_DIES, side)),
];
