/**
 * How the cluster's records rest on the configuration. No host stores a configuration before it has the records of the
 * host from which that came, and only a host with the committed configuration can be elected (ADR 51).
 */
import { type ConfigRef, type NodeId, QuorateError, quorumOf } from "@quorate/contracts";
import {
  type RecordsCluster,
  type ConfigStoreLoop,
  type ConfigStoreState,
  sameContent,
  sameRef,
  type StoredDocument,
} from "@quorate/core-config";
import type { Bus } from "@quorate/runtime";
import type { Records } from "./records.ts";

const ASK_LIMIT_MS = 1000;

export class RecordsAndConfig {
  readonly #bus: Bus;
  readonly #records: Records;
  /** The newest configuration that was seen committed under the stamp that it has here. */
  #committed: ConfigRef | null = null;
  #needsBarriers = false;

  constructor(bus: Bus, records: Records) {
    this.#bus = bus;
    this.#records = records;
  }

  /** After every step of the configuration. */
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
      // With `two_node` the configuration calls one vote a quorum, but two such quorums share no host.
      quorumVotes: quorumOf(config.totalVotes),
      hasWitness: config.witness !== undefined,
      members: quorum.view.members.map(({ node }) => node),
      isSettled: isCommitted && stored.ref.term === quorum.term && !quorum.joint,
    };
    this.#records.follow(cluster);
  }

  /** Asks for a document, and gets the records of that host before it answers. Throws QuorateError. */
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
   * A master's text that this host has already is stored without a fetch. But this host's copy may be from a barrier that
   * was never committed, and the master's from a later one with other records. Throws QuorateError.
   */
  async beforeStoring({ ref, from, reason }: StoredDocument): Promise<void> {
    if (!this.#needsBarriers || this.#records.ref === null || reason.code !== "RESTAMPED") return;
    if (from === null || from === this.#bus.nodeId) return;
    if (this.#committed !== null && sameContent(this.#committed, ref)) return;
    await this.fetch(from, { term: ref.term, ref }, ASK_LIMIT_MS);
  }
}

/** Commits the configuration unchanged as a new version. Answers with the term of that commit, or null. */
export function commitBarrier(loop: ConfigStoreLoop): Promise<number | null> {
  const { ref: base, text } = loop.state.stored;
  const reason = {
    code: "VM_RECORDS_COMMITTED",
    message:
      "Only the version number changed, so that no host without the latest VM command can become master.",
  };
  // As forwarded, it is never passed on to another master.
  const request = { base, text, reason, forwarded: true, renews: true };
  return new Promise((resolve) =>
    loop.propose(request, (result) => resolve(result.ok ? result.ref.term : null)),
  );
}
