import { type ClusterConfig, hasRoutes, type NodeId, QuorateError, ROUTES_FEATURE } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

const STATUS_LIMIT_MS = 3000;

/**
 * Throws QuorateError UNSAFE if the change brings the cluster's first route and a host is not known to support routes.
 * Later changes need no check, because `quorate upgrade` refuses an older version while routes are in use.
 */
export async function requireRoutes(bus: Bus, before: ClusterConfig, after: ClusterConfig): Promise<void> {
  if (hasRoutes(before) || !hasRoutes(after)) return;
  const lacks = await Promise.all(after.nodes.map(({ id }) => lackOf(bus, id)));
  const reasons = lacks.filter((lack) => lack !== null);
  if (reasons.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `An older version of Quorate would hold the cluster address without its gateway and routes, and ${reasons.join(", and ")}. Nothing was changed.`,
    "Start and upgrade all hosts first. See: quorate upgrade --help",
  );
}

async function lackOf(bus: Bus, node: NodeId): Promise<string | null> {
  try {
    const { features = [] } = await bus.request("failover-actuator", "status", node, {}, STATUS_LIMIT_MS);
    return features.includes(ROUTES_FEATURE) ? null : `node ${node} runs one`;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return `the version of node ${node} is unknown because it does not answer`;
  }
}
