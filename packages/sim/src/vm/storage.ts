import type { Violate } from "../options.ts";

/**
 * Identifies the execution of a VM that made a write. A start begins a new execution, and a live migration continues
 * the same one.
 */
export type Execution = { vm: string; id: number };

/**
 * The storage array that all hosts share. It knows nothing about leases and applies every write that arrives. A write
 * from a superseded execution would therefore corrupt the disk, and is reported as a violation of INV-3.
 */
export class SharedStorage {
  private readonly current = new Map<string, number>();
  private readonly starts = new Map<string, number[]>();
  private nextId = 1;
  private readonly violate: Violate;

  constructor(violate: Violate) {
    this.violate = violate;
  }

  /** Begins a new execution. It reads the disk, so no write of an older execution may arrive from now on. */
  begin(vm: string, nowUs: number): Execution {
    const id = this.nextId++;
    this.starts.set(vm, [...(this.starts.get(vm) ?? []), nowUs]);
    this.current.set(vm, id);
    return { vm, id };
  }

  arrive(execution: Execution, from: string): void {
    const current = this.current.get(execution.vm);
    if (current === execution.id) return;
    this.violate(
      "INV-3",
      `a write of execution ${execution.id} of ${execution.vm}, from ${from}, arrives after execution ${current} began`,
    );
  }

  startsSince(vm: string, fromUs: number): number {
    return (this.starts.get(vm) ?? []).filter((atUs) => atUs >= fromUs).length;
  }
}
