import {
  receivedCode,
  type VoterState,
  type CarriedVoterState,
  carryVoterState,
  type NodeId,
  type PeersMessage,
} from "@quorate/contracts";
import {
  type Heartbeat,
  type MembershipConfig,
  type MembershipEffect,
  type MembershipInput,
  type MembershipState,
  nextIncarnation,
  startMembership,
  stepMembership,
  timingOf,
  withOwnPart,
} from "../src/index.ts";

/** Several cores on one clock, with a network that a test can cut per direction and ring. */
export const TOKEN_MS = 1000;
export const T = TOKEN_MS * 1000;
export const TICK = T / 20;

export function configOf(
  self: NodeId,
  nodes: readonly NodeId[],
  rings: readonly number[] = [0],
): MembershipConfig {
  return {
    clusterName: "test",
    timing: timingOf(TOKEN_MS),
    peers: nodes.filter((node) => node !== self).map((node) => ({ node, rings })),
    isMulticast: false,
    witness: null,
    networks: [{ device: "vmbr0", addresses: ["10.0.0.100"] }],
  };
}

/** The short form of an evaluator whose peers all need the whole voter state. */
export const NO_SHORT_FORM = { text: "", isUrgent: false, echoes: [] };

export function voterStateOf(node: NodeId, atUs: number, more: Partial<VoterState> = {}): CarriedVoterState {
  return carryVoterState({
    node,
    name: { bootId: bootOf(node), atUs },
    changed: false,
    tokenMs: TOKEN_MS,
    term: 1,
    follows: null,
    master: false,
    released: null,
    preVote: null,
    preVoteFor: null,
    view: { term: 0, number: 0, members: [] },
    out: false,
    clean: null,
    stored: { term: 0, version: 1, digest: "a".repeat(64) },
    committed: null,
    able: { ok: true, code: receivedCode("able"), message: "able" },
    amnesic: false,
    votesSince: [1, 1],
    leaving: false,
    echoes: [],
    ...more,
  });
}

export function bootOf(node: NodeId, boot = 0): string {
  return (node * 16 + boot).toString(16).padStart(16, "0");
}

export interface Sent {
  from: NodeId;
  ring: number;
  counter: number;
  incarnation: number;
  heartbeat: Heartbeat;
}

interface Host {
  state: MembershipState;
  persisted: number | null;
  counters: Map<number, number>;
  effects: MembershipEffect[];
  frozen: boolean;
  queue: { input: MembershipInput }[];
  alive: boolean;
  nextTickUs: number;
}

/** The ring number that stands for the network of the probes. */
export const PROBES = 8;

export class World {
  nowUs = 10 * T;
  readonly hosts = new Map<NodeId, Host>();
  readonly cuts = new Set<string>();
  readonly wire: Sent[] = [];
  readonly nodes: readonly NodeId[];
  readonly rings: readonly number[];
  readonly ballots: boolean;
  /** The nodes that have the same view, and so send each other the short form. */
  readonly shareView = new Set<NodeId>();

  constructor(nodes: readonly NodeId[], rings: readonly number[] = [0], voterStates = false) {
    this.nodes = nodes;
    this.rings = rings;
    this.ballots = voterStates;
    for (const node of nodes) this.start(node);
  }

  /** Starts or restarts a node's process. With `lose`, its persisted incarnation is lost. */
  start(node: NodeId, options: { wallClockMs?: number; lose?: boolean; boot?: number } = {}): void {
    const persisted = options.lose === true ? null : (this.hosts.get(node)?.persisted ?? null);
    const wallClockMs = options.wallClockMs ?? this.nowUs / 1000;
    const outcome = startMembership({
      self: node,
      bootId: bootOf(node, options.boot),
      incarnation: nextIncarnation(persisted, wallClockMs),
      config: configOf(node, this.nodes, this.rings),
      nowUs: this.nowUs,
    });
    const host: Host = {
      state: outcome.state,
      persisted,
      counters: new Map(),
      effects: [],
      frozen: false,
      queue: [],
      alive: true,
      nextTickUs: this.nowUs + TICK,
    };
    this.hosts.set(node, host);
    this.#perform(node, host, outcome.effects);
  }

  host(node: NodeId): Host {
    const host = this.hosts.get(node);
    if (host === undefined) throw new Error(`no node ${node}`);
    return host;
  }

  kill(node: NodeId): void {
    this.host(node).alive = false;
  }

  freeze(node: NodeId): void {
    this.host(node).frozen = true;
  }

  /** Thaws a node. As in a real event loop, the timer fires before the waiting datagrams are read. */
  thaw(node: NodeId): void {
    const host = this.host(node);
    host.frozen = false;
    this.input(node, { kind: "tick" });
    for (const { input } of host.queue.splice(0)) {
      this.input(node, input.kind === "datagram" ? { ...input, receivedAtUs: this.nowUs } : input);
    }
    host.nextTickUs = this.nowUs + TICK;
  }

