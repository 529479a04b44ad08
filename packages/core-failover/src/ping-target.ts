import type { ClusterIp } from "@quorate/contracts";
import type { FailoverConfig } from "./config.ts";

/**
 * A ping target (`witness` in `cluster_ip`) is another device on a cluster address's network, usually the gateway, that
 * is polled by ARP or NDP. A host that gets no answer from it cannot usefully serve the address. With only two hosts,
 * it is the only way to tell whose network port has failed.
 */

export interface PingTargetFacts {
  readonly ip: ClusterIp;
  /** When the target last answered, or when this host began to poll it. */
  heardAtUs: number;
  askedAtUs: number | null;
}

/** Returns the ping targets of this configuration, retaining what is known of those that were there before. */
export function pingTargetsOf(
  known: Readonly<Record<string, PingTargetFacts>>,
  { clusterIps }: FailoverConfig,
  nowUs: number,
): Record<string, PingTargetFacts> {
  const pingTargets: Record<string, PingTargetFacts> = {};
  for (const { witness, ...ip } of clusterIps) {
    if (witness === undefined) continue;
    const key = `${witness}@${ip.device}`;
    const heardAtUs = known[key]?.heardAtUs ?? nowUs;
    pingTargets[key] ??= {
      ip: { ...ip, address: witness },
      heardAtUs,
      askedAtUs: known[key]?.askedAtUs ?? null,
    };
  }
  return pingTargets;
}
