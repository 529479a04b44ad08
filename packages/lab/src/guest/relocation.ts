/** Times the relocation of a dead host's guests: when each was ordered to start, ran, and first answered. */
import { waitUntil } from "../processes.ts";
import type { Decision } from "../watch/decision-log.ts";
import { isRunningEvent, type LibvirtEvent } from "../watch/libvirt-watch.ts";
import type { GuestAnswer } from "../watch/guest-tally.ts";

type Milestones = { orderedMs: number | null; runningMs: number | null; answerMs: number | null };

export class Relocation {
  readonly #oldHost: number;
  readonly #milestones: ReadonlyMap<string, Milestones>;
  readonly #oldRuns: ReadonlyMap<string, string>;
  readonly #onAnswer: (answer: GuestAnswer) => void;
  #diedAtMs = 0;

  /**
   * `runs` maps each guest to its run on the old host, so an answer from any other run comes from the new instance.
   * `onAnswer` receives the first such answer.
   */
  constructor(
    oldHost: number,
    runs: ReadonlyMap<string, string>,
    onAnswer: (answer: GuestAnswer) => void = () => {},
  ) {
    this.#onAnswer = onAnswer;
    this.#oldHost = oldHost;
    this.#oldRuns = runs;
    const none = { orderedMs: null, runningMs: null, answerMs: null };
    this.#milestones = new Map([...runs.keys()].map((guest) => [guest, { ...none }]));
  }

  begin(diedAtMs: number): void {
    this.#diedAtMs = diedAtMs;
  }

  decided({ code, facts, atMs }: Decision): void {
    const { vm, node } = facts;
    const milestones = typeof vm === "string" ? this.#milestones.get(vm) : undefined;
    if (code !== "VM_PLACED" || node === this.#oldHost || milestones === undefined) return;
    milestones.orderedMs ??= atMs;
  }

  happened(event: LibvirtEvent): void {
    const milestones = this.#milestones.get(event.guest);
    if (event.host === this.#oldHost || milestones === undefined || !isRunningEvent(event)) return;
    milestones.runningMs ??= event.atMs;
  }

  /** Records the answer if it is the first from a guest's new run. */
  answered(answer: GuestAnswer): void {
    const { guest, run, atMs } = answer;
    const milestones = this.#milestones.get(guest);
    if (milestones === undefined || milestones.answerMs !== null || this.#oldRuns.get(guest) === run) return;
    milestones.answerMs = atMs;
    this.#onAnswer(answer);
  }

  /** Describes the guests that have not yet reached all three milestones. Returns an empty string when all have. */
  missing(): string {
    const pending = [...this.#milestones].flatMap(([guest, { orderedMs, runningMs, answerMs }]) => {
      if (orderedMs === null) return [`${guest} was not ordered elsewhere`];
      if (runningMs === null) return [`${guest} does not run`];
      return answerMs === null ? [`${guest} does not answer`] : [];
    });
    return pending.join(", ");
  }

  /** Resolves with true when every guest has reached all three milestones, or with false after `limitMs`. */
  done(limitMs: number): Promise<boolean> {
    return waitUntil(() => this.missing() === "", limitMs);
  }

  /** Returns the time from the host's death to each milestone, for the slowest guest. */
  figures(): { vm_start_ordered_ms: number; vm_running_ms: number; vm_answer_ms: number } {
    const since = (read: (milestones: Milestones) => number | null) => {
      const all = [...this.#milestones.values()].map(
        (milestones) => read(milestones) ?? Number.POSITIVE_INFINITY,
      );
      return Math.round(Math.max(...all) - this.#diedAtMs);
    };
    return {
      vm_start_ordered_ms: since(({ orderedMs }) => orderedMs),
      vm_running_ms: since(({ runningMs }) => runningMs),
      vm_answer_ms: since(({ answerMs }) => answerMs),
    };
  }
}
