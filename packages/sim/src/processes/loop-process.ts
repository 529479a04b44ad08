import type { LeaseWorld, Reason } from "@quorate/contracts";
import type { Host } from "../host.ts";
import { Process } from "../process.ts";
import type { ProcessName } from "../schedule.ts";

const TIMER_LATE_US = 800;
const LATER_MOST_US = 200_000;

/**
 * A process that runs the very loop of a service. Each call of the loop's doors to the world is an effect that waits for
 * its turn: between any two of them the process may be stopped or die.
 */
export abstract class LoopProcess extends Process {
  readonly host: Host;
  private wake: () => void = () => {};
  private putOff: (() => void)[] = [];

  constructor(name: ProcessName, host: Host) {
    super(name, host.world, host.surroundings(name));
    this.host = host;
  }

  protected onTimer(): void {
    this.wake();
  }

  /** The part of the world that every loop needs, for one life of it. */
  protected loopWorld(): LeaseWorld {
    const { host } = this;
    let seenUs = host.suspendedForUs;
    const random = host.random(this.name);
    this.putOff = [];
    return {
      nowUs: () => host.localUs(),
      wakeAfter: (delayUs, wake) => {
        if (!this.running) return;
        this.wake = wake;
        // Timers count in milliseconds, and come a little late.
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

  /** One call of a door. A process that died in the middle of a step does nothing more. */
  protected act(name: string, run: () => void, costUs?: () => number): void {
    if (this.running) this.perform({ name, run, costUs });
  }

  /** What a service puts off while it has better things to do is done in order, at any moment within its limit. */
  protected later(work: () => void): void {
    this.putOff.push(work);
    if (this.putOff.length > 1) return;
    const { host } = this;
    const delayUs = host.random(`${this.name} later`).between(0, LATER_MOST_US);
    host.world.after(
      delayUs,
      this.answered(() => {
        for (const each of this.putOff.splice(0)) each();
      }),
    );
  }

  /** Gives a command to the kernel. It is carried out whatever becomes of this process meanwhile. */
  give<Answer>(life: number, name: string, act: () => Answer, answered: (answer: Answer) => void): void {
    const { host } = this;
    this.begun(life, name, () =>
      host.inThisBoot(host.commandUs(), () => {
        const answer = act();
        host.world.after(host.random(this.name).between(100, 600), () => {
          if (this.life === life) this.deliver(() => answered(answer));
        });
      }),
    );
  }

  /** Begins something, from a step or from a microtask: a stopped process does it later, a dead one never. */
  begun(life: number, name: string, run: () => void): void {
    if (this.life === life) this.perform({ name, run });
  }

  /** What an answer from outside does, if this life of the process is there to hear it. */
  answered<Answer extends unknown[]>(take: (...answer: Answer) => void): (...answer: Answer) => void {
    const { life } = this;
    return (...answer) => {
      if (this.life === life) this.deliver(() => take(...answer));
    };
  }

  tellReasons(reasons: readonly Reason[]): void {
    for (const reason of reasons) this.host.tellReason(this.name, reason);
  }
}
