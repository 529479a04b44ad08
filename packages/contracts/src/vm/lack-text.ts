/** The console's page uses this too, so it must not load the schemas. */
import type { UnmetRequirement } from "./offers.ts";

/** `node 8 lacks the bridge br20` */
export function lackText({ nodes, what }: UnmetRequirement): string {
  return nodes.length === 1 ? `node ${nodes[0]} lacks ${what}` : `nodes ${nodes.join(", ")} lack ${what}`;
}
