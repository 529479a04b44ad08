import type { Violate } from "./options.ts";

/** Which execution of a machine wrote something: a start is a new one, a live migration goes on with the same. */
export type Lineage = { vm: string; id: number };

/**
 * The array that every host reaches: what arrives is written. It knows nothing of leases, so a write of an execution
 * that a newer one has overtaken destroys data: INV-3, as the disk sees it.
 */
export class SharedStorage {
  private readonly current = new Map<string, number>();
  private readonly starts = new Map<string, number[]>();
  private nextId = 1;
  private readonly violate: Violate;

  constructor(violate: Violate) {
    this.violate = violate;
  }

  /** A fresh start reads the disk: from here on nothing older may arrive. */
  begin(vm: string, nowUs: number): Lineage {
    const id = this.nextId++;
    this.starts.set(vm, [...(this.starts.get(vm) ?? []), nowUs]);
    this.current.set(vm, id);
    return { vm, id };
  }

  arrive(lineage: Lineage, from: string): void {
    const current = this.current.get(lineage.vm);
    if (current === lineage.id) return;
    this.violate(
      "INV-3",
      `a write of execution ${lineage.id} of ${lineage.vm}, from ${from}, arrives after execution ${current} began`,
    );
  }

  startsSince(vm: string, fromUs: number): number {
    return (this.starts.get(vm) ?? []).filter((atUs) => atUs >= fromUs).length;
  }
}
