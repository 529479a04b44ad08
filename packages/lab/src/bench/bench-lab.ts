/** A lab for benchmarks. The cluster is complete before each sample and is observed from outside during it. */
import { loadavg } from "node:os";
import { QuorateError } from "@quorate/contracts";
import { type Converged, readConverged } from "../cluster/converged.ts";
import { hostLogTails, INTERRUPTED, reportFailure } from "../failure.ts";
import { onInterruption } from "../interruption.ts";
import { Lab, requireRoot } from "../lab.ts";
import { readNodeStatus, type NodeStatus } from "../cluster/node-status.ts";
import { poll } from "../processes.ts";
import { type Observation, Observer } from "../watch/observer.ts";
import type { LabPlan } from "../plan.ts";
import type { TallyReport } from "../watch/tally.ts";
import type { Sample } from "./results.ts";

export const FULL_VIEW_LIMIT_MS = 120_000;
/** The timeout in tokens, which allows for a few split votes. */
const FULL_VIEW_TOKENS = 12;
const CONVERGED_POLL_MS = 200;

export class BenchLab {
  readonly lab: Lab;
  readonly observer: Observer;
  readonly ids: readonly number[];
  readonly tokenMs: number;

  protected constructor(lab: Lab, observer: Observer) {
    this.lab = lab;
    this.observer = observer;
    this.ids = lab.record().hosts.map((host) => host.id);
    this.tokenMs = lab.record().tokenMs;
  }

  /** Brings a lab up, runs `body` on it, takes it down. */
  static async with(name: string, plan: LabPlan, body: (bench: BenchLab) => Promise<void>): Promise<void> {
    await Lab.clearAbandoned(name);
    const lab = await Lab.up(name, plan, { own: true });
    try {
      await using observer = await Observer.start(lab);
      await body(new BenchLab(lab, observer));
    } catch (error) {
      if (!isInterrupted) process.stderr.write(`${hostLogTails(lab)}\n`);
      throw error;
    } finally {
      await Lab.down(name);
    }
  }

  /** Waits until a master serves HTTP and reports all nodes in its view. Returns that master's status. */
  async waitForFullView(): Promise<NodeStatus> {
    const check = async () => {
      const served = this.observer.lastHttp;
      if (served === null || Date.now() - served.atMs > 500) return null;
      const status = await readNodeStatus(this.lab, served.host);
      return status?.role === "master" && status.view?.members.length === this.ids.length ? status : null;
    };
    const found = await poll(check, Math.max(FULL_VIEW_LIMIT_MS, FULL_VIEW_TOKENS * this.tokenMs), 500);
    this.#checkObserver();
    if (found === null) throw this.error("the cluster does not become whole");
    return found;
  }

  /** Waits until all nodes are in the view, and returns the master's id. */
  async master(): Promise<number> {
    return (await this.waitForFullView()).node.id;
  }

  /** Waits until the cluster has converged (see converged.ts). Returns null on timeout. */
  converged(limitMs: number): Promise<Converged | null> {
    const check = () => readConverged(this.lab, this.ids).finally(() => this.#checkObserver());
    return poll(check, limitMs, CONVERGED_POLL_MS);
  }

  /** Runs `quorate ARGS` on a host, and throws unless it exits with 0. */
  async runQuorate(id: number, args: readonly string[], limitMs?: number): Promise<void> {
    const { code, stdout, stderr } = await this.lab.quorate(id, args, limitMs);
    if (code !== 0) throw this.error(`${args.join(" ")}: ${stderr || stdout}`);
  }

  /** Waits until a host other than `old` answers HTTP requests for the cluster address. */
  async waitForTakeover(old: number): Promise<number> {
    const limitMs = Math.max(30_000, 5 * this.tokenMs);
    const answer = await this.observer.waitFor((seen) => seen.kind === "http" && seen.host !== old, limitMs);
    if (answer === null) throw this.error(`nobody took over from node-${old}`);
    return answer.host;
  }

  othersOf(id: number): number[] {
    return this.ids.filter((other) => other !== id);
  }

  sample(label: string, values: Record<string, number>): Sample {
    const rounded = Object.entries(values).map(
      ([name, value]) => [name, Math.round(value * 1000) / 1000] as const,
    );
    return { label, values: Object.fromEntries(rounded), load: loadavg()[0] ?? 0 };
  }

  /** Closes the observation window and returns its report. Throws if the observer has failed. */
  finish(window: Observation): TallyReport {
    this.#checkObserver();
    const report = window.report();
    window.close();
    return report;
  }

  #checkObserver(): void {
    if (this.observer.failure !== null) throw this.error(`the observer failed: ${this.observer.failure}`);
  }

  error(message: string): QuorateError {
    return new QuorateError(
      "SERVICE_FAILED",
      `bench: ${message}`,
      "The hosts' logs are above; run it again.",
    );
  }
}

let isInterrupted = false;

/** On a signal or a closed output, takes the lab down and then exits. Requires root. */
export function takeDownOnSignal(labName: string): void {
  requireRoot();
  onInterruption((cause) => {
    isInterrupted = true;
    process.stderr.write(`${cause}: taking lab ${labName} down\n`);
    void Lab.down(labName).finally(() => process.exit(INTERRUPTED));
  });
}

/** Like `reportFailure`, but silent after Ctrl-C, which makes every operation in flight fail. */
export function reportUnlessInterrupted(error: unknown): number {
  return isInterrupted ? INTERRUPTED : reportFailure(error);
}
