import {
  memoized,
  type Network,
  type NodeId,
  nodesText,
  type Reason,
  WITNESS_RING,
} from "@quorate/contracts";
import type { Observation, Observed } from "./heartbeat.ts";
import { silenceSince } from "./failure-detector.ts";
import { ambiguousAddresses } from "./probes.ts";
import { ageInRest } from "./short-heartbeats.ts";
import type { Instant, MembershipState, PeerRecord, PendingPartition } from "./state.ts";
import type { StepContext } from "./context.ts";

/**
 * Tracks which hosts reach each other on each network. Every heartbeat reports which hosts its sender hears, on each
 * ring or by probes, so every node has the whole table. What a host does not report is unknown, and never counts as a
 * fault.
 */

/**
 * Re-evaluates every network. A healed partition counts at once. A new one must last for a while first, because hosts
 * notice a dead switch one after the other, and the last to notice is no better placed.
 */
export function evaluateNetworks({ state, nowUs, effects, reasons }: StepContext): void {
  const pendingPartitions: PendingPartition[] = [];
  const networks = state.config.networks.map((network): Network => {
    const { device } = network;
    const known = state.networks.find((each) => each.device === device);
    const { ring, sides, unknown } = groupsOn(state, device, nowUs);
    const groups = withWitness(state, sides, nowUs);
    const seen: Network = { device, addresses: [...network.addresses], ring, ...groups, unknown };
    if (!isShared(seen, known)) return { ...seen, sides: [], unknown: allNodes(seen) };
    const text = sidesText(seen);
    const before = known === undefined ? null : sidesText(known);
    if (text !== null && text !== before) {
      const sinceUs = state.pendingPartitions.find((each) => each.device === device)?.sinceUs ?? nowUs;
      if (nowUs < sinceUs + state.config.timing.partitionDelayUs) {
        pendingPartitions.push({ device, sinceUs });
        return known ?? { ...seen, sides: [], unknown: allNodes(seen) };
      }
    }
    if (text !== before) {
      const reason = reasonOf(seen);
      effects.push({ kind: "reach-changed", device, old: before, new: text, reason });
      reasons.push(reason);
    }
    return seen;
  });
  state.networks = networks;
  state.pendingPartitions = pendingPartitions;
}

/** Two hosts that do not reach each other are a tie. It goes against this one if only the other hears the witness. */
function withWitness(
  state: MembershipState,
  sides: NodeId[][],
  nowUs: number,
): Pick<Network, "sides" | "hasWitnessFirst"> {
  if (sides.length !== 2) return { sides };
  const { self, config, peers } = state;
  const witness = peers.find(({ node }) => node === config.witness);
  if (witness?.state !== "failed" || nowUs < witness.sinceUs + config.timing.partitionDelayUs)
    return { sides };
  const [own = [], others = []] = sides[0]?.includes(self) === true ? sides : sides.toReversed();
  const hearsWitness = (peer: PeerRecord) =>
    others.includes(peer.node) &&
    hearingOf(state, peer, { device: "", ring: WITNESS_RING }, nowUs)(witness.node);
  return own.length === others.length && peers.some(hearsWitness)
    ? { sides: [others, own], hasWitnessFirst: true }
    : { sides };
}

/**
 * Whether a network is expected to connect hosts. A bridge of VMs may be host-local on purpose, so it counts only once
 * two hosts have reached each other on it.
 */
function isShared({ addresses, sides }: Network, known: Network | undefined): boolean {
  return addresses.length > 0 || (known?.sides.length ?? 0) > 0 || sides.some((side) => side.length > 1);
}

/** Formats a partition as "4 8 | 2". Null when all hosts with known reach are connected. */
function sidesText({ sides }: Network): string | null {
  const sorted = sides.toSorted((one, other) => other.length - one.length || (one[0] ?? 0) - (other[0] ?? 0));
  return sides.length < 2 ? null : sorted.map((side) => side.join(" ")).join(" | ");
}

function allNodes({ sides, unknown }: Network): NodeId[] {
  return [...sides.flat(), ...unknown].sort((left, right) => left - right);
}

function reasonOf(network: Network): Reason {
  const { device, sides } = network;
  const text = sidesText(network);
  if (text === null)
    return { code: "network-whole", message: `On ${device} all hosts reach each other.`, facts: { device } };
  const [first, ...others] = sides.map(nodesText);
  return {
    code: "network-parted",
    message: `On ${device} ${first} cannot reach ${others.join(", nor ")}.`,
    facts: { device, sides: text },
  };
}

type Observer = { readonly node: NodeId; readonly hears: (node: NodeId) => boolean };

