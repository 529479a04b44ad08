import type { VmList } from "@quorate/answers";

/** What became of machines since the last time: there are many, and few change. */
export interface VmChange extends VmList {
  /** Not under care any more. */
  gone: string[];
}

/** Everything once, then what has changed. */
export class VmFeed {
  #told: VmList | null = null;
  readonly #lines = new Map<string, string>();
  #rest = "";

  /** As of the last `take`. */
  get all(): VmList | null {
    return this.#told;
  }

  /** Null: nothing changed. `all`: it has to be told as a whole. */
  take(now: VmList | null): { all: VmList | null } | { change: VmChange } | null {
    const before = this.#told;
    this.#told = now;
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
