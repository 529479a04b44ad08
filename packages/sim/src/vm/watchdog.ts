import type { VmOutcome, VmStep } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { LoopProcess } from "../processes/loop-process.ts";
import type { WatchdogSetup } from "../schedule.ts";
import { failed } from "./hypervisor.ts";

/** A driver may add up to a second to the timeout. */
const GRAIN_US = 900_000;
const REBOOT_US = 500_000;
/** How long before the reset a late feed comes. */
const LAST_MOMENT_US = 20_000;

type Step = Extract<VmStep, { kind: `${string}-watchdog` }>;

/** A host's watchdog device. Once armed, it resets the host unless it is fed or disarmed. */
export class Watchdog {
  /** A broken device cannot be armed or fed, and resets nothing. */
  isBroken = false;
  /**
   * The worst case for the time of a reset. The next feed is held up until the last moment. The actuator then dies at
   * the last moment of the new timeout, and its exit feeds the device once more.
   */
  isFedLate = false;
  /** `isOpen` means that the running actuator has the device open. */
  private armed: { timeoutUs: number; resetAtUs: number; isOpen: boolean; boot: number } | null = null;
  private readonly host: Host;
  private readonly setup: WatchdogSetup | undefined;

  constructor(host: Host, setup: WatchdogSetup | undefined) {
    this.host = host;
    this.setup = setup;
  }

  execute(actuator: LoopProcess, step: Step, answer: (outcome: VmOutcome) => void): void {
    const { host } = this;
    const { incarnation } = actuator;
    const send = () =>
      actuator.sendCommand(
        incarnation,
        step.kind,
        () => this.act(step, actuator.incarnation === incarnation),
        answer,
      );
    if (step.kind !== "feed-watchdog" || !this.isFedLate) return send();
    this.isFedLate = false;
    this.atLastMoment(() => {
      send();
      host.inThisBoot(LAST_MOMENT_US, () => this.atLastMoment(() => host.restart(["actuator"], REBOOT_US)));
    });
  }

  /** Closing the device without disarming it counts as a feed. */
  close(): void {
    const { running } = this;
    if (!this.host.up || running?.isOpen !== true) return;
    running.isOpen = false;
    this.feed();
  }

  private get running(): Watchdog["armed"] {
    return this.armed?.boot === this.host.boot ? this.armed : null;
  }

  private act(step: Step, isOpen: boolean): VmOutcome {
    const { running, setup } = this;
    if (step.kind === "disarm-watchdog") {
      this.armed = null;
      return { kind: "done" };
    }
    if (step.kind === "adopt-watchdog" && running === null) return { kind: "done" };
    if (this.isBroken) return failed("WATCHDOG_UNUSABLE");
    // A running watchdog keeps its timeout, because setting one would stop it.
    const timeoutUs = running?.timeoutUs ?? (step.kind === "arm-watchdog" ? step.timeoutUs : undefined);
    if (setup === undefined || timeoutUs === undefined) return failed("WATCHDOG_MISSING");
    this.armed = { timeoutUs, resetAtUs: 0, isOpen, boot: this.host.boot };
    this.feed();
    if (step.kind === "feed-watchdog") return { kind: "done" };
    return { kind: "armed", timeoutUs, isOnTime: setup.expiries === 1 };
  }

  private feed(): void {
    const { host, running, setup } = this;
    if (running === null || setup === undefined) return;
    const afterUs = (running.timeoutUs + GRAIN_US) * setup.expiries;
    const resetAtUs = host.nowUs() + afterUs;
    running.resetAtUs = resetAtUs;
    host.inThisBoot(afterUs, () => {
      if (this.running?.resetAtUs !== resetAtUs || this.isBroken) return;
      host.world.countFault("watchdog-reset");
      host.powerOff();
      host.world.after(REBOOT_US, () => host.powerOn());
    });
  }

  private atLastMoment(act: () => void): void {
    const leftUs = (this.running?.resetAtUs ?? 0) - this.host.nowUs();
    this.host.inThisBoot(Math.max(0, leftUs - LAST_MOMENT_US), act);
  }
}
