import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";
import type { Lab } from "../lab.ts";
import { ask } from "./query.ts";

/** The part of `quorate status --json` that the lab reads; everything else may change. */
const NodeStatusSchema = z.object({
  node: z.object({ id: NodeIdSchema }),
  role: z.string(),
  view: z.object({ term: z.int(), number: z.int(), members: z.array(NodeIdSchema) }).nullish(),
  configuration: z.object({ version: z.int().nullable(), committed: z.boolean().optional() }),
});
export type NodeStatus = z.infer<typeof NodeStatusSchema>;

export function isSameView(one: NodeStatus, other: NodeStatus): boolean {
  return one.view?.term === other.view?.term && one.view?.number === other.view?.number;
}

/** Returns the node's status, or null if it does not answer. */
export function readNodeStatus(lab: Lab, id: number): Promise<NodeStatus | null> {
  return ask(lab, id, [...lab.record().quorate, "status", "--json"], NodeStatusSchema);
}

/** Returns the configuration version that all of `ids` have committed, or null if they differ. */
export async function readCommonVersion(lab: Lab, ids: readonly number[]): Promise<number | null> {
  const statuses = await Promise.all(ids.map((id) => readNodeStatus(lab, id)));
  const [version = null, ...others] = statuses.map((status) =>
    status === null || status.configuration.committed === false ? null : status.configuration.version,
  );
  return others.every((other) => other === version) ? version : null;
}
