import { QuorateError, type Reason } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { fenceStatesOf, type VmHostState } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { GateMonitor, MissingGate, MonitoredState } from "@quorate/host/resources";
import type { GateRuleset } from "./ruleset.ts";

interface Options {
  readonly monitor: Pick<GateMonitor, "isConnected" | "connect" | "disconnect" | "end"> | undefined;
  readonly ruleset: Pick<GateRuleset, "hasTables" | "numberOf" | "nameOf" | "invalidate" | "load">;
  readonly hypervisor: Pick<Hypervisor, "isPauseStuck">;
  host(): Readonly<VmHostState>;
  nowUs(): number;
  logReason(reason: Reason): void;
  logFailure(error: unknown): void;
}

const POLL_MS = 1000;
const RECHECK_PAUSE_US = 10_000_000;
const PROBLEM_LIFE_US = 86_400_000_000;

/** Keeps the gate monitor running, tells it which VMs it need not isolate, and reports what it has seen (ADR 105). */
export class MonitorLink {
  readonly #options: Options;
  readonly #job = new BackgroundJob(() => this.#connect(), { everyMs: POLL_MS });
  /** The paused VMs, and whether QEMU has finished their requests. libvirt calls a VM paused before that. */
  readonly #pauses = new Map<string, { isComplete: boolean; checkedAtUs: number }>();
  readonly #reports = new Map<string, { reason: Reason; atUs: number }>();
  #failure: QuorateError | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  get problems(): Reason[] {
    const sinceUs = this.#options.nowUs() - PROBLEM_LIFE_US;
    const reports = [...this.#reports.values()].flatMap(({ reason, atUs }) => (atUs > sinceUs ? reason : []));
    if (this.#failure === null) return reports;
    const { code, message, hint } = this.#failure;
    return [...reports, { code, message: `${message} ${hint}`, facts: { subject: "gate-monitor" } }];
  }

  start(): void {
    if (this.#options.monitor !== undefined) this.#job.run();
  }

  /** Leaves the monitor running. */
  async close(): Promise<void> {
    await this.#job.close();
    this.#options.monitor?.disconnect();
  }

  /** Ends the monitor, because this host no longer manages VMs. Throws QuorateError. */
  async end(): Promise<void> {
    await this.close();
    await this.#options.monitor?.end();
  }

  async #connect(): Promise<void> {
    const { monitor, ruleset, logFailure } = this.#options;
    if (monitor === undefined || monitor.isConnected || !ruleset.hasTables) return;
    try {
      await monitor.connect({
        states: () => this.#states(),
        onMissingGate: (report) => this.#report(report),
      });
      this.#failure = null;
    } catch (error) {
      if (this.#failure === null) logFailure(error);
      if (error instanceof QuorateError) this.#failure = error;
    }
  }

  #states(): Map<number, MonitoredState> | null {
    const { host, ruleset, nowUs } = this.#options;
    const states = fenceStatesOf(host(), nowUs());
    if (states === null) return null;
    for (const vm of this.#pauses.keys()) if (states.get(vm) !== "paused") this.#pauses.delete(vm);
    return new Map(
      [...states].flatMap(([vm, state]) => {
        const number = ruleset.numberOf(vm);
        if (number === undefined) return [];
        return [[number, state === "paused" && !this.#isPauseComplete(vm) ? "running" : state] as const];
      }),
    );
  }

  /** Returns what is known, and asks QEMU in the background. */
  #isPauseComplete(vm: string): boolean {
    const { hypervisor, nowUs } = this.#options;
    const known = this.#pauses.get(vm);
    if (known?.isComplete === true) return true;
    if (known !== undefined && nowUs() < known.checkedAtUs + RECHECK_PAUSE_US) return false;
    const pause = { isComplete: false, checkedAtUs: Number.POSITIVE_INFINITY };
    this.#pauses.set(vm, pause);
    void hypervisor
      .isPauseStuck(vm)
      .catch(() => true)
      .then((isStuck) => Object.assign(pause, { isComplete: !isStuck, checkedAtUs: nowUs() }));
    return false;
  }

  #report({ number, outcome }: MissingGate): void {
    const { ruleset, nowUs, logReason, logFailure } = this.#options;
    // Nothing else notices the loss while no gate is renewed.
    ruleset.invalidate();
    ruleset.load().catch(logFailure);
    const vm = ruleset.nameOf(number);
    if (vm === undefined) return;
    const reason = missingGateReason(vm, outcome);
    this.#reports.set(`${reason.code} ${vm}`, { reason, atUs: nowUs() });
    logReason(reason);
  }
}

function missingGateReason(vm: string, outcome: MissingGate["outcome"]): Reason {
  const what = `The packet filter for VMs was removed from this host while ${vm} had to be cut off here`;
  const facts = { subject: `gate/${vm}`, vm };
  if (outcome === "held")
    return { code: "VM_GATE_MISSING", message: `${what}. The gate monitor kept it cut off.`, facts };
  const message = `${what}, and the gate monitor did not run. If ${vm} ran on another host meanwhile, both instances may have written to its disks.`;
  return { code: "VM_NOT_FENCED", message, facts };
}
