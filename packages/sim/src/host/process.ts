import type { ProcessName, TrapPoint } from "../schedule.ts";
import { BEFORE_START_US, type Time } from "../world/timeline.ts";

/** One externally visible action of a process. The process may be paused or killed between any two effects. */
export type Effect = {
  name: string;
  /** How long the effect blocks the process before it completes, as a write with fsync does. */
  costUs?: (() => number) | undefined;
  run(): void;
};

/** What a process needs from its host. */
export type ProcessDeps = {
  /** Draws from the process's own random stream. */
  chance(probability: number): boolean;
  log(text: () => string): void;
  countFault(kind: string): void;
  startAfter(name: ProcessName, downUs: number): void;
  stalled(untilUs: number): void;
};

type Trap = { point: TrapPoint; left: number; strike: "crash" | "pause"; forUs: number };

/** Models a full socket buffer: beyond this limit the newest input is dropped, as in the kernel. */
const INBOX_LIMIT = 4000;

/**
 * A simulated operating system process, which is running, paused, busy or dead. Inputs that arrive while it cannot run
 * are queued. Its output is a sequence of effects, which are executed one at a time.
 */
export abstract class Process {
  readonly name: ProcessName;
  /** Changes on every start and kill. Callbacks compare it to detect that they belong to an earlier incarnation. */
  incarnation = 0;
  running = false;
  private readonly time: Time;
  private readonly deps: ProcessDeps;
  private stoppedUntilUs = BEFORE_START_US;
  private busyUntilUs = BEFORE_START_US;
  private inbox: (() => void)[] = [];
  private pending: Effect[] = [];
  private writing: Effect | null = null;
  private passedBefore = false;
  private traps: Trap[] = [];
  private slow = { untilUs: 0, eachUs: 0 };
  private timerDueUs = Number.POSITIVE_INFINITY;
  private timerArmedUs = Number.POSITIVE_INFINITY;
  private timerWaits = false;
  private working = false;

  constructor(name: ProcessName, time: Time, deps: ProcessDeps) {
    this.time = time;
    this.name = name;
    this.deps = deps;
  }

  /** Starts a new incarnation, unless the process is already running. */
  start(): void {
    if (this.running) return;
    this.incarnation += 1;
    this.running = true;
    this.forget();
    this.work(() => this.onStart());
  }

  /** Simulates SIGKILL. A write in progress may or may not reach the disk. */
  kill(): void {
    if (!this.running) return;
    const { writing } = this;
    this.incarnation += 1;
    this.running = false;
    this.forget();
    if (writing !== null && this.deps.chance(0.5)) writing.run();
    this.onEnd();
  }

  /** Simulates SIGSTOP, followed by SIGCONT after `forUs`. */
  pause(forUs: number): void {
    if (!this.running) return;
    this.stoppedUntilUs = Math.max(this.stoppedUntilUs, this.time.nowUs + forUs);
    this.deps.stalled(this.stoppedUntilUs);
    this.resumeAt(this.stoppedUntilUs);
  }

  /** Simulates SIGCONT now, and removes any slowdown and traps. */
  clearFaults(): void {
    this.stoppedUntilUs = Math.min(this.stoppedUntilUs, this.time.nowUs);
    this.slow = { untilUs: 0, eachUs: 0 };
    this.traps = [];
    if (this.running) this.resumeAt(this.time.nowUs);
  }

  setSlow(eachUs: number, forUs: number): void {
    this.slow = { untilUs: this.time.nowUs + forUs, eachUs };
  }

  setTrap(point: TrapPoint, strike: "crash" | "pause", forUs: number): void {
    this.traps.push({ point, left: point.skip, strike, forUs });
  }

  get stopped(): boolean {
    return this.time.nowUs < this.stoppedUntilUs;
  }

  /** Handles an input now, or queues it if the process is blocked. An input for a dead process is lost. */
  deliver(task: () => void): void {
    if (!this.running) return;
    if (this.blocked) {
      if (this.inbox.length < INBOX_LIMIT) this.inbox.push(task);
      return;
    }
    this.work(task);
  }

  protected abstract onStart(): void;
  protected abstract onTimer(): void;
  protected onEnd(): void {}

  /** Executes the effect after all earlier effects have completed. */
  protected perform(effect: Effect): void {
    this.pending.push(effect);
    if (!this.working) this.proceed();
  }

  /** Runs `task` after all inputs that are queued now have been handled. */
  protected afterInbox(task: () => void): void {
    if (this.inbox.length === 0) task();
    else this.inbox.push(task);
  }

