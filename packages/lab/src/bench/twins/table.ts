/** The table of the benchmark with twins, and its verdicts. */
import { aligned } from "../align-columns.ts";
import type { Sample } from "../results.ts";
import { splitSamples } from "../stalled-samples.ts";
import { sum, summarize } from "../statistics.ts";
import { NOT_MEASURED } from "../table.ts";
import { DEFAULT_TOKEN_MS } from "./hosts.ts";

export type Judged = {
  name: string;
  /** By how much the managed guest's longest wait may exceed its twin's, in every sample. */
  allowedMs: number | null;
  /** The host dies with the twin. The figures are then held against the baseline's. */
  isDeath: boolean;
};
type SamplesOf = (name: string) => readonly Sample[];

/** The targets do not grow with the token, so samples are set aside as at the default token, whichever the cluster has. */
export const STALL_TOKEN_MS = DEFAULT_TOKEN_MS;

const HEADER = [
  ...["event/host", "n", "aside", "managed ms", "twin ms", "difference", "target", ""],
  ...["reconnects", "restarts", "lost rows"],
];
/** Values that have a row of their own below their event. */
const DETAILS = {
  restart_ms: "until QEMU runs again",
  vip_gap_ms: "the address's gap",
  unnoticed_ms: "without heartbeats",
};

export function isMissed({ allowedMs, isDeath }: Omit<Judged, "name">, { values }: Sample): boolean {
  const has = (name: string) => (values[name] ?? 0) > 0;
  if (has("lost_writes") || has("unconverged")) return true;
  if (!isDeath && has("restarts")) return true;
  return allowedMs !== null && (values["extra_ms"] ?? 0) > allowedMs;
}

export function twinsTable(series: readonly Judged[], samplesOf: SamplesOf, baselineOf: SamplesOf): string {
  const rows = series.flatMap((one) => rowsOf(one, samplesOf(one.name), baselineOf(one.name)));
  return `${aligned([HEADER, ...rows], [0])}Times are the median, and in brackets the worst, of each run's longest wait.\n`;
}

function rowsOf(
  series: Judged,
  samples: readonly Sample[],
  baseline: readonly Sample[],
): (string | number)[][] {
  const { counted, aside, isMeasured } = splitSamples(samples, STALL_TOKEN_MS);
  const spread = (name: string) => {
    const summary = summaryOf(counted, name);
    return summary === null ? "-" : `${summary.median} (${summary.max})`;
  };
  const judge = (target: string, isOver: boolean) => {
    if (isOver || counted.some((sample) => isMissed(series, sample))) return [target, "MISSED"];
    if (samples.length === 0) return [target, "not run"];
    return [target, target === "" ? "" : isMeasured ? "kept" : NOT_MEASURED];
  };
  // A boot's length varies, so the median may reach the baseline's worst run.
  const againstBaseline = (name: string) => {
    const limit = summaryOf(splitSamples(baseline, STALL_TOKEN_MS).counted, name)?.max;
    if (!series.isDeath || limit === undefined) return judge("", false);
    return judge(`median <= ${limit}`, (summaryOf(counted, name)?.median ?? 0) > limit);
  };
  const verdict =
    series.allowedMs === null ? againstBaseline("managed_ms") : judge(`<= ${series.allowedMs}`, false);
  const totals = ["reconnects", "restarts", "lost_writes"].map((name) => sum(valuesOf(samples, name)));
  const details = Object.entries(DETAILS).filter(([name]) => valuesOf(counted, name).length > 0);
  return [
    [
      series.name,
      counted.length,
      aside.length,
      ...["managed_ms", "twin_ms", "extra_ms"].map(spread),
      ...verdict,
      ...totals,
    ],
    ...details.map(([name, title]) => [`  ${title}`, "", "", spread(name), "", "", ...againstBaseline(name)]),
  ];
}

function valuesOf(samples: readonly Sample[], name: string): number[] {
  return samples.flatMap(({ values }) => values[name] ?? []);
}

function summaryOf(samples: readonly Sample[], name: string) {
  return summarize(valuesOf(samples, name));
}
