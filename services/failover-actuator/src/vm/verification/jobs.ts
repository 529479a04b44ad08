import {
  type CopyVerification,
  QuorateError,
  type VerificationProgress,
  type VerificationResult,
} from "@quorate/contracts";
import { ComparisonRun, type CopyPair } from "./comparison.ts";

interface Running {
  readonly isRepair: boolean;
  readonly run: ComparisonRun;
  readonly cancel: AbortController;
  readonly ended: Promise<void>;
}

interface Outcome {
  /** `failed` is a problem of its own. Copies that have been replaced, or that are known to differ, need no second one. */
  readonly kind: "completed" | "cancelled" | "abandoned" | "failed";
  readonly result?: VerificationResult;
  readonly failure?: string;
}

type Ended = Outcome & { readonly atMs: number };

/** The comparisons and repairs that this host carries out, at most one for each replication. */
export class VerificationJobs {
  readonly #running = new Map<string, Running>();
  readonly #ended = new Map<string, Ended>();
  readonly #logFailure: (error: unknown, what: string) => void;

  constructor(logFailure: (error: unknown, what: string) => void) {
    this.#logFailure = logFailure;
  }

  get isReading(): boolean {
    return [...this.#running.values()].some(({ run }) => !run.progress.isWaiting);
  }

  /** Does nothing if the replication has a job. */
  begin(
    { id, isRepair, pair }: { id: string; isRepair: boolean; pair: CopyPair },
    work: (run: ComparisonRun, signal: AbortSignal) => Promise<VerificationResult>,
  ): void {
    if (this.#running.has(id)) return;
    const cancel = new AbortController();
    const run = new ComparisonRun(pair, cancel.signal);
    const failed = (error: unknown): Outcome => {
      if (cancel.signal.aborted) return { kind: "cancelled" };
      const failure = error instanceof Error ? error.message : String(error);
      this.#logFailure(
        error,
        `the copies of replicated disks were not ${isRepair ? "repaired" : "compared"}`,
      );
      const isBusy = error instanceof QuorateError && error.code === "MACHINE_BUSY";
      return { kind: isRepair || isBusy ? "abandoned" : "failed", failure };
    };
    const ended = work(run, cancel.signal)
      .then((result): Outcome => ({ kind: "completed", result }), failed)
      .then((outcome) => this.#end(id, outcome));
    this.#ended.delete(id);
    this.#running.set(id, { isRepair, run, cancel, ended });
  }

  progressOf(id: string): VerificationProgress | undefined {
    const running = this.#running.get(id);
    return running === undefined ? undefined : { isRepair: running.isRepair, ...running.run.progress };
  }

  endOf(id: string): Ended | undefined {
    return this.#ended.get(id);
  }

  reported(id: string): Pick<CopyVerification, "progress" | "failure"> {
    const ended = this.endOf(id);
    return { progress: this.progressOf(id), failure: ended?.kind === "failed" ? ended.failure : undefined };
  }

  /** A result from the other host supersedes a failure here. */
  forgetEnd(id: string): void {
    this.#ended.delete(id);
  }

  async cancel(id: string): Promise<void> {
    const running = this.#running.get(id);
    running?.cancel.abort();
    await running?.ended;
  }

  close(): void {
    for (const { cancel } of this.#running.values()) cancel.abort();
  }

  #end(id: string, outcome: Outcome): void {
    this.#running.delete(id);
    this.#ended.set(id, { ...outcome, atMs: performance.now() });
  }
}
