/** Whether an unmanaged VM could fail over once it is adopted. */
import {
  type DiscoveredDomain,
  hostNetworksText,
  lackText,
  type NodeId,
  type OfferSummary,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { z } from "zod";
import { sendInWindow } from "./request-window.ts";
import { offersFor } from "./unmet-needs.ts";

export const ForecastSchema = z.object({
  verdict: z.enum(["yes", "no", "unknown"]),
  /** What is in the way, or what is not known. */
  reasons: z.array(z.string()),
  /** The other hosts that have all that the VM needs. */
  hosts: z.array(z.int()),
});
export type Forecast = z.infer<typeof ForecastSchema>;
export type ForecastDomain = DiscoveredDomain & { failover: Forecast };

/** `offers` is null if the other hosts were not asked. */
export function forecastOf(
  { problem, meaning, leaving }: DiscoveredDomain,
  own: NodeId | null,
  offers: OfferSummary | null,
): Forecast {
  const ofNetworks = meaning?.hostNetworks === undefined ? [] : [hostNetworksText(meaning.hostNetworks)];
  const obstacles = problem === null ? [...(meaning?.obstacles ?? []), ...ofNetworks] : [problem];
  const lacking = (offers?.lacking ?? []).filter(({ nodes }) => nodes.some((node) => node !== own));
  const reasons = [...obstacles, ...lacking.map((lack) => `${lackText(lack)}. ${lack.remedy}`)];
  if (obstacles.length > 0) return { verdict: "no", reasons, hosts: [] };
  if (offers === null)
    return {
      verdict: "unknown",
      reasons: ["nothing in the VM is in the way; the other hosts were not checked for what it needs"],
      hosts: [],
    };
  const possible = offers.hosts.filter(
    (node) => node !== own && !lacking.some(({ nodes }) => nodes.includes(node)),
  );
  const hosts = possible.filter((node) => !offers.unchecked.some(({ nodes }) => nodes.includes(node)));
  const doubts = (leaving?.storages ?? []).map(
    (storage) => `whether the other hosts reach ${storage} is checked once the VM is managed`,
  );
  if (hosts.length > 0) return { verdict: "yes", reasons: [...reasons, ...doubts], hosts };
  if (possible.length === 0)
    return { verdict: "no", reasons: reasons.length > 0 ? reasons : ["no other host takes VMs"], hosts };
  return {
    verdict: "unknown",
    reasons: [...reasons, "no other host has confirmed yet that it has all that the VM needs"],
    hosts,
  };
}

export async function withForecasts(
  bus: Bus,
  node: NodeId,
  domains: readonly DiscoveredDomain[],
): Promise<ForecastDomain[]> {
  const offers = new Map<DiscoveredDomain, OfferSummary | null>();
  await sendInWindow(
    domains.filter(({ problem }) => problem === null),
    async (domain) => {
      offers.set(domain, await offersFor(bus, node, domain.xml));
      return "answered";
    },
  );
  return domains.map((domain) => ({
    ...domain,
    failover: forecastOf(domain, node, offers.get(domain) ?? null),
  }));
}
