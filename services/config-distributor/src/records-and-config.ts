/**
 * Ties the cluster's VM records to the configuration. A host stores a config revision only after it has the records of
 * the host that sent it, and only a host with the committed revision can be elected (ADR 51).
 */
import { type ConfigRef, type NodeId, QuorateError, quorumOf, type Reason } from "@quorate/contracts";
import {
  type RecordsCluster,
  type ConfigStoreLoop,
  type ConfigStoreState,
  sameContent,
  sameRef,
  type StoredRevision,
} from "@quorate/core-config";
import type { Bus } from "@quorate/runtime";
import type { Records } from "./records.ts";

const REQUEST_TIMEOUT_MS = 1000;

export class RecordsAndConfig {
  readonly #bus: Bus;
  readonly #records: Records;
  /** The newest revision that was seen committed with exactly the ref under which this host stores it. */
  #committed: ConfigRef | null = null;
  #needsBarriers = false;

  constructor(bus: Bus, records: Records) {
    this.#bus = bus;
    this.#records = records;
  }

  /** Passes the cluster's state on to the records. It is called after every step of the config store. */
  follow({ config, quorum, stored, self }: ConfigStoreState): void {
    this.#needsBarriers =
      config.witness !== undefined || config.nodes.filter(({ votes }) => votes > 0).length === 2;
    if (quorum === null) return;
    const isCommitted = quorum.committed !== null && sameRef(quorum.committed, stored.ref);
    if (isCommitted) this.#committed = stored.ref;
    const isUsed = config.machines !== undefined || this.#records.ref !== null;
    const cluster: RecordsCluster = {
      term: quorum.term,
      isMaster: isUsed && quorum.role === "master" && quorum.leader === self,
      isAmnesic: quorum.amnesic,
      hosts: config.nodes.map(({ id, votes }) => ({ id, votes })),
      // With `two_node` the configuration accepts one vote as a quorum, but two such quorums need not share a host.
      quorumVotes: quorumOf(config.totalVotes),
      hasWitness: config.witness !== undefined,
      members: quorum.view.members.map(({ node }) => node),
      isSettled: isCommitted && stored.ref.term === quorum.term && !quorum.joint,
    };
    this.#records.follow(cluster);
  }

  /** Fetches a revision from a host, and catches up with that host's records before it returns. Throws QuorateError. */
  async fetch(from: NodeId, asked: { term: number; ref: ConfigRef }, limitMs: number) {
    const answer = await this.#bus.request("config-distributor", "get", from, asked, limitMs);
    if (await this.#records.catchUp(from, answer.records ?? null)) return answer;
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `The VM records of node ${from} could not be fetched or stored, and the configuration needs them first.`,
      "It is tried again automatically. If that goes on, check the free space in the state directory.",
    );
  }

  /**
   * Catches up with the master's records before a restamped revision is stored. This host has the text already, so the
   * core does not fetch it. But the local text may come from a barrier that was never committed, and the master's from
   * a later barrier with other records. Throws QuorateError.
   */
  async beforeStoring({ ref, from, reason }: StoredRevision): Promise<void> {
    if (!this.#needsBarriers || this.#records.ref === null || reason.code !== "RESTAMPED") return;
    if (from === null || from === this.#bus.nodeId) return;
    if (this.#committed !== null && sameContent(this.#committed, ref)) return;
    await this.fetch(from, { term: ref.term, ref }, REQUEST_TIMEOUT_MS);
  }
}

/** Commits the unchanged configuration as a new version. Returns the term of the commit, or null if it failed. */
export function commitBarrier(loop: ConfigStoreLoop): Promise<number | null> {
  const { ref: base, text } = loop.state.stored;
  const reason: Reason = {
    code: "VM_RECORDS_COMMITTED",
    message:
      "Only the version number changed, so that no host without the latest VM command can become master.",
  };
  // The request is marked as forwarded so that it is never passed on to another master.
  const request = { base, text, reason, forwarded: true, renews: true };
  return new Promise((resolve) =>
    loop.propose(request, (result) => resolve(result.ok ? result.ref.term : null)),
  );
}
