import { setTimeout as sleep } from "node:timers/promises";
import type { BenchLab } from "../bench/bench-lab.ts";
import type { CommandResult } from "../command.ts";
import type { Lab } from "../lab.ts";
import type { Converged } from "../cluster/converged.ts";
import type { HostProcess } from "../processes.ts";

/**
 * The interval between node starts. The hosts share the computer's cores, and three starts at once would starve the
 * guests.
 */
const START_MS = 5000;

/** One injection of a fault: its victim, its start and end, and the values recorded during it. */
export class Injection {
  readonly bench: BenchLab;
  readonly lab: Lab;
  /** The victim. For faults on all nodes it is the master. */
  readonly node: number;
  readonly before: Converged;
  readonly round: number;
  readonly values: Record<string, number> = {};
  readonly details: string[] = [];
  /** The node on which to run `quorate why`, if not the one that the fault specifies. */
  askedNode: number | null = null;
  /**
   * The time to ask `quorate why` about, if not the start of the fault. A frozen node, for example, decides only after
   * it thaws.
   */
  askedMs: number | null = null;
  /** The VM to ask `quorate why` about, instead of a time. */
  about: string | null = null;
  fromMs = 0;
  toMs = 0;

  constructor(bench: BenchLab, node: number, before: Converged, round: number) {
    this.bench = bench;
    this.lab = bench.lab;
    this.node = node;
    this.before = before;
    this.round = round;
  }

  get others(): number[] {
    return this.bench.othersOf(this.node);
  }

  /** A slave, which rotates with the round. */
  get someSlave(): number {
    return this.before.slaves[this.round % this.before.slaves.length] ?? this.before.master;
  }

  processes(): HostProcess[] {
    return this.lab.processes(this.node);
  }

  /** Marks the start of the fault. */
  began(atMs = Date.now()): void {
    this.fromMs = atMs;
  }

  /** Marks the end of the fault, from which recovery is timed. */
  ended(): void {
    this.toMs = Date.now();
  }

  /** Waits until the fault has lasted `durationMs`. */
  waitUntilElapsed(durationMs: number): Promise<void> {
    return sleep(Math.max(0, this.fromMs + durationMs - Date.now()));
  }

  /** Heals all network faults after `durationMs`. */
  async healAfter(durationMs: number): Promise<void> {
    await sleep(durationMs);
    await this.lab.heal();
  }

  /** Runs `script` on the victim host, and `undoScript` after `durationMs`. */
  async shellFor(durationMs: number, script: string, undoScript: string): Promise<void> {
    await this.shell(script);
    await sleep(durationMs);
    await this.shell(undoScript);
  }

  /** Stops Quorate on these hosts, and lets it start again after `forMs`. */
  async stopNodes(nodes: readonly number[], forMs: number): Promise<void> {
    // A host's PID 1 restarts whatever exits, so it is suspended meanwhile.
    const inits = nodes.flatMap((node) => this.lab.host(node).init?.pid ?? []);
    for (const pid of inits) process.kill(pid, "SIGSTOP");
    try {
      await Promise.all(nodes.map((node) => this.lab.signalNamed(node, "supervisor", "SIGTERM")));
      for (const [index, pid] of inits.entries()) {
        await sleep(index === 0 ? forMs : START_MS);
        process.kill(pid, "SIGCONT");
      }
    } finally {
      for (const pid of inits) process.kill(pid, "SIGCONT");
    }
  }

  /** Runs a shell command on the victim host or on `node`, and throws unless it exits with 0. */
  async shell(script: string, node = this.node): Promise<CommandResult> {
    const result = await this.lab.exec(node, ["sh", "-c", script]);
    if (result.code !== 0) {
      throw this.bench.error(`node-${node}: ${script}: ${result.code}: ${result.stderr.trim()}`);
    }
    return result;
  }
}
