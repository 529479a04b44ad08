/** Pure functions that turn observations into sample values, and values into missed targets. */
import { gapsOf } from "../bench/gaps.ts";
import type { Converged } from "../cluster/converged.ts";
import type { HolderRun, TallyReport } from "../watch/tally.ts";
import type { ChaosSample, AllowedReaction, Fault, Target } from "./fault.ts";

/** Counts how often the cluster address changed hosts. With several addresses it returns the highest count. */
export function failoversOf(holders: readonly HolderRun[]): number {
  const last = new Map<string, number>();
  const counts = new Map<string, number>();
  for (const { host, vip } of holders) {
    const before = last.get(vip);
    if (before !== undefined && before !== host) counts.set(vip, (counts.get(vip) ?? 0) + 1);
    last.set(vip, host);
  }
  return Math.max(0, ...counts.values());
}

/**
 * Counts the changes of master, term or view that the fault does not allow. A failed election raises the term without a
 * failover, so terms are not counted where a failover is allowed.
 */
export function spuriousOf(
  allows: AllowedReaction,
  failovers: number,
  before: Converged,
  after: Converged | null,
): number {
  const terms = after === null ? 0 : after.term - before.term;
  const views = after === null || after.view === before.view ? 0 : 1;
  switch (allows) {
    case "nothing":
      return Math.max(failovers, terms, views);
    case "view":
      return Math.max(failovers, terms);
    case "failover":
      return Math.max(0, failovers - 1);
    case "anything":
      return 0;
    default:
      return allows satisfies never;
  }
}

/**
 * Counts how often the victim answered after another host had taken over, as a thawed former master might. Returns zero
 * if the victim is legitimately master again at the end.
 */
export function staleAnswersOf(
  holders: readonly HolderRun[],
  victim: number,
  after: Converged | null,
): number {
  if (after?.master === victim) return 0;
  const taken = holders.find(({ host }) => host !== victim);
  const first = holders.findIndex(({ host }) => host === victim);
  if (taken === undefined || first === -1) return 0;
  return holders.filter(({ host, fromMs }) => host === victim && fromMs > taken.fromMs).length;
}

export type SampleObservations = {
  report: TallyReport;
  victim: number;
  before: Converged;
  after: Converged | null;
  /** Wall-clock times in ms. `convergedMs` is null if the cluster did not converge. */
  endedMs: number;
  convergedMs: number | null;
};

export function valuesOf(allows: AllowedReaction, observed: SampleObservations): Record<string, number> {
  const { report, before, after } = observed;
  const { icmp } = report.silence;
  const failovers = failoversOf(report.holders);
  // If the fault ended during the longest silence, the address is back when that silence ends.
  const backMs =
    icmp.fromMs < observed.endedMs && icmp.toMs > observed.endedMs ? icmp.toMs - observed.endedMs : 0;
  return {
    ...gapsOf(report),
    lost_ms: icmp.totalMs,
    failovers,
    terms: after === null ? 0 : after.term - before.term,
    spurious: spuriousOf(allows, failovers, before, after),
    stale_answers: staleAnswersOf(report.holders, observed.victim, after),
    back_ms: backMs,
    ...(observed.convergedMs === null ? {} : { recovery_ms: observed.convergedMs - observed.endedMs }),
    unconverged: after === null ? 1 : 0,
  };
}

/** These values are measured only if the nodes' recordings are replayed. */
const OF_REPLAY = ["replay_differences", "replay_failures", "crashes"];
const GUEST_SAFETY = ["double_starts", "lost_writes", "guests_not_back"];
/** These values are measured only in a lab with guests. */
const OF_GUESTS = [...GUEST_SAFETY, "guest_silence_ms", "guest_restarts"];

/** The targets that apply to every fault. */
const ALWAYS: readonly Target[] = ["dual_ms", "spurious", "unconverged", ...OF_REPLAY, ...GUEST_SAFETY].map(
  (value) => ({ value, limit: 0 }),
);

function isExpectedIn({ replay, hasGuests }: ChaosSample, value: string): boolean {
  if (OF_REPLAY.includes(value)) return replay !== null;
  return hasGuests || !OF_GUESTS.includes(value);
}

/** Describes each target that the sample missed. A value that should have been measured and was not is a miss. */
export function missedBy(fault: Fault, sample: ChaosSample): string[] {
  return [...ALWAYS, ...fault.targets].flatMap(({ value, limit }) => {
    const measured = sample.values[value] ?? Number.NaN;
    if (Number.isNaN(measured)) return isExpectedIn(sample, value) ? `${value} not measured` : [];
    return measured > limit ? `${value} ${Math.round(measured)} > ${limit}` : [];
  });
}
