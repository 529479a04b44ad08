import {
  type Given,
  isSameJson,
  type LeaseWorld,
  type Reason,
  type ReportMessage,
  type StepRecorder,
} from "@quorate/contracts";
import { type FailoverInput, step } from "./failover.ts";
import { repeatReportUs } from "./report.ts";
import type { FailoverEvent, FailoverState } from "./state.ts";
import type { Step, StepOutcome } from "./step.ts";

export interface FailoverWorld extends LeaseWorld {
  readonly recorder: StepRecorder<FailoverState, Given<FailoverInput>>;
  /** Begins what is to be done, and answers when it is done, or why not. */
  begin(step: Step, answer: (outcome: StepOutcome) => void): void;
  publish(report: ReportMessage): void;
  /** For people. */
  tell(reasons: readonly Reason[], events: readonly FailoverEvent[]): void;
}

/** Reading the other clock costs: not more often than this. */
const SUSPENDED_CHECK_US = 20_000;

/** Turns the core: every input is one turn; its steps are begun at once and answered when they are done. */
export class FailoverLoop {
  readonly #world: FailoverWorld;
  #state: FailoverState;
  #report: ReportMessage | null = null;
  /** Null: to be said again. */
  #published: ReportMessage | null = null;
  #reportedAtUs = 0;
  #suspendedCheckUs = 0;
  #isStopped = false;
  readonly #tick = () => this.input({ kind: "tick" });

  constructor(state: FailoverState, world: FailoverWorld) {
    this.#state = state;
    this.#world = world;
  }

  get report(): ReportMessage | null {
    return this.#report;
  }

  get state(): Readonly<FailoverState> {
    return this.#state;
  }

  input(input: FailoverInput): void {
    if (this.#isStopped) return;
    const nowUs = this.#world.nowUs();
    if (nowUs >= this.#suspendedCheckUs) {
      this.#suspendedCheckUs = nowUs + SUSPENDED_CHECK_US;
      const jumpUs = this.#world.suspendedUs();
      if (jumpUs > 0) this.#turn({ kind: "clock-jumped", jumpUs });
    }
    this.#turn(input);
  }

  /** Says it again: on a bus that has just come back, or when something is to be added to it. */
  repeatReport(): void {
    this.#published = null;
    this.#tick();
  }

  /** No turn begins any more. What is in the kernel stays. */
  stop(): void {
    this.#isStopped = true;
  }

  #turn(input: FailoverInput): void {
    const nowUs = this.#world.nowUs();
    const result = this.#world.recorder.run(this.#state, { input, nowUs }, () =>
      step(this.#state, input, nowUs),
    );
    const isSame = result.state.last === this.#state.last;
    this.#state = result.state;
    const events: FailoverEvent[] = [];
    for (const effect of result.effects) {
      if (effect.kind === "event") events.push(effect.event);
      else this.#world.begin(effect.step, (outcome) => this.input({ kind: "done", id: effect.id, outcome }));
    }
    this.#publish(isSame, nowUs);
    if (result.reasons.length + events.length > 0) this.#world.tell(result.reasons, events);
    const repeatAtUs = this.#reportedAtUs + repeatReportUs(this.#state.config.tokenUs).aloneUs;
    this.#world.wakeAfter(Math.min(result.wakeAtUs, repeatAtUs) - nowUs, this.#tick);
  }

  /** On change at once, else as `repeatReportUs` has it. */
  #publish(isSame: boolean, nowUs: number): void {
    const { last } = this.#state;
    if (last === null) return;
    // A whole turn has just made it; one that was passed over has left the old one.
    const report = last.report.stampUs === nowUs ? last.report : { ...last.report, stampUs: nowUs };
    this.#report = report;
    // Not knowing yet is not being unable: the last report stands, for a token.
    if (report.able.code === "STARTING") return;
    const { tokenUs } = this.#state.config;
    const known = this.#published;
    const isDue = known === null || nowUs >= this.#reportedAtUs + repeatReportUs(tokenUs).ridingUs;
    if (!isDue && (isSame || isSameJson({ ...report, stampUs: known.stampUs }, known))) return;
    this.#published = report;
    this.#reportedAtUs = nowUs;
    this.#world.publish(report);
  }
}
