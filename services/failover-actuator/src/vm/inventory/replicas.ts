import { type ClusterConfig, type NodeId, QuorateError } from "@quorate/contracts";
import type { StoredRecord } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";

const REQUEST_TIMEOUT_MS = 2000;

/** Queries the replicas of the nodes' VM records, which remain available when a node has failed. */
export class Replicas {
  readonly #bus: Bus;
  readonly #config: () => ClusterConfig;
  readonly #logFailure: (error: unknown, what: string) => void;

  constructor(bus: Bus, config: () => ClusterConfig, logFailure: (error: unknown, what: string) => void) {
    this.#bus = bus;
    this.#config = config;
    this.#logFailure = logFailure;
  }

  /** Returns every node's records, or null if no replica is reachable. */
  async records(): Promise<StoredRecord[] | null> {
    const own = this.#bus.nodeId;
    const recordHolders = this.#config().nodes.flatMap(({ id, replication }) => (replication ? [id] : []));
    // The local replica is tried first, which saves a network round trip.
    for (const node of recordHolders.toSorted(
      (left, right) => Number(right === own) - Number(left === own),
    )) {
      try {
        const answer = await this.#bus.request(
          "config-distributor",
          "inventory",
          node,
          {},
          REQUEST_TIMEOUT_MS,
        );
        if ("records" in answer) return answer.records;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        this.#logFailure(error, `node ${node} does not give its replica of the inventories`);
      }
    }
    return null;
  }

  /**
   * Fetches a definition from a node or, if `node` is null, from this host's replica. Returns null if it is
   * unavailable.
   */
  async definition(digest: string, node: NodeId | null): Promise<string | null> {
    const service = node === null ? "config-distributor" : "failover-actuator";
    const asked = node ?? this.#bus.nodeId;
    try {
      const answer = await this.#bus.request(
        service,
        "machine-definition",
        asked,
        { digest },
        REQUEST_TIMEOUT_MS,
      );
      return "xml" in answer ? answer.xml : null;
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }
}
