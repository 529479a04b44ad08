import type { VmList } from "@quorate/queries";

/** The VMs that changed since the last update. Only these are sent, because there are many VMs and few change. */
export interface VmChange extends VmList {
  /** The names of the VMs that are no longer managed. */
  gone: string[];
}

/** Turns successive VM lists into one full list followed by deltas. */
export class VmFeed {
  #lastSent: VmList | null = null;
  readonly #lines = new Map<string, string>();
  #rest = "";

  /** The full list as of the last `update`. */
  get all(): VmList | null {
    return this.#lastSent;
  }

  /** Returns the delta, or `all` if the whole list must be sent, or null if nothing changed. */
  update(now: VmList | null): { all: VmList | null } | { change: VmChange } | null {
    const before = this.#lastSent;
    this.#lastSent = now;
    if (now === null) {
      this.#lines.clear();
      return before === null ? null : { all: null };
    }
    const { machines, ...others } = now;
    const rest = JSON.stringify(others);
    const isRestSame = rest === this.#rest;
    this.#rest = rest;
    const names = new Set(machines.map(({ vm }) => vm));
    const gone = [...this.#lines.keys()].filter((vm) => !names.has(vm));
    for (const vm of gone) this.#lines.delete(vm);
    const changed = machines.filter((line) => {
      const text = JSON.stringify(line);
      if (this.#lines.get(line.vm) === text) return false;
      this.#lines.set(line.vm, text);
      return true;
    });
    if (before === null) return { all: now };
    if (changed.length === 0 && gone.length === 0 && isRestSame) return null;
    return { change: { ...others, machines: changed, gone } };
  }
}