  cut(from: NodeId, to: NodeId, ring = 0): void {
    this.cuts.add(`${from}>${to}@${ring}`);
  }

  heal(): void {
    this.cuts.clear();
  }

  input(node: NodeId, input: MembershipInput): void {
    const host = this.host(node);
    if (!host.alive) return;
    if (host.frozen) {
      if (input.kind === "datagram") host.queue.push({ input });
      return;
    }
    const outcome = stepMembership(host.state, input, this.nowUs);
    host.state = outcome.state;
    this.#perform(node, host, outcome.effects);
  }

  deliver(to: NodeId, sent: Sent): void {
    this.input(to, {
      kind: "datagram",
      receivedAtUs: this.nowUs,
      envelope: {
        node: sent.from,
        incarnation: sent.incarnation,
        ring: sent.ring,
        counter: sent.counter,
      },
      heartbeat: sent.heartbeat,
    });
  }

  #perform(node: NodeId, host: Host, effects: readonly MembershipEffect[]): void {
    host.effects.push(...effects);
    for (const effect of effects) {
      if (effect.kind === "persist") {
        host.persisted = effect.incarnation;
        host.counters.clear();
      }
      if (effect.kind === "probe") this.#probe(node, host, effect);
      if (effect.kind !== "send") continue;
      for (const ring of this.rings) {
        const counter = (host.counters.get(ring) ?? 0) + 1;
        host.counters.set(ring, counter);
        const incarnation = effect.heartbeat.incarnation;
        const sent: Sent = { from: node, ring, counter, incarnation, heartbeat: effect.heartbeat };
        this.wire.push(sent);
        for (const to of this.nodes) {
          if (to === node || this.cuts.has(`${node}>${to}@${ring}`) || !this.hosts.has(to)) continue;
          const { short } = effect;
          const part = short?.parts.find(({ hears }) => hears.node === to);
          this.deliver(
            to,
            short === null || part === undefined
              ? sent
              : { ...sent, heartbeat: withOwnPart(short.shared, part) },
          );
        }
      }
    }
  }

  /** Delivers a probe. Node N listens at fe80::N on every interface. */
  #probe(node: NodeId, host: Host, effect: Extract<MembershipEffect, { kind: "probe" }>): void {
    const counter = (host.counters.get(PROBES) ?? 0) + 1;
    host.counters.set(PROBES, counter);
    const { device, addresses } = effect;
    const envelope = { node, incarnation: host.state.incarnation, ring: PROBES, counter };
    for (const to of this.nodes)
      if (addresses.includes(`fe80::${to}`) && !this.cuts.has(`${node}>${to}@${PROBES}`))
        this.input(to, { kind: "probe", receivedAtUs: this.nowUs, envelope, device });
  }

  /** Gives a node a new voter state from its evaluator. */
  vote(node: NodeId, isUrgent = false): void {
    const echoes = this.nodes
      .filter((each) => each !== node && this.shareView.has(node) && this.shareView.has(each))
      .map((each) => ({ node: each, text: `for ${each}` }));
    const short = { text: "short", isUrgent, echoes };
    this.input(node, { kind: "ballot", stampUs: this.nowUs, ballot: voterStateOf(node, this.nowUs), short });
  }

  run(forUs: number): void {
    const endUs = this.nowUs + forUs;
    while (this.nowUs < endUs) {
      this.nowUs += TICK / 2;
      for (const node of this.nodes) {
        const host = this.host(node);
        if (!host.alive || host.frozen) continue;
        if (this.ballots && this.nowUs % (2 * TICK) === 0) this.vote(node);
        if (this.nowUs >= host.nextTickUs) {
          this.input(node, { kind: "tick" });
          host.nextTickUs = host.state.health.nextTickUs;
        }
      }
    }
  }

  seen(by: NodeId, of: NodeId): { state: string; code: string } {
    const peer = this.host(by).state.peers.find((candidate) => candidate.node === of);
    if (peer === undefined) throw new Error(`${by} does not know ${of}`);
    return { state: peer.state, code: peer.reason.code };
  }

  states(by: NodeId): string {
    return this.host(by)
      .state.peers.map((peer) => `${peer.node}:${peer.state}`)
      .join(" ");
  }

  effectsOf<Kind extends MembershipEffect["kind"]>(
    node: NodeId,
    kind: Kind,
  ): Extract<MembershipEffect, { kind: Kind }>[] {
    return this.host(node).effects.filter(
      (effect): effect is Extract<MembershipEffect, { kind: Kind }> => effect.kind === kind,
    );
  }

  lastPeers(node: NodeId): PeersMessage {
    const effect = this.effectsOf(node, "publish-peers").at(-1);
    if (effect === undefined) throw new Error("nothing published");
    return effect.message;
  }
}
