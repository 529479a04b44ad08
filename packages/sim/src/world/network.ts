import { type ClusterConfig, type NodeId, WITNESS_RING } from "@quorate/contracts";
import { type Envelope, type Heartbeat, type ShortHeartbeats, withOwnPart } from "@quorate/core-membership";
import type { ClusterSetup } from "../options.ts";
import { Random } from "../random.ts";
import type { Noise } from "../schedule.ts";
import { BEFORE_START_US, type Time } from "./timeline.ts";

const RECORDED_LIMIT = 128;
const DELAY_MIN_US = 100;
const DELAY_MAX_US = 700;
/** Greater than every ring number, including the witness's. */
const RINGS = WITNESS_RING + 1;

/** `heartbeat` is null for a probe on the network of the cluster address. */
export type Datagram = { envelope: Envelope; heartbeat: Heartbeat | null; short?: ShortHeartbeats | null };

/** The form of the heartbeat that was sealed for `node`. */
export function heartbeatFor({ heartbeat, short }: Datagram, node: NodeId): Heartbeat | null {
  const part = short?.parts.find(({ hears }) => hears.node === node);
  return short == null || part === undefined ? heartbeat : withOwnPart(short.shared, part);
}

/** The parts of a host that the network uses. */
type Endpoint = {
  readonly id: NodeId;
  readonly up: boolean;
  readonly kernel: { readonly carrier: boolean };
  datagram(datagram: Datagram): void;
};

export type NetworkDeps = {
  hosts: ReadonlyMap<NodeId, Endpoint>;
  noise(): Noise;
  tokenUs: number;
  noiseSeed: number;
  changed(): void;
  /** Called for every datagram when it is sent. */
  sent(datagram: Datagram): void;
};

/** A datagram that takes longer than this many tokens counts as delayed. */
const DELAYED_TOKENS = 0.3;

/**
 * The UDP network for heartbeats. On each ring and in each direction, datagrams may be delayed, duplicated, reordered,
 * replayed or lost.
 */
export class Network {
  /** Extra loss and delay by node. The entry for 0 applies to all nodes. */
  readonly lossBy = new Map<NodeId, number>();
  readonly delayBy = new Map<NodeId, number>();
  /** Delayed datagrams may arrive until this time. */
  delayedUntilUs = BEFORE_START_US;
  private readonly cuts = new Map<number, number>();
  private readonly links = new Map<number, Random>();
  private readonly senders = new Map<NodeId, Sender>();
  private readonly time: Time;
  private readonly deps: NetworkDeps;

  constructor(time: Time, deps: NetworkDeps) {
    this.time = time;
    this.deps = deps;
  }

  /** Adds or removes a cut. Cuts are counted, so a link works again only when all of them have been removed. */
  cut(from: NodeId, to: NodeId, ring: number, by: 1 | -1): void {
    const key = linkKey(from, to, ring);
    const count = (this.cuts.get(key) ?? 0) + by;
    if (count > 0) this.cuts.set(key, count);
    else this.cuts.delete(key);
    this.deps.changed();
  }

  healAll(): void {
    this.cuts.clear();
    this.lossBy.clear();
    this.delayBy.clear();
    this.deps.changed();
  }

  carries(from: NodeId, to: NodeId, ring: number): boolean {
    const hosts = this.deps.hosts;
    const plugged = (node: NodeId) => ring !== 0 || hosts.get(node)?.kernel.carrier !== false;
    return !this.cuts.has(linkKey(from, to, ring)) && plugged(from) && plugged(to);
  }

  /** Whether the link works in both directions. */
  joins(left: NodeId, right: NodeId, ring: number): boolean {
    return this.carries(left, right, ring) && this.carries(right, left, ring);
  }

  /** Whether every datagram that arrives was sent just before, because no delay, duplication or replay is active. */
  get isPrompt(): boolean {
    const { late, duplicate, replay } = this.deps.noise();
    return late + duplicate + replay === 0 && this.delayBy.values().every((delayUs) => delayUs === 0);
  }

  /** Whether any ring works in both directions, as a TCP connection needs. */
  connects(left: NodeId, right: NodeId, { rings, addressApart, witness }: ClusterSetup): boolean {
    if (left === witness || right === witness) return this.joins(left, right, WITNESS_RING);
    for (let ring = addressApart === true ? 1 : 0; ring < rings; ring += 1)
      if (this.joins(left, right, ring)) return true;
    return false;
  }

