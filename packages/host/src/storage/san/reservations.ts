/** Keeps this host registered with its LUNs, and fences other hosts. */
import { type NodeId, QuorateError, type ViewName, type StorageFence } from "@quorate/contracts";
import { Lun, type LunContext, type LunState, notRegistered } from "./lun.ts";
import { keysOfNode, keysToPreempt, nodeWithSameKeys } from "./reservation-keys.ts";
import { KeyedQueue } from "./san-tool.ts";

/** VMs are paused for a registration, so they are left alone for this long after one that has failed. */
const FAILED_PATH_WAIT_MS = 600_000;

/** What this process remembers about a LUN. Losing it costs commands or time, but never safety. */
interface Known {
  readonly lun: Lun;
  /** The view under which this host last registered. */
  view: ViewName | null;
  keys: string;
  wasReserved: boolean;
  failedAtMs: number;
  /** The last fence that has completed. */
  fenced: string;
}

export interface Joined {
  /** A path needs a new registration, which was not allowed. */
  readonly isBlocked: boolean;
  /** What the administrator should know, although this host can write. */
  readonly problems: readonly QuorateError[];
}

export class Reservations {
  readonly #context: LunContext;
  readonly #known = new Map<string, Known>();
  readonly #queue = new KeyedQueue();

  constructor(context: LunContext) {
    this.#context = context;
  }

  /** Throws QuorateError if this host cannot write to the LUN. `nodes` are all of the cluster's. */
  join(
    wwid: string,
    view: ViewName,
    mayRegister: () => Promise<boolean>,
    nodes: readonly NodeId[],
  ): Promise<Joined> {
    return this.#with(wwid, async (known) => {
      refuseSameKeys(this.#context.node, nodes);
      known.view = view;
      const isAllowed = await mayRegister();
      const { missing, problems, state } = await known.lun.register(view, isAllowed);
      if (isAllowed && problems.length > 0) known.failedAtMs = performance.now();
      const hasKey = keysOfNode(state.keys, this.#context.cluster, this.#context.node).length > 0;
      const isWaiting = hasKey && performance.now() < known.failedAtMs + FAILED_PATH_WAIT_MS;
      if (missing.length > 0 && !isWaiting) return { isBlocked: true, problems };
      const reserving = await this.#reserveIfDue(known, view, state, nodes).then(() => [], asProblem);
      return { isBlocked: false, problems: [...problems, ...reserving] };
    });
  }

  /**
   * A reservation fails the writes of every path without a key. So the first one waits until all hosts have finished
   * registering, or for a fence. One that has vanished is restored at once, because a fenced host may be waiting to write.
   */
  async #reserveIfDue(
    known: Known,
    view: ViewName,
    state: LunState,
    nodes: readonly NodeId[],
  ): Promise<void> {
    const isQuiet = known.keys === state.keys.join();
    known.keys = state.keys.join();
    known.lun.refuseOthers(state);
    const haveAll = nodes.every((node) => keysOfNode(state.keys, this.#context.cluster, node).length > 0);
    if (state.reservation !== "none") known.wasReserved = true;
    else if (known.wasReserved || (haveAll && isQuiet)) await known.lun.reserve(view);
  }

  /** Throws QuorateError unless this host can write to the LUN. */
  requireWritable(wwid: string): Promise<void> {
    return this.#with(wwid, async ({ lun }) => {
      const { keys, reservation } = await lun.read();
      if (reservation !== "none" && keysOfNode(keys, this.#context.cluster, this.#context.node).length === 0)
        throw notRegistered(wwid);
    });
  }

  fence(wwid: string, { nodes, spared, view }: StorageFence): Promise<void> {
    const { cluster, node } = this.#context;
    const order = JSON.stringify([nodes, spared, view]);
    return this.#with(wwid, async (known) => {
      // Most starts follow no failure, and all VMs of a failed host share one reset of the LUN.
      if (nodes.length === 0 || known.fenced === order) {
        const { keys, reservation } = await known.lun.read();
        const hasVictims = keysToPreempt(keys, cluster, [node, ...spared], view).length > 0;
        if (!hasVictims && (nodes.length === 0 || reservation === "all-registrants")) return;
      }
      if (known.view === null) throw notRegistered(wwid);
      await known.lun.fence(known.view, spared, view);
      Object.assign(known, { fenced: order, wasReserved: true });
    });
  }

  /** Forgets the other LUNs, so that a reservation which an administrator removes from them is not restored later. */
  keepOnly(wwids: readonly string[]): void {
    for (const wwid of this.#known.keys()) if (!wwids.includes(wwid)) this.#known.delete(wwid);
  }

  #with<Result>(wwid: string, act: (known: Known) => Promise<Result>): Promise<Result> {
    const known = this.#known.get(wwid) ?? {
      lun: new Lun(wwid, this.#context),
      ...{ view: null, keys: "", wasReserved: false, failedAtMs: Number.NEGATIVE_INFINITY, fenced: "" },
    };
    this.#known.set(wwid, known);
    return this.#queue.run(wwid, () => act(known));
  }
}

function refuseSameKeys(node: NodeId, nodes: readonly NodeId[]): void {
  const other = nodeWithSameKeys(node, nodes);
  if (other === undefined) return;
  throw new QuorateError(
    "CONFIG_INVALID",
    `The node ids ${node} and ${other} differ by a multiple of 65536, so their reservation keys would be the same.`,
    "Remove one of the two nodes, and add it with another id.",
  );
}

export function asProblem(error: unknown): QuorateError[] {
  if (error instanceof QuorateError) return [error];
  throw error;
}
