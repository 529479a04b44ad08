import type { Envelope, Observation, Observed } from "./heartbeat.ts";
import { earliestArrivalUs } from "./own-health.ts";
import { accept, EMPTY_WINDOW, isFresh } from "./replay-window.ts";
import type { CounterName, MembershipState } from "./state.ts";
import { type Draft, type MembershipEffect, replacePeer } from "./context.ts";

/**
 * Where no ring runs over a network's interface, hosts send each other small probes on it. Each host reports in its
 * heartbeats where it listens and which hosts it hears, so nothing has to be configured. A host that reports no address,
 * or the same one as another host, gets no probes.
 */

/** Whether both lists observe the same networks by the same ring or probe address. */
export function sameMethods(left: readonly Observed[], right: readonly Observed[]): boolean {
  return left.length === right.length && left.every((each, index) => isSameMethod(each, right[index]));
}

function isSameMethod(left: Observed, right: Observed | undefined): boolean {
  if (left.device !== right?.device) return false;
  return "ring" in left
    ? "ring" in right && left.ring === right.ring
    : "address" in right && left.address === right.address;
}

/** How this node observes each of the configured networks. */
function observesOn(state: MembershipState): readonly Observed[] {
  return state.observes.filter(({ device }) => state.config.networks.some((each) => each.device === device));
}

/** This node's observations of those networks, for its heartbeat. */
export function observationsOf(state: MembershipState, nowUs: number): Observation[] {
  return observesOn(state).map((observed): Observation => {
    if ("ring" in observed) return observed;
    const hears = state.peers.flatMap(({ node, probes }) =>
      probes
        .filter(({ device }) => device === observed.device)
        .map(({ heard }) => ({ node, ageUs: Math.max(0, nowUs - heard.atUs) })),
    );
    return { ...observed, hears };
  });
}

/**
 * Returns the addresses that more than one host listens at, as every host does at 192.168.122.1 on libvirt's network
 * `default`. A probe to such an address comes back to its sender, or reaches the wrong host.
 */
export function ambiguousAddresses({ self, observes, peers }: MembershipState): ReadonlySet<string> {
  const owners = new Map<string, number>();
  const ambiguous = new Set<string>();
  for (const host of [{ node: self, observes }, ...peers.filter(({ state }) => state === "joined")])
    for (const observed of host.observes) {
      if ("ring" in observed) continue;
      if (owners.getOrInsert(observed.address, host.node) !== host.node) ambiguous.add(observed.address);
    }
  return ambiguous;
}

/** The probes to send along with a heartbeat. They are sent about every T/4. */
export function probesDue(state: MembershipState, nowUs: number): MembershipEffect[] {
  if (nowUs - state.lastProbedUs < state.config.timing.calmUs * 0.9) return [];
  if (state.observes.every((observed) => "ring" in observed)) return [];
  const ambiguous = ambiguousAddresses(state);
  return observesOn(state).flatMap((observed): MembershipEffect[] => {
    const { device } = observed;
    if ("ring" in observed || ambiguous.has(observed.address)) return [];
    const addresses = state.peers.flatMap((peer) => {
      const theirs =
        peer.state === "joined" ? peer.observes.find((each) => each.device === device) : undefined;
      return theirs !== undefined && "address" in theirs && !ambiguous.has(theirs.address)
        ? [theirs.address]
        : [];
    });
    return addresses.length === 0 ? [] : [{ kind: "probe", device, addresses }];
  });
}

/**
 * Checks a probe's clear-text header, and returns the refusal or null. A probe counts only from the incarnation that is
 * already known from a ring.
 */
export function evaluateProbe(
  state: MembershipState,
  envelope: Envelope,
  device: string,
): CounterName | null {
  const peer = state.peers.find(({ node }) => node === envelope.node);
  if (peer === undefined) return "refused_unknown_node";
  if (peer.incarnation !== envelope.incarnation) return "refused_stale_incarnation";
  const known = peer.probes.find((probe) => probe.device === device);
  return isFresh(known?.window ?? EMPTY_WINDOW, envelope.counter) ? null : "refused_replayed";
}

export function onProbe(state: Draft, receivedAtUs: number, envelope: Envelope, device: string): void {
  const refusal = evaluateProbe(state, envelope, device);
  state.counters[refusal ?? "probes_heard"] += 1;
  const peer = state.peers.find(({ node }) => node === envelope.node);
  if (refusal !== null || peer === undefined) return;
  const known = peer.probes.find((probe) => probe.device === device);
  const heard = {
    atUs: earliestArrivalUs(state.health, state.config.timing, receivedAtUs),
    blindUs: state.health.blindUs,
  };
  const window = accept(known?.window ?? EMPTY_WINDOW, envelope.counter);
  const probes = [...peer.probes.filter((probe) => probe.device !== device), { device, heard, window }];
  replacePeer(state, { ...peer, probes });
}
