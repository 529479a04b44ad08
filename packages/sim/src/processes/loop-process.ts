import type { LeaseLoopDeps, ReceivedReason } from "@quorate/contracts";
import type { Host } from "../host/host.ts";
import { Process } from "../host/process.ts";
import type { ProcessName } from "../schedule.ts";

const TIMER_LATE_US = 800;
const LATER_MAX_US = 200_000;

/**
 * A simulated process that runs the real loop of a service. Each call that the loop makes to its dependencies becomes a
 * queued effect, so the process may be paused or killed between any two calls.
 */
export abstract class LoopProcess extends Process {
  readonly host: Host;
  private wake: () => void = () => {};
  private deferred: (() => void)[] = [];

  constructor(name: ProcessName, host: Host) {
    super(name, host.world, host.processDeps(name));
    this.host = host;
  }

  protected onTimer(): void {
    this.wake();
  }

  /** The dependencies that every loop needs, for one incarnation. */
  protected loopWorld(): LeaseLoopDeps {
    const { host } = this;
    let seenUs = host.suspendedForUs;
    const random = host.random(this.name);
    this.deferred = [];
    return {
      nowUs: () => host.localUs(),
      wakeAfter: (delayUs, wake) => {
        if (!this.running) return;
        this.wake = wake;
        // Timers have millisecond resolution and fire slightly late.
        const waitUs = Math.max(1000, Math.ceil(delayUs / 1000) * 1000);
        const lateUs = random.between(0, TIMER_LATE_US);
        this.wakeAt(host.nowUs() + host.clock.realDurationUs(waitUs) + lateUs);
      },
      suspendedUs: () => {
        const jumpUs = host.suspendedForUs - seenUs;
        seenUs = host.suspendedForUs;
        return jumpUs;
      },
    };
  }

  /** Queues one effect of the loop. A process that was killed in the middle of a step performs no further effects. */
  protected act(name: string, run: () => void, costUs?: () => number): void {
    if (this.running) this.perform({ name, run, costUs });
  }

  /** Delays the effects that follow, as a synchronous call does. */
  block(name: string, costUs: () => number): void {
    this.act(name, () => {}, costUs);
  }

  /** Runs deferred low-priority work in order, after a random delay within the limit that the real service allows. */
  protected later(work: () => void): void {
    this.deferred.push(work);
    if (this.deferred.length > 1) return;
    const { host } = this;
    const delayUs = host.random(`${this.name} later`).between(0, LATER_MAX_US);
    host.world.after(
      delayUs,
      this.asInput(() => {
        for (const each of this.deferred.splice(0)) each();
      }),
    );
  }

  /** Sends a command to the kernel. Once sent, it is executed even if this process dies. */
  sendCommand<Answer>(
    incarnation: number,
    name: string,
    act: () => Answer,
    onResult: (answer: Answer) => void,
  ): void {
    const { host } = this;
    this.performIfAlive(incarnation, name, () =>
      host.inThisBoot(host.commandUs(), () => {
        const answer = act();
        host.world.after(host.random(this.name).between(100, 600), () => {
          if (this.incarnation === incarnation) this.deliver(() => onResult(answer));
        });
      }),
    );
  }

  /**
   * Queues an effect from a step or a microtask. A paused process performs it later, and a dead incarnation never does.
   */
  performIfAlive(incarnation: number, name: string, run: () => void): void {
    if (this.incarnation === incarnation) this.perform({ name, run });
  }

  /** Wraps a callback so that it is delivered as an input, and only if this incarnation is still alive. */
  asInput<Answer extends unknown[]>(take: (...answer: Answer) => void): (...answer: Answer) => void {
    const { incarnation } = this;
    return (...answer) => {
      if (this.incarnation === incarnation) this.deliver(() => take(...answer));
    };
  }

  logReasons(reasons: readonly ReceivedReason[]): void {
    for (const reason of reasons) this.host.logReason(this.name, reason);
  }
}
