import type { VmsConfig } from "../cluster-config.ts";

/** The settings that need the feature `vm-rules`. An older version accepts them with a warning, and ignores them. */
export function vmRuleSettings(machines: VmsConfig | undefined) {
  const {
    rules = [],
    softApart = [],
    softTogether = [],
    startsPerNode,
    readyAfterMs,
    rebalance,
  } = machines ?? {};
  const keys = { starts_per_node: startsPerNode, ready_after: readyAfterMs, rebalance };
  return {
    rules,
    softGroups: [
      ...softApart.map((members) => ({ placement: "apart", members })),
      ...softTogether.map((members) => ({ placement: "together", members })),
    ],
    /** The keys of `machines` that are set, each with its value. */
    keys: Object.entries(keys).filter(([, value]) => value !== undefined),
  };
}
