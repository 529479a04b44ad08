/** A lab to measure on: whole before every sample, watched from outside during it. */
import { loadavg } from "node:os";
import { QuorateError } from "@quorate/contracts";
import { type Converged, readConverged } from "../converged.ts";
import { hostLogTails, INTERRUPTED, reportFailure } from "../failure.ts";
import { Lab, requireRoot } from "../lab.ts";
import { readNodeStatus, type NodeStatus } from "../node-status.ts";
import { poll } from "../processes.ts";
import { type Observation, Observer } from "../watch/observer.ts";
import type { LabPlan } from "../plan.ts";
import type { TallyReport } from "../watch/tally.ts";
import type { Sample } from "./results.ts";

export const WHOLE_LIMIT_MS = 120_000;
/** A vote may split a few times. */
const WHOLE_TOKENS = 12;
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

  /** Waits until somebody serves and, by his own word, all nodes are in his view. Returns that word. */
  async whole(): Promise<NodeStatus> {
    const look = async () => {
      const served = this.observer.lastHttp;
      if (served === null || Date.now() - served.atMs > 500) return null;
      const status = await readNodeStatus(this.lab, served.host);
      return status?.role === "master" && status.view?.members.length === this.ids.length ? status : null;
    };
    const found = await poll(look, Math.max(WHOLE_LIMIT_MS, WHOLE_TOKENS * this.tokenMs), 500);
    this.#checkObserver();
    if (found === null) throw this.stuck("the cluster does not become whole");
    return found;
  }

  /** The master of the whole cluster. */
  async master(): Promise<number> {
    return (await this.whole()).node.id;
  }

  /** Waits until all nodes agree, all joined, one master who holds; null when they do not in time. */
  converged(limitMs: number): Promise<Converged | null> {
    const look = () => readConverged(this.lab, this.ids).finally(() => this.#checkObserver());
    return poll(look, limitMs, CONVERGED_POLL_MS);
  }

  /** `quorate ARGS` in a host; it has to end with 0. */
  async order(id: number, args: readonly string[], limitMs?: number): Promise<void> {
    const { code, stdout, stderr } = await this.lab.quorate(id, args, limitMs);
    if (code !== 0) throw this.stuck(`${args.join(" ")}: ${stderr || stdout}`);
  }

  /** Waits until a host other than `old` answers HTTP requests for the cluster address. */
  async takenFrom(old: number): Promise<number> {
    const limitMs = Math.max(30_000, 5 * this.tokenMs);
    const answer = await this.observer.waitFor((seen) => seen.kind === "http" && seen.host !== old, limitMs);
    if (answer === null) throw this.stuck(`nobody took over from node-${old}`);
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

  /** Closes the window and gives its figures; a failed observer has none. */
  finish(window: Observation): TallyReport {
    this.#checkObserver();
    const report = window.report();
    window.close();
    return report;
  }

  #checkObserver(): void {
    if (this.observer.failure !== null) throw this.stuck(`the observer failed: ${this.observer.failure}`);
  }

  stuck(message: string): QuorateError {
    return new QuorateError(
      "SERVICE_FAILED",
      `bench: ${message}`,
      "The hosts' logs are above; run it again.",
    );
  }
}

let isInterrupted = false;

/** Needs root, as the lab does. At Ctrl-C and the like the lab goes, then we. */
export function takeDownOnSignal(labName: string): void {
  requireRoot();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      isInterrupted = true;
      process.stderr.write(`${signal}: taking lab ${labName} down\n`);
      void Lab.down(labName).finally(() => process.exit(INTERRUPTED));
    });
  }
}

/** As `reportFailure`; after Ctrl-C silent: everything fails that was under way. */
export function reportUnlessInterrupted(error: unknown): number {
  return isInterrupted ? INTERRUPTED : reportFailure(error);
}
