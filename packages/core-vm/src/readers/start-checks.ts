import type { DiskConflict } from "@quorate/contracts";
import { diskConflicts } from "../master/disk-conflicts.ts";
import { queryContext, type VmSelection } from "../master/query-context.ts";
import type { RelocatorContext, RelocatorState } from "../master/state.ts";
import { vmsWithoutOtherHost } from "../planner/other-hosts.ts";

/** Both are missing on a node that is not master. */
interface Checked {
  readonly noOtherHost?: ReturnType<typeof vmsWithoutOtherHost>;
  readonly diskConflicts?: DiskConflict[];
}

interface Cache {
  /** Holds the index of the disks. Its `wakeAtUs` is the earliest end of the waits that the checks have found. */
  readonly context: RelocatorContext;
  ofAll?: Checked;
}

/**
 * Checks what would prevent a start of each VM, which is the costly part of the answer to `machines`. The checks read
 * what the master's pass reads, so a result holds until a change makes a pass necessary, or until a wait ends.
 */
export class StartChecks {
  #cache: Cache | undefined;

  check(state: RelocatorState, nowUs: number, vms: VmSelection): Checked {
    const context = queryContext(state, nowUs);
    const cached = this.#cache;
    this.#cache = undefined;
    if (context === null) return {};
    const { table, pace } = context.masterState;
    if (pace.status === "changed") return checkWith({ context }, vms);
    // Every pass makes a new table.
    if (cached?.context.masterState.table === table) {
      const checked = checkWith(cached, vms);
      this.#cache = cached;
      // This comes last, because a check of other VMs may meet a wait that has ended since the context was made.
      if (nowUs < cached.context.wakeAtUs) return checked;
    }
    this.#cache = { context };
    return checkWith(this.#cache, vms);
  }
}

function checkWith(cache: Cache, vms: VmSelection): Checked {
  const { context } = cache;
  if (vms === undefined && cache.ofAll !== undefined) return cache.ofAll;
  const checked = {
    noOtherHost: vmsWithoutOtherHost(context, vms),
    diskConflicts: diskConflicts(context, vms),
  };
  if (vms === undefined) cache.ofAll = checked;
  return checked;
}