  /** Sets the process's only timer, replacing the previous deadline. */
  protected wakeAt(atUs: number): void {
    this.timerDueUs = atUs;
    this.arm(atUs);
  }

  protected get blocked(): boolean {
    const nowUs = this.time.nowUs;
    return this.working || nowUs < this.stoppedUntilUs || nowUs < this.busyUntilUs || this.pending.length > 0;
  }

  /** Fires a trap that is set for this point, if any. Returns true if the process was killed or paused. */
  protected fireTrap(effect: string, side: "before" | "after"): boolean {
    if (this.traps.length === 0) return false;
    for (const [index, trap] of this.traps.entries()) {
      if (trap.point.side !== side || (trap.point.effect !== "any" && trap.point.effect !== effect)) continue;
      if (trap.left > 0) {
        trap.left -= 1;
        continue;
      }
      this.traps.splice(index, 1);
      this.deps.countFault(`trap-${trap.strike}`);
      this.deps.log(() => `${this.name} ${trap.strike} ${side} ${effect}`);
      if (trap.strike === "crash") {
        this.deps.startAfter(this.name, trap.forUs);
        this.kill();
      } else this.pause(trap.forUs);
      return true;
    }
    return false;
  }

  private forget(): void {
    this.stoppedUntilUs = BEFORE_START_US;
    this.busyUntilUs = BEFORE_START_US;
    this.inbox = [];
    this.pending = [];
    this.writing = null;
    this.passedBefore = false;
    this.timerDueUs = Number.POSITIVE_INFINITY;
    this.timerArmedUs = Number.POSITIVE_INFINITY;
    this.timerWaits = false;
    this.working = false;
  }

  private work(task: () => void): void {
    const { incarnation } = this;
    this.working = true;
    task();
    if (this.incarnation !== incarnation) return;
    this.working = false;
    const nowUs = this.time.nowUs;
    if (nowUs < this.slow.untilUs) this.busy(this.slow.eachUs);
    this.proceed();
    if (this.incarnation === incarnation && this.inbox.length > 0 && !this.blocked) this.resumeAt(nowUs);
  }

  private proceed(): void {
    const { incarnation } = this;
    for (;;) {
      const effect = this.pending[0];
      const nowUs = this.time.nowUs;
      if (effect === undefined || nowUs < this.stoppedUntilUs || nowUs < this.busyUntilUs) return;
      if (this.writing === null) {
        if (!this.passedBefore) {
          this.passedBefore = true;
          if (this.fireTrap(effect.name, "before")) return;
        }
        const costUs = effect.costUs?.() ?? 0;
        if (costUs > 0) {
          this.writing = effect;
          this.busy(costUs);
          return;
        }
      }
      this.writing = null;
      this.passedBefore = false;
      this.pending.shift();
      effect.run();
      if (this.incarnation !== incarnation || this.fireTrap(effect.name, "after")) return;
    }
  }

  private busy(forUs: number): void {
    this.busyUntilUs = Math.max(this.busyUntilUs, this.time.nowUs + forUs);
    this.resumeAt(this.busyUntilUs);
  }

  private resumeAt(atUs: number): void {
    const { incarnation } = this;
    this.time.at(atUs, () => {
      if (this.incarnation === incarnation) this.resume();
    });
  }

  private resume(): void {
    const { incarnation } = this;
    if (this.working) return;
    this.proceed();
    if (this.incarnation !== incarnation || this.blocked) return;
    if (this.timerWaits) this.fire();
    while (this.incarnation === incarnation && !this.blocked) {
      const task = this.inbox.shift();
      if (task === undefined) break;
      this.work(task);
    }
  }

  private fire(): void {
    this.timerWaits = false;
    this.timerDueUs = Number.POSITIVE_INFINITY;
    this.work(() => this.onTimer());
  }

  private arm(atUs: number): void {
    if (this.timerArmedUs <= atUs) return;
    this.timerArmedUs = atUs;
    const { incarnation } = this;
    this.time.at(atUs, () => {
      if (this.incarnation !== incarnation || this.timerArmedUs !== atUs) return;
      this.timerArmedUs = Number.POSITIVE_INFINITY;
      if (this.time.nowUs < this.timerDueUs) {
        if (this.timerDueUs < Number.POSITIVE_INFINITY) this.arm(this.timerDueUs);
        return;
      }
      this.timerWaits = true;
      if (!this.blocked) this.fire();
    });
  }
}
