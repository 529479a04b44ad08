import {
  type ClusterConfig,
  hasRoutes,
  isLimitedToken,
  LIMITED_TOKENS_FEATURE,
  type NodeId,
  QuorateError,
  ROUTES_FEATURE,
} from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

const STATUS_LIMIT_MS = 3000;

/** The features of the configuration that do not depend on VM management. */
const FEATURES = [
  {
    feature: ROUTES_FEATURE,
    isUsedIn: hasRoutes,
    older: "would hold the cluster address without its gateway and routes",
  },
  {
    feature: LIMITED_TOKENS_FEATURE,
    isUsedIn: ({ console }: ClusterConfig) => console?.tokens.some(isLimitedToken) === true,
    older: "would not accept a token with an expiry or the role vm-operator",
  },
];

/**
 * Throws QuorateError UNSAFE if the change is the first use of a feature, and a host is not known to support it. Later
 * changes need no check, because `quorate upgrade` refuses an older version while the feature is in use.
 */
export async function requireFeatures(bus: Bus, before: ClusterConfig, after: ClusterConfig): Promise<void> {
  for (const { feature, isUsedIn, older } of FEATURES) {
    if (isUsedIn(before) || !isUsedIn(after)) continue;
    const lacks = await Promise.all(after.nodes.map(({ id }) => lackOf(bus, id, feature)));
    const reasons = lacks.filter((lack) => lack !== null);
    if (reasons.length === 0) continue;
    throw new QuorateError(
      "UNSAFE",
      `An older version of Quorate ${older}, and ${reasons.join(", and ")}. Nothing was changed.`,
      "Start and upgrade all hosts first. See: quorate upgrade --help",
    );
  }
}

async function lackOf(bus: Bus, node: NodeId, feature: string): Promise<string | null> {
  try {
    const { features = [] } = await bus.request("failover-actuator", "status", node, {}, STATUS_LIMIT_MS);
    return features.includes(feature) ? null : `node ${node} runs one`;
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    return `the version of node ${node} is unknown because it does not answer`;
  }
}
