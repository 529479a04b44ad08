/** Keeps the traffic of this host's copies encrypted (ADR 110). The kernel goes on with that while Quorate is down. */
import {
  type EncryptionAnswer,
  type EncryptionRequest,
  type EncryptionStages,
  ENCRYPTION_PROBE_PORT,
  type NodeConfig,
  type NodeId,
  QuorateError,
  type Reason,
  type Replication,
} from "@quorate/contracts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { BackgroundJob, serialQueue } from "@quorate/contracts/jobs";
import { type LinkPlan, planEncryption, type ReplicationState } from "@quorate/core-vm";
import { type Drbd, type IpsecKey, type IpsecState, stageOfPort } from "@quorate/host";
import { keyTableDigest } from "@quorate/runtime";
import { EncryptionProblems, type Harm } from "./encryption-problems.ts";
import { answerKey, keysOf, requestKey } from "./ipsec-keys.ts";

const REVIEW_MS = 5000;
const KEY_LIFETIME_MS = 3_600_000;

export interface EncryptionOptions {
  readonly node: NodeId;
  readonly drbd: Pick<Drbd, "ipsec" | "probe" | "resources">;
  nodes(): readonly NodeConfig[];
  records(): Iterable<Replication>;
  copies(): Pick<ReplicationState, "copies" | "hasInspected">;
  /** False if it is switched off, or this host is about to be downgraded. */
  isOn(): boolean;
  /** Only a report can say so. A host that is away is not older. */
  isOlder(peer: NodeId): boolean;
  ask(peer: NodeId, request: EncryptionRequest): Promise<EncryptionAnswer>;
  onReason(reason: Reason, replication: string): void;
}

/** A copy of this host, and the host of the other one. */
interface Link {
  readonly id: string;
  readonly port: number;
  readonly peer: NodeId | null;
  readonly connection: "standalone" | "connecting" | "connected";
}

interface Peer {
  /** Null while it does not answer. */
  stages: EncryptionStages | null;
  hasProbePassed: boolean;
  /** When this process last replaced the key with which it sends. */
  renewedAtMs: number;
}

export class Encryption {
  readonly #options: EncryptionOptions;
  readonly #job = new BackgroundJob(() => this.#review(), { everyMs: REVIEW_MS });
  /** For whatever changes the kernel. It never waits for a peer, which may be asking this host. */
  readonly #exclusively = serialQueue();
  readonly #peers = new Map<NodeId, Peer>();
  readonly #problems = new EncryptionProblems();
  #keyTable: string | undefined;
  #notListening: { error: unknown } | null = null;

  constructor(options: EncryptionOptions) {
    this.#options = options;
  }

  get problems(): Reason[] {
    return this.#problems.lasting();
  }

  start(): void {
    this.#job.run();
  }

  close(): void {
    void this.#job.close().then(() => this.#options.drbd.probe.close());
  }

