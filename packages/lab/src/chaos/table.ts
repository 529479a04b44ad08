/** Formats the table of `npm run chaos`, with one row per fault. */
import { aligned } from "../bench/align-columns.ts";
import { sum, summarize } from "../bench/statistics.ts";
import { splitSamples } from "../bench/stalled-samples.ts";
import { CHAOS_TOKEN_MS, type ChaosSample, type Fault, isLate } from "./fault.ts";
import { missedBy } from "./evaluate.ts";

type FaultRow = ReturnType<typeof rowOf>;

/** Collects the value with this name from every sample that has it. */
function named(samples: readonly ChaosSample[], name: string): number[] {
  return samples.flatMap(({ values }) => values[name] ?? []);
}

function medianAndMax(samples: readonly ChaosSample[], name: string): [number, number] | null {
  const summary = summarize(named(samples, name));
  return summary === null ? null : [Math.round(summary.median), Math.round(summary.max)];
}

function medianLoad(samples: readonly ChaosSample[]): number {
  return summarize(samples.map(({ load }) => load))?.median ?? 0;
}

export function rowOf(fault: Fault, taken: readonly ChaosSample[]) {
  const { counted: samples, aside, isMeasured } = splitSamples(taken, CHAOS_TOKEN_MS);
  const max = (name: string) => Math.round(Math.max(0, ...named(samples, name)));
  const gap = medianAndMax(samples, "vip_gap_ms") ?? [0, 0];
  const recovery = medianAndMax(samples, "recovery_ms") ?? [null, null];
  const asked = samples.flatMap(({ cause }) => cause ?? []);
  const replays = samples.flatMap(({ replay }) => replay ?? []);
  return {
    fault: fault.name,
    title: fault.title,
    /** The number of counted samples. */
    n: samples.length,
    /** The number of further samples set aside because the computer stalled, and how many of those missed a target. */
    set_aside: aside.length,
    set_aside_missed: aside.filter((sample) => missedBy(fault, sample).length > 0).length,
    /** False if more than half of the samples were set aside. The row then cannot count as met. */
    measured: isMeasured,
    vip_gap_p50_ms: gap[0],
    vip_gap_max_ms: gap[1],
    vip_lost_max_ms: max("lost_ms"),
    two_answers_ms: sum(named(samples, "dual_ms")),
    failovers_max: max("failovers"),
    spurious: sum(named(samples, "spurious")),
    back_max_ms: max("back_ms"),
    recovery_p50_ms: recovery[0],
    recovery_max_ms: recovery[1],
    /** The number of samples in which the observer was more than 10 ms late, and its worst lateness. */
    late: samples.filter(isLate).length,
    late_max_ms: max("lateness_ms"),
    load_p50: medianLoad(samples),
    /** The number of samples in which `quorate why` named the right cause, and in which it was run. */
    causes_right: asked.filter(({ isRight }) => isRight).length,
    causes_asked: asked.length,
    /** The number of node recordings that replayed to the same decisions, and the number expected. */
    replays_equal: sum(replays.map(({ equal }) => equal)),
    replays: sum(replays.map(({ nodes }) => nodes)),
    /**
     * The missed targets, with the number of samples that missed one and in how many of those the observer was late.
     */
    missed: missedOf(fault, samples),
  };
}

function missedOf(fault: Fault, samples: readonly ChaosSample[]): string[] {
  const bad = samples.filter((sample) => missedBy(fault, sample).length > 0);
  if (bad.length === 0) return [];
  const late = bad.filter(isLate).length;
  const worst = [...new Set(bad.flatMap((sample) => missedBy(fault, sample)))].sort();
  const note = late === 0 ? "" : `, the observer late in ${late} of them`;
  return [`${bad.length} of ${samples.length}${note}: ${worst.join("; ")}`];
}

const COLUMNS: readonly [head: string, cell: (row: FaultRow) => string | number][] = [
  ["gap p50", (row) => row.vip_gap_p50_ms],
  ["max ms", (row) => row.vip_gap_max_ms],
  ["lost ms", (row) => row.vip_lost_max_ms],
  ["two ms", (row) => row.two_answers_ms],
  ["failovers", (row) => row.failovers_max],
  ["spurious", (row) => row.spurious],
  ["back ms", (row) => row.back_max_ms],
  ["recovery p50", (row) => row.recovery_p50_ms ?? "-"],
  ["max ms", (row) => row.recovery_max_ms ?? "-"],
  ["late", (row) => `${row.late}/${row.n}`],
  ["max ms", (row) => row.late_max_ms],
  ["load", (row) => row.load_p50.toFixed(1)],
  ["why", (row) => (row.causes_asked === 0 ? "-" : `${row.causes_right}/${row.causes_asked}`)],
  ["replayed", (row) => (row.replays === 0 ? "-" : `${row.replays_equal}/${row.replays}`)],
];

export function chaosTable(rows: readonly FaultRow[]): string {
  const header = ["fault", "n", "aside", ...COLUMNS.map(([head]) => head), "reach"];
  const cells = rows.map((row) => {
    const isRun = row.n + row.set_aside > 0;
    const figures = COLUMNS.map(([, cell]) => (isRun ? cell(row) : "-"));
    return [row.fault, row.n, asideText(row), ...figures, isRun ? verdictOf(row) : "not run"];
  });
  return aligned([header, ...cells], [0, header.length - 1]);
}

const GUEST_HEADER = [
  ...["fault", "n", "double starts", "lost writes", "restarts"],
  ...["silence p50", "max ms", "back p50", "max ms", "load"],
];

/** Formats the effect of each fault on the guests, over all samples including those set aside. */
export function guestTable(
  faults: readonly Fault[],
  samplesOf: (fault: Fault) => readonly ChaosSample[],
): string {
  const cells = faults.map((fault) => {
    const samples = samplesOf(fault);
    const counts = ["double_starts", "lost_writes", "guest_restarts"].map((name) =>
      sum(named(samples, name)),
    );
    const times = ["guest_silence_ms", "guests_back_ms"].map(
      (name) => medianAndMax(samples, name) ?? ["-", "-"],
    );
    return [fault.name, samples.length, ...counts, ...times.flat(), medianLoad(samples).toFixed(1)];
  });
  return aligned([GUEST_HEADER, ...cells], [0, GUEST_HEADER.length - 1]);
}

/** Also shows how many set-aside samples missed a target, so that setting aside hides nothing. */
function asideText({ set_aside: count, set_aside_missed: missed }: FaultRow): string {
  return missed === 0 ? String(count) : `${count} (${missed} missed)`;
}

function verdictOf(row: FaultRow): string {
  if (row.missed.length > 0) return `MISSED ${row.missed.join("; ")}`;
  return row.measured ? "met" : "NOT MEASURED";
}

/** True if no target was missed and enough samples were counted. */
export function isMet(row: FaultRow): boolean {
  return row.measured && row.missed.length === 0;
}