  send(from: NodeId, datagram: Datagram, config: ClusterConfig): void {
    this.deps.sent(datagram);
    this.record(from, datagram);
    const multicast = config.transport === "udp";
    const { loss, replay } = this.deps.noise();
    if (multicast && this.sender(from).out.chance(loss + this.lossOf(from))) return;
    for (const host of this.deps.hosts.values()) {
      if (host.id === from) continue;
      if (!multicast && !config.nodes.some((node) => node.id === host.id)) continue;
      this.carry(from, host, datagram, !multicast);
    }
    if (replay > 0 && this.sender(from).replay.chance(replay)) this.replay(from, 1);
  }

  /** Sends to the given nodes only. Probes and the heartbeats between the witness and the hosts use this. */
  sendTo(from: NodeId, datagram: Datagram, to: readonly NodeId[]): void {
    this.deps.sent(datagram);
    for (const host of this.deps.hosts.values())
      if (to.includes(host.id)) this.carry(from, host, datagram, true);
  }

  /** Sends `count` of the node's recorded datagrams again. */
  replay(from: NodeId, count: number): void {
    const { recorded, replay: random } = this.sender(from);
    for (let index = 0; index < count && recorded.length > 0; index += 1) {
      const datagram = random.pick(recorded);
      for (const host of this.deps.hosts.values())
        if (host.id !== from) this.carry(from, host, datagram, false);
    }
  }

  private carry(from: NodeId, to: Endpoint, datagram: Datagram, losesOwn: boolean): void {
    const { ring } = datagram.envelope;
    if (!to.up || !this.carries(from, to.id, ring)) return;
    const random = this.link(from, to.id, ring);
    const { loss, late, duplicate } = this.deps.noise();
    const lossRate = (losesOwn ? loss + this.lossOf(from) : 0) + (this.lossBy.get(to.id) ?? 0);
    // All four values are always drawn, so that removing a fault from the schedule does not change the rest of the
    // noise.
    const isLost = random.chance(lossRate);
    const isLate = random.chance(late);
    const isDoubled = random.chance(duplicate);
    const isDoubleLate = random.chance(0.5);
    if (isLost) return;
    this.arrive(to, datagram, this.delayUs(random, from, to.id, isLate));
    if (isDoubled) this.arrive(to, datagram, this.delayUs(random, from, to.id, isDoubleLate));
  }

  private arrive(to: Endpoint, datagram: Datagram, delayUs: number): void {
    if (delayUs > DELAYED_TOKENS * this.deps.tokenUs)
      this.delayedUntilUs = Math.max(this.delayedUntilUs, this.time.nowUs + delayUs);
    this.time.after(delayUs, () => to.datagram(datagram));
  }

  private delayUs(random: Random, from: NodeId, to: NodeId, isLate: boolean): number {
    const usualUs = random.between(DELAY_MIN_US, DELAY_MAX_US);
    const extraUs = (this.delayBy.get(0) ?? 0) + (this.delayBy.get(from) ?? 0) + (this.delayBy.get(to) ?? 0);
    const lateUs = isLate ? random.between(0, 3 * this.deps.tokenUs) : 0;
    return usualUs + lateUs + (extraUs > 0 ? random.between(0, extraUs) : 0);
  }

  private lossOf(node: NodeId): number {
    return (this.lossBy.get(0) ?? 0) + (this.lossBy.get(node) ?? 0);
  }

  private stream(name: string): Random {
    return Random.forked(this.deps.noiseSeed, `link ${name}`);
  }

  private sender(from: NodeId): Sender {
    let sender = this.senders.get(from);
    if (sender === undefined) {
      const stream = (name: string) => this.stream(`${name} ${from}`);
      sender = { out: stream("out"), replay: stream("replay"), record: stream("record"), recorded: [] };
      this.senders.set(from, sender);
    }
    return sender;
  }

  private link(from: NodeId, to: NodeId, ring: number): Random {
    const key = linkKey(from, to, ring);
    let random = this.links.get(key);
    if (random === undefined) {
      random = this.stream(`${from}>${to}@${ring}`);
      this.links.set(key, random);
    }
    return random;
  }

  private record(from: NodeId, datagram: Datagram): void {
    const { recorded, record } = this.sender(from);
    // A new datagram replaces a random one, so that some old ones stay available for a long time.
    if (recorded.length < RECORDED_LIMIT) recorded.push(datagram);
    else recorded[record.between(0, RECORDED_LIMIT - 1)] = datagram;
  }
}

/** One host's random streams, and a sample of the datagrams that it has sent. */
type Sender = { out: Random; replay: Random; record: Random; recorded: Datagram[] };

function linkKey(from: NodeId, to: NodeId, ring: number): number {
  return (from * 0x1_0000 + to) * RINGS + ring;
}
