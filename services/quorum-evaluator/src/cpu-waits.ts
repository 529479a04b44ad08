import type { ReportMessage } from "@quorate/contracts";
import type { HostProblem } from "@quorate/core-quorum";

/**
 * The shortest wait that counts, in tokens. A wait is detected by a late timer, and may have begun up to a quarter of a
 * token before the timer was due. A measured wait of half a token has therefore often cost the lease already, so
 * repeated shorter ones serve as the warning.
 */
const SHORT_TOKENS = 0.15;
const HISTORY_US = 60_000_000;
const TOO_OFTEN = [
  { tokens: SHORT_TOKENS, times: 8, withinUs: 10_000_000 },
  { tokens: 0.5, times: 3, withinUs: HISTORY_US },
];

/**
 * Many waits that are each too short to count can let the gate expire while the lease holds. Without this rule such a
 * master would never hand over.
 */
const LAPSES = { times: 3, withinUs: 10_000_000, lateBeforeUs: 2_000_000 };

/** Counts how often this process waited for a CPU long enough to endanger its leases. It does no I/O. */
export class CpuWaits {
  #waits: { atUs: number; forUs: number }[] = [];
  #shortAtUs = Number.NEGATIVE_INFINITY;
  #lapsesUs: number[] = [];
  #lateAtUs = Number.NEGATIVE_INFINITY;
  #wasOpen = false;

  /** Counts a gate that closes shortly after a renewal came too late. */
  noteReport({ gate, problems }: Pick<ReportMessage, "gate" | "problems">, nowUs: number): void {
    if (problems.some(({ code }) => code === "GATE_LATE")) this.#lateAtUs = nowUs;
    const hasLapsed = this.#wasOpen && gate !== "open" && nowUs - this.#lateAtUs < LAPSES.lateBeforeUs;
    this.#wasOpen = gate === "open";
    if (!hasLapsed) return;
    this.#lapsesUs = [...this.#lapsesUs.filter((atUs) => nowUs - atUs < LAPSES.withinUs), nowUs];
    if (this.#lapsesUs.length >= LAPSES.times) this.#shortAtUs = nowUs;
  }

  note(forUs: number, nowUs: number): void {
    this.#waits.push({ atUs: nowUs, forUs });
  }

  /** The `CPU_SHORT` problem, or null. It lasts for a minute after the last wait or lapse that exceeded a limit. */
  problem(nowUs: number, tokenUs: number): HostProblem | null {
    this.#waits = this.#waits.filter(({ atUs }) => nowUs - atUs < HISTORY_US);
    const longerThan = (tokens: number) => this.#waits.filter(({ forUs }) => forUs >= tokens * tokenUs);
    for (const { tokens, times, withinUs } of TOO_OFTEN) {
      const instants = longerThan(tokens).flatMap(({ atUs }) => (nowUs - atUs < withinUs ? atUs : []));
      if (instants.length >= times) this.#shortAtUs = Math.max(this.#shortAtUs, ...instants);
    }
    if (nowUs - this.#shortAtUs >= HISTORY_US) return null;
    return {
      code: "CPU_SHORT",
      message:
        "This host has too little CPU time: Quorate waits for it so often that its leases are in danger.",
      refusesWrites: false,
      facts: {
        times: longerThan(SHORT_TOKENS).length,
        remedy: "Find what takes it (top), or move VMs to other hosts.",
      },
    };
  }
}