function groupsOn(
  state: MembershipState,
  device: string,
  nowUs: number,
): Pick<Network, "ring" | "sides" | "unknown"> {
  const { self } = state;
  const own = state.observes.find((each) => each.device === device);
  const ring = own !== undefined && "ring" in own ? own.ring : null;
  const present = state.peers.filter((peer) => peer.state === "joined");
  const ambiguous = own !== undefined && "address" in own ? ambiguousAddresses(state) : null;
  const isAmbiguous = (observed: Observed) =>
    "address" in observed && ambiguous?.has(observed.address) === true;
  if (own === undefined || isAmbiguous(own) || isNew(state, state.observesSinceUs, nowUs)) {
    return { ring, sides: [], unknown: [self, ...present.map(({ node }) => node)].sort((a, b) => a - b) };
  }
  const observers: Observer[] = [];
  const unknown: NodeId[] = [];
  for (const peer of present) {
    const theirs = peer.observes.find((each) => each.device === device);
    const sinceUs = Math.max(peer.sinceUs, peer.observesSinceUs);
    // A peer that observes this network by another method does not hear this node's packets, even if the network works.
    if (
      theirs === undefined ||
      !isSameMethod(own, theirs) ||
      isAmbiguous(theirs) ||
      isNew(state, sinceUs, nowUs)
    )
      unknown.push(peer.node);
    else observers.push({ node: peer.node, hears: hearingOf(state, peer, theirs, nowUs) });
  }
  const before = observers.findLastIndex(({ node }) => node < self);
  observers.splice(before + 1, 0, { node: self, hears: ownHearing(state, own, nowUs) });
  return { ring, sides: sidesOf(observers), unknown };
}

function isSameMethod(own: Observed, theirs: Observation): boolean {
  return "ring" in own ? "ring" in theirs && own.ring === theirs.ring : "address" in theirs;
}

/** Whether observation began at most a token ago, which is too recent to know which hosts are heard. */
function isNew(state: MembershipState, sinceUs: number, nowUs: number): boolean {
  return nowUs - sinceUs <= state.config.timing.deadUs;
}

/** Tests whether this node has heard a given node on the network within the failure timeout. */
function ownHearing(state: MembershipState, own: Observed, nowUs: number): Observer["hears"] {
  const limitUs = state.config.timing.deadUs * state.health.timeoutMultiplier;
  const heardOf = ({ links, probes }: PeerRecord): Instant | null =>
    "ring" in own
      ? (links.find(({ ring }) => ring === own.ring)?.heard ?? null)
      : (probes.find(({ device }) => device === own.device)?.heard ?? null);
  return (node) => {
    const peer = entryOf(state.peers, node);
    const instant = peer === undefined ? null : heardOf(peer);
    return instant !== null && silenceSince(instant, nowUs, state) <= limitUs;
  };
}

/** Tests whether a peer has heard a given node on the network within the failure timeout, by its newest heartbeat. */
function hearingOf(
  state: MembershipState,
  peer: PeerRecord,
  theirs: Observation,
  nowUs: number,
): Observer["hears"] {
  const limitUs = state.config.timing.deadUs * state.health.timeoutMultiplier;
  let reportAgeUs = Infinity;
  for (const { heard } of peer.links)
    if (heard !== null) reportAgeUs = Math.min(reportAgeUs, silenceSince(heard, nowUs, state));
  const rest = "ring" in theirs ? peer.hearsRest.find(({ ring }) => ring === theirs.ring) : theirs.rest;
  return (node) => {
    const reported =
      "ring" in theirs
        ? entryOf(peer.hears, node)?.links.find(({ ring }) => ring === theirs.ring)
        : entryOf(theirs.hears, node);
    return (reported?.ageUs ?? ageInRest(rest, node)) + reportAgeUs <= limitUs;
  };
}

/** Longer lists get an index, because in a partition every node is looked up in every other node's list. */
const SHORT_LIST = 8;
const indexOfNodes = memoized(
  (list: readonly { node: NodeId }[]) => new Map(list.map(({ node }, index) => [node, index])),
);

function entryOf<Entry extends { node: NodeId }>(list: readonly Entry[], node: NodeId): Entry | undefined {
  if (list.length <= SHORT_LIST) return list.find((each) => each.node === node);
  return list[indexOfNodes(list).get(node) ?? -1];
}

function hearEachOther(one: Observer, other: Observer): boolean {
  return one.hears(other.node) && other.hears(one.node);
}

/**
 * Groups the nodes that hear each other in both directions, directly or through others. Input and groups are sorted by
 * node, and the largest group comes first.
 */
function sidesOf(observers: readonly Observer[]): NodeId[][] {
  const [first] = observers;
  if (first !== undefined && observers.every((other) => other === first || hearEachOther(first, other)))
    return [observers.map(({ node }) => node)];
  let left = observers;
  const sides: NodeId[][] = [];
  while (left.length > 0) {
    const side: Observer[] = left.slice(0, 1);
    left = left.slice(1);
    for (const member of side) {
      const reached = left.filter((other) => hearEachOther(member, other));
      side.push(...reached);
      left = left.filter((other) => !reached.includes(other));
    }
    sides.push(side.map(({ node }) => node).sort((one, other) => one - other));
  }
  return sides.sort((one, other) => other.length - one.length);
}