  /** Returns once the copy cannot send in clear, unless it may. The keys follow. Throws QuorateError. */
  async beforeConnect(record: Replication): Promise<void> {
    const links = [this.#linkOf(record, "standalone")];
    await this.#exclusively(() => this.#apply(links)).catch((error: unknown) => {
      // A kernel without IPsec must not disconnect a pair that has never used it.
      if (links.some((link) => this.#plan({ keys: [], policies: [] }, link).isMarked)) throw error;
    });
    this.#job.run();
  }

  /** Throws QuorateError. */
  async answer({ from, stages, key }: EncryptionRequest): Promise<EncryptionAnswer> {
    const { ipsec } = this.#options.drbd;
    const [source, destination] = [this.#addressOf(from), this.#addressOf(this.#options.node)];
    if (source === null || destination === null || source === destination)
      throw new QuorateError(
        "NODE_UNKNOWN",
        `Node ${from} is not a peer of this host.`,
        "See: quorate nodes",
      );
    // A kernel that refuses the key must not hide that the peer is blocked.
    if (this.#hear(from, stages)) this.#job.run();
    const answer = await this.#exclusively(async () => {
      const state = await ipsec.read();
      const agreed = key && (await answerKey(ipsec, state, { source, destination }, key));
      return { stages: this.#stagesWith(from, state), key: agreed };
    });
    // A peer without a key has rebooted, and so lacks this host's too.
    if (key?.inUse === null) this.#job.run();
    return answer;
  }

  async #review(): Promise<void> {
    const { drbd, node } = this.#options;
    const ownAddress = this.#addressOf(node);
    if (ownAddress === null || !drbd.resources.hasHadCopies) return;
    const peers = new Set(this.#links().flatMap(({ peer }) => peer ?? []));
    this.#problems.keepOnly(peers);
    try {
      const state = await this.#exclusively(() => this.#repair(ownAddress));
      this.#notListening = null;
      // Copies that are encrypted already need keys, but no probe.
      if (peers.size > 0 && stageOfPort(state, ENCRYPTION_PROBE_PORT) === "required")
        await drbd.probe.listen(ownAddress).catch((error: unknown) => (this.#notListening = { error }));
      else drbd.probe.close();
      await Promise.all([...peers].map((peer) => this.#consult(peer, ownAddress, state)));
    } catch (error) {
      for (const peer of peers)
        this.#problems.note(peer, this.#isWanted(peer) ? { error } : null, this.#harmWith(peer));
    }
  }

  /** Sets all policies, and deletes the keys that must open nothing any more. */
  async #repair(ownAddress: string): Promise<IpsecState> {
    const { drbd, nodes, isOn } = this.#options;
    const links = this.#links();
    const state = await this.#apply(links, !isOn() && this.#knowsAllCopies());
    const keyTable = keyTableDigest(nodes());
    const hasNewHosts = keyTable !== (this.#keyTable ?? keyTable);
    const isKept = ({ source, destination }: IpsecKey) => {
      const other = source === ownAddress ? destination : source;
      const peer = nodes().find(({ id }) => this.#addressOf(id) === other)?.id;
      if (peer === undefined) return false;
      // A connected peer replaces its keys without a gap. Any other may no longer be the host that it was.
      if (!links.some((link) => link.peer === peer && link.connection === "connected"))
        return isOn() && !hasNewHosts;
      const { stages } = this.#peer(peer);
      return isOn() || stages === null || [stages, this.#stagesWith(peer, state)].some(isAnyEncrypted);
    };
    const keys = this.#knowsAllCopies() || isOn() ? state.keys.filter(isKept) : state.keys;
    await drbd.ipsec.deleteKeys(state.keys.filter((key) => !keys.includes(key)));
    if (hasNewHosts) for (const peer of this.#peers.values()) peer.renewedAtMs = Number.NEGATIVE_INFINITY;
    this.#keyTable = keyTable;
    return { ...state, keys };
  }

  /** Returns the kernel's state afterwards. With `endsOthers`, the policies of all other ports are deleted. */
  async #apply(links: readonly Link[], endsOthers = false): Promise<IpsecState> {
    const { drbd, node, onReason } = this.#options;
    const ownAddress = this.#addressOf(node) ?? "";
    const state = await drbd.ipsec.read();
    const planned = links.map((link) => ({
      ...{ ...link, ...this.#plan(state, link), ownAddress },
      peerAddress: link.peer === null ? null : this.#addressOf(link.peer),
    }));
    const probes = planned.flatMap((link) =>
      link.peer !== null && this.#isWanted(link.peer)
        ? { ...link, port: ENCRYPTION_PROBE_PORT, stage: "required" as const }
        : [],
    );
    const former = (endsOthers ? state.policies : []).flatMap(({ port }) =>
      links.some((link) => link.port === port)
        ? []
        : { ownAddress, peerAddress: null, port, stage: "clear" as const },
    );
    await drbd.ipsec.setStages(state, [...planned, ...probes, ...former]);
    for (const { id, isMarked } of planned) {
      if (drbd.resources.encryptionOf(id).isMarked === isMarked) continue;
      await drbd.resources.markEncrypted(id, isMarked);
      const message = `The traffic of its replicated disks is ${isMarked ? "encrypted from now on" : "no longer encrypted"}.`;
      onReason({ code: isMarked ? "DISKS_ENCRYPTED" : "DISKS_IN_CLEAR", message }, id);
    }
    const isSame = [...planned, ...probes, ...former].every(
      ({ port, stage }) => stageOfPort(state, port) === stage,
    );
    return isSame ? state : drbd.ipsec.read();
  }

  #plan(state: IpsecState, { id, port, peer, connection }: Link): LinkPlan {
    const { isMarked, hasConnected } = this.#options.drbd.resources.encryptionOf(id);
    const { stages = null, hasProbePassed = false } = peer === null ? {} : this.#peer(peer);
    return planEncryption({
      isWanted: this.#isWanted(peer),
      stage: stageOfPort(state, port),
      peerStage: stages?.[id] ?? null,
      isMarked,
      isNew: !hasConnected && connection === "standalone",
      isConnected: connection === "connected",
      hasProbePassed,
      isFailing: peer !== null && this.#problems.lasts(peer),
    });
  }

  /** Tells the peer this host's stages, renews the key with which this host sends, and probes if anything waits for that. */
  async #consult(node: NodeId, ownAddress: string, state: IpsecState): Promise<void> {
    const { drbd, isOn, isOlder } = this.#options;
    const [peer, peerAddress] = [this.#peer(node), this.#addressOf(node)];
    const note = (cause: Parameters<EncryptionProblems["note"]>[1]) =>
      this.#problems.note(node, isOn() ? cause : null, this.#harmWith(node));
    peer.hasProbePassed = false;
    if (peerAddress === null || isOlder(node)) {
      peer.stages = null;
      return note(peerAddress === null ? null : "older");
    }
    const direction = { source: ownAddress, destination: peerAddress };
    const stages = this.#stagesWith(node, state);
    const needsKey = isOn() || isAnyEncrypted(stages);
    if (!needsKey && keysOf(state, direction).length === 0) return note(null);
    try {
      const isDue = performance.now() >= peer.renewedAtMs + KEY_LIFETIME_MS;
      const { request, install } = requestKey(drbd.ipsec, state, direction, isDue);
      const answer = await this.#options.ask(node, {
        from: this.#options.node,
        stages,
        key: needsKey ? request : undefined,
      });
      const { key } = answer;
      if (key !== undefined) {
        await this.#exclusively(() => install(key));
        peer.renewedAtMs = performance.now();
      }
      if (this.#hear(node, answer.stages)) return this.#job.run();
    } catch (error) {
      if (error instanceof QuorateError && error.code.startsWith("TOOL_")) return note({ error });
      peer.stages = null;
      // A peer that does not answer is a problem of its own.
      return note(null);
    }
    // A peer that does not have its copy yet answers no probe.
    const shared = this.#links().filter(({ id }) => peer.stages?.[id] !== undefined);
    const isAnyClear = shared.some(({ id }) => !isEncrypted(stages[id]) || !isEncrypted(peer.stages?.[id]));
    if (!isOn() || (!isAnyClear && shared.every(({ connection }) => connection === "connected")))
      return note(null);
    if (isAnyClear && this.#notListening !== null) return note(this.#notListening);
    peer.hasProbePassed = await drbd.probe.passes(ownAddress, peerAddress);
    note(peer.hasProbePassed ? null : { blocked: [ownAddress, peerAddress] });
    if (peer.hasProbePassed && !Object.values(stages).every(isEncrypted)) this.#job.run();
  }

  /** Returns whether that is news. */
  #hear(node: NodeId, stages: EncryptionStages): boolean {
    const peer = this.#peer(node);
    const isNews = JSON.stringify(peer.stages) !== JSON.stringify(stages);
    peer.stages = stages;
    return isNews;
  }

  #links(): Link[] {
    return [...this.#options.records()].flatMap((record) => {
      const seen = this.#seen(record.id);
      return seen === null ? [] : this.#linkOf(record, seen.connection);
    });
  }

  #linkOf({ id, port, copies }: Replication, connection: Link["connection"]): Link {
    return {
      id,
      port,
      connection,
      peer: copies.find(({ node }) => node !== this.#options.node)?.node ?? null,
    };
  }

  #seen(id: string) {
    return this.#options.copies().copies[id]?.seen ?? null;
  }

  #knowsAllCopies(): boolean {
    const { hasInspected, copies } = this.#options.copies();
    return (
      hasInspected && Object.values(copies).every(({ seen, record }) => seen === null || record !== null)
    );
  }

  #stagesWith(peer: NodeId, state: IpsecState): EncryptionStages {
    const links = this.#links().filter((link) => link.peer === peer);
    const stageOf = ({ id, port }: Link) => {
      const { isMarked, hasConnected } = this.#options.drbd.resources.encryptionOf(id);
      const stage = stageOfPort(state, port);
      return stage === "clear" && hasConnected && !isMarked && this.#problems.lasts(peer) ? "blocked" : stage;
    };
    return Object.fromEntries(links.map((link) => [link.id, stageOf(link)]));
  }

  /** The worst that a failure does to the copies that this host shares with the peer. */
  #harmWith(peer: NodeId): Harm {
    const links = this.#links().filter((link) => link.peer === peer);
    const marked = links.filter(({ id }) => this.#options.drbd.resources.encryptionOf(id).isMarked);
    const isCutOff = marked.some(({ connection }) => connection !== "connected");
    return isCutOff || marked.length === links.length ? "cut-off" : "clear";
  }

  #isWanted(peer: NodeId | null): boolean {
    return this.#options.isOn() && (peer === null || !this.#options.isOlder(peer));
  }

  #peer(node: NodeId): Peer {
    return this.#peers.getOrInsert(node, {
      stages: null,
      hasProbePassed: false,
      renewedAtMs: Number.NEGATIVE_INFINITY,
    });
  }

  #addressOf(node: NodeId): string | null {
    const address = this.#options.nodes().find(({ id }) => id === node)?.addresses[0];
    return address === undefined ? null : normaliseAddress(address);
  }
}

function isAnyEncrypted(stages: EncryptionStages): boolean {
  return Object.values(stages).some(isEncrypted);
}

function isEncrypted(stage: EncryptionStages[string] | undefined): boolean {
  return stage === "sending" || stage === "required";
}
