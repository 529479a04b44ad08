import {
  type ReceivedReason,
  type StepArguments,
  isSameJson,
  type LeaseLoopDeps,
  type ReportMessage,
  type StepRecorder,
} from "@quorate/contracts";
import type { ExtensionPort } from "@quorate/core-step";
import { extendableAddresses } from "./extensions.ts";
import { type FailoverInput, step } from "./failover.ts";
import { repeatReportUs } from "./report.ts";
import type { FailoverEvent, FailoverState } from "./state.ts";
import type { Step, StepOutcome } from "./step.ts";

export interface FailoverDeps extends LeaseLoopDeps {
  readonly recorder: StepRecorder<FailoverState, StepArguments<FailoverInput>>;
  /** Absent where no extension thread runs. */
  readonly extensions?: ExtensionPort<string> | undefined;
  /** Starts a step, and calls `answer` with its outcome or its failure. */
  begin(step: Step, answer: (outcome: StepOutcome) => void): void;
  publish(report: ReportMessage): void;
  /** Logs and publishes reasons and events for operators. */
  notify(reasons: readonly ReceivedReason[], events: readonly FailoverEvent[]): void;
}

/** Reading the second clock is expensive, so the check for a suspend runs at most this often. */
const SUSPENDED_CHECK_US = 20_000;

/**
 * Drives the core. Each input causes one call; the steps that it orders start at once, and their outcomes come back as
 * inputs.
 */
export class FailoverLoop {
  readonly #deps: FailoverDeps;
  #state: FailoverState;
  #report: ReportMessage | null = null;
  /** The last published report. Null forces the next one to be published. */
  #published: ReportMessage | null = null;
  #reportedAtUs = 0;
  #suspendedCheckUs = 0;
  #isStopped = false;
  readonly #tick = () => this.input({ kind: "tick" });

  constructor(state: FailoverState, deps: FailoverDeps) {
    this.#state = state;
    this.#deps = deps;
  }

  get report(): ReportMessage | null {
    return this.#report;
  }

  get state(): Readonly<FailoverState> {
    return this.#state;
  }

  input(input: FailoverInput): void {
    if (this.#isStopped) return;
    const nowUs = this.#deps.nowUs();
    if (nowUs >= this.#suspendedCheckUs) {
      this.#suspendedCheckUs = nowUs + SUSPENDED_CHECK_US;
      const jumpUs = this.#deps.suspendedUs();
      if (jumpUs > 0) this.#step({ kind: "clock-jumped", jumpUs }, this.#deps.nowUs());
    }
    const stepUs = this.#deps.nowUs();
    const extensions = this.#deps.extensions?.take() ?? [];
    if (extensions.length > 0) this.#step({ kind: "extended", extensions }, stepUs);
    this.#step(input, stepUs);
  }

  /** Publishes the report again, after the bus has reconnected or when the caller has something to add to it. */
  repeatReport(): void {
    this.#published = null;
    this.#tick();
  }

  /** Stops calling the core. The kernel's state is left as it is. */
  stop(): void {
    this.#isStopped = true;
    this.#deps.extensions?.allow(null);
  }

  #step(input: FailoverInput, nowUs: number): void {
    const result = this.#deps.recorder.run(this.#state, { input, nowUs }, () =>
      step(this.#state, input, nowUs),
    );
    const isSame = result.state.last === this.#state.last;
    this.#state = result.state;
    this.#deps.extensions?.allow(extendableAddresses(result.state));
    const events: FailoverEvent[] = [];
    for (const effect of result.effects) {
      if (effect.kind === "event") events.push(effect.event);
      else this.#deps.begin(effect.step, (outcome) => this.input({ kind: "done", id: effect.id, outcome }));
    }
    this.#publish(isSame, nowUs);
    if (result.reasons.length + events.length > 0) this.#deps.notify(result.reasons, events);
    const repeatAtUs = this.#reportedAtUs + repeatReportUs(this.#state.config.tokenUs).timerUs;
    this.#deps.wakeAfter(Math.min(result.wakeAtUs, repeatAtUs) - nowUs, this.#tick);
  }

  /** Publishes a changed report at once, and an unchanged one at the intervals of `repeatReportUs`. */
  #publish(isSame: boolean, nowUs: number): void {
    const { last } = this.#state;
    if (last === null) return;
    // A full step has just built the report. A skipped step leaves the old one, which needs a new timestamp.
    const report = last.report.stampUs === nowUs ? last.report : { ...last.report, stampUs: nowUs };
    this.#report = report;
    // Unknown eligibility is not published as ineligibility. The previous report stays valid for a token.
    if (report.able.code === "STARTING") return;
    const { tokenUs } = this.#state.config;
    const known = this.#published;
    const isDue = known === null || nowUs >= this.#reportedAtUs + repeatReportUs(tokenUs).piggybackUs;
    if (!isDue && (isSame || isSameJson({ ...report, stampUs: known.stampUs }, known))) return;
    this.#published = report;
    this.#reportedAtUs = nowUs;
    this.#deps.publish(report);
  }
}
