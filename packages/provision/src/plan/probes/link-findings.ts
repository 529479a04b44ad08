/**
 * Interprets the hosts' probes of each other: where a firewall blocks traffic, and which token suits the measured
 * delays.
 */
import { timingOf } from "@quorate/corosync-conf";
import type { HostFacts } from "../inspect/facts.ts";
import type { Probe } from "./link-probe.ts";
import type { ClusterPorts } from "../ports.ts";
import type { Finding } from "../spec.ts";
import { hasLibvirt } from "../vm-management.ts";

export interface Probed {
  host: string;
  address: string;
  probe: Probe;
}

/**
 * Checks each direction separately, because a firewall may block only one. Beyond ring 0, a finding names the peer's
 * address too, which tells the network.
 */
export function linkFindings(probed: readonly Probed[], ports: ClusterPorts, ring = 0): Finding[] {
  return probed.flatMap(({ host, probe }) =>
    probe.peers.flatMap((peer): Finding[] => {
      const from = probed.find(({ address }) => address === peer.address)?.host ?? peer.address;
      const where = ring === 0 ? from : `${from} (${peer.address})`;
      const onRing = ring === 0 ? {} : { ring };
      const blocked = (what: string, port: string, closedOn: string): Finding => ({
        closedOn,
        ...onRing,
        code: "HOST_UNREACHABLE",
        host,
        what,
        remedy: `Open ${port} between all hosts. Look for a firewall on ${host}, on ${from} or between them: nft list ruleset`,
        isFatal: true,
      });
      const heartbeats = `UDP ${ports.heartbeats}`;
      const routes = `TCP ${ports.routes}`;
      const closed = [
        ...(peer.isHeard
          ? []
          : [blocked(`receives nothing from ${where} on ${heartbeats}`, heartbeats, host)]),
        ...(peer.connects ? [] : [blocked(`cannot connect to ${where} on ${routes}`, routes, from)]),
      ];
      if (closed.length > 0 || peer.isHeardFull) return closed;
      const remedy = "Give all hosts, bridges and switches of that network the same MTU.";
      const what = `receives only small frames from ${where}, no full-sized ones`;
      return [{ code: "HOST_UNREACHABLE", host, what, remedy, isFatal: true, ...onRing }];
    }),
  );
}

const TOKENS_MS = [300, 1000, 3000];
/** The safety factor is large, because the probe measured idle hosts for seconds and they will be busy for years. */
const MARGIN = 10;

interface Lateness {
  probe: { lateMs: number; peers: readonly { worstMs: number }[] };
}

/** A lapsed lease pauses a host's VMs, and a shorter token restarts none of them sooner. */
const LEAST_TOKEN_FOR_VMS_MS = 1000;

/**
 * Returns the shortest token whose slack is at least ten times the worst measured delay, or else the longest on offer.
 */
export function suggestedToken(
  probed: readonly Lateness[],
  hosts: readonly HostFacts[],
): { tokenMs: number; worstMs: number } {
  const worstMs = Math.max(
    0,
    ...probed.flatMap(({ probe }) => [probe.lateMs, ...probe.peers.map((peer) => peer.worstMs)]),
  );
  const leastMs = hosts.some(hasLibvirt) ? LEAST_TOKEN_FOR_VMS_MS : 0;
  const isLongEnough = (tokenMs: number) => tokenMs >= leastMs && slackMs(tokenMs) >= MARGIN * worstMs;
  return { tokenMs: TOKENS_MS.find(isLongEnough) ?? Math.max(...TOKENS_MS), worstMs };
}

/** Returns the largest delay that does not cost a lease. */
export function slackMs(tokenMs: number): number {
  const { leaseMs, leaseNeedMs } = timingOf(tokenMs);
  return leaseMs - leaseNeedMs;
}
