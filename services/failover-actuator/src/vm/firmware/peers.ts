import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { isNewer, type KnownIndex, knownIndex } from "./rules.ts";
import type { FirmwareStore } from "./store.ts";

const SERVICE = "failover-actuator";
const TIMEOUT_MS = 2000;
const EMPTY = knownIndex({ revision: "", entries: [], failing: [] });

/** Tracks which firmware versions the other hosts have, and fetches them. */
export class FirmwarePeers {
  readonly indexes = new Map<NodeId, KnownIndex>();
  readonly #bus: Bus;
  readonly #store: FirmwareStore;
  readonly #changed: () => void;
  /** The latest revision announced by each host whose index is being fetched. */
  readonly #fetching = new Map<NodeId, string>();

  constructor(bus: Bus, store: FirmwareStore, changed: () => void) {
    this.#bus = bus;
    this.#store = store;
    this.#changed = changed;
  }

  /** Fetches a host's index if it has a new revision. An empty revision stands for an empty index. */
  onRevision(node: NodeId, revision: string): void {
    if (this.#fetching.has(node)) this.#fetching.set(node, revision);
    else if (revision === "") this.indexes.set(node, EMPTY);
    else if (revision !== this.indexes.get(node)?.revision) void this.#fetchIndex(node, revision);
  }

  /** Notifies these hosts of a new revision at once. Otherwise they learn of it from the next report. */
  notify(nodes: readonly NodeId[], revision: string): void {
    const body = { node: this.#bus.nodeId, revision };
    for (const node of nodes)
      void orNull(this.#bus.request(SERVICE, "machine-firmware-changed", node, body, TIMEOUT_MS));
  }

  /**
   * Stores that host's state of the VM if it is newer. Returns whether the host answered. Throws QuorateError
   * DISK_FULL.
   */
  async fetch(node: NodeId, uuid: string): Promise<boolean> {
    const body = { uuid, after: this.#store.header(uuid)?.version ?? null };
    const answer = await orNull(this.#bus.request(SERVICE, "machine-firmware", node, body, TIMEOUT_MS));
    if (answer?.state?.uuid === uuid) await this.#store.put(answer.state);
    return answer !== null;
  }

  /** The hosts among `nodes` whose index has a newer version of the VM than this host. */
  ahead(uuid: string, nodes: readonly NodeId[]): NodeId[] {
    const own = this.#store.header(uuid)?.version;
    return nodes.filter((node) => isNewer(this.indexes.get(node)?.versions.get(uuid), own));
  }

  async #fetchIndex(node: NodeId, revision: string): Promise<void> {
    this.#fetching.set(node, revision);
    const answer = await orNull(this.#bus.request(SERVICE, "machine-firmware-index", node, {}, TIMEOUT_MS));
    const latest = this.#fetching.get(node) ?? revision;
    this.#fetching.delete(node);
    // The host's next report causes another attempt.
    if (answer === null) return void this.indexes.delete(node);
    this.indexes.set(node, knownIndex(answer.index));
    this.#changed();
    if (latest !== revision) this.onRevision(node, latest);
  }
}

async function orNull<Answer>(request: Promise<Answer>): Promise<Answer | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}
