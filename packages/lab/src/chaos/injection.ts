import { setTimeout as sleep } from "node:timers/promises";
import type { BenchLab } from "../bench/bench-lab.ts";
import type { CommandResult } from "../command.ts";
import type { Lab } from "../lab.ts";
import type { Converged } from "../converged.ts";
import type { HostProcess } from "../processes.ts";

/** Nodes start one after the other: the hosts share the machine's cores, and three at once take them from all guests. */
const START_MS = 5000;

/** One fault as it is done: on whom, when it began and ended, what was seen meanwhile. */
export class Injection {
  readonly bench: BenchLab;
  readonly lab: Lab;
  /** The struck node; for faults that strike all, the master. */
  readonly node: number;
  readonly before: Converged;
  readonly round: number;
  readonly values: Record<string, number> = {};
  readonly details: string[] = [];
  /** Whose journal has to know, if not whose the fault says. */
  askedNode: number | null = null;
  /** Of which moment it is asked, if not of the fault's beginning: who is frozen decides when it is over. */
  askedMs: number | null = null;
  /** What people ask about, if not about the last that happened: a virtual machine. */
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

  /** A slave; another one in each round. */
  get someSlave(): number {
    return this.before.slaves[this.round % this.before.slaves.length] ?? this.before.master;
  }

  processes(): HostProcess[] {
    return this.lab.processes(this.node);
  }

  /** From now on the fault is in force (or has been since `atMs`). */
  began(atMs = Date.now()): void {
    this.fromMs = atMs;
  }

  /** The fault is over: from now on the cluster has to recover. */
  ended(): void {
    this.toMs = Date.now();
  }

  /** Waits until the fault has been in force for so long. */
  lasted(durationMs: number): Promise<void> {
    return sleep(Math.max(0, this.fromMs + durationMs - Date.now()));
  }

  /** Ends every fault of the network, so long from now. */
  async healAfter(durationMs: number): Promise<void> {
    await sleep(durationMs);
    await this.lab.heal();
  }

  /** Shell commands in the struck host: one now, and one that undoes it so long afterwards. */
  async shellFor(durationMs: number, script: string, undoing: string): Promise<void> {
    await this.shell(script);
    await sleep(durationMs);
    await this.shell(undoing);
  }

  /** Tells Quorate on these hosts to stop, and has it started again so long afterwards. */
  async stopNodes(nodes: readonly number[], forMs: number): Promise<void> {
    // The lab's first process starts whatever has ended again: it looks away meanwhile.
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

  /** A shell command in the struck host, or in another; it has to end with 0. */
  async shell(script: string, node = this.node): Promise<CommandResult> {
    const result = await this.lab.exec(node, ["sh", "-c", script]);
    if (result.code !== 0) {
      throw this.bench.stuck(`node-${node}: ${script}: ${result.code}: ${result.stderr.trim()}`);
    }
    return result;
  }
}
