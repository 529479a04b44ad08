/**
 * A cluster has converged when all nodes agree that every node has joined, that one master holds the address and
 * serves, and that one configuration is committed.
 */
import { NodeIdSchema } from "@quorate/contracts";
import { z } from "zod";
import type { Lab } from "../lab.ts";
import { ask } from "./query.ts";

const ConvergedStatusSchema = z.object({
  node: z.object({ id: NodeIdSchema }),
  role: z.string(),
  leader: NodeIdSchema.nullable(),
  term: z.int().nullable(),
  view: z.object({ term: z.int(), number: z.int(), members: z.array(NodeIdSchema) }).nullable(),
  configuration: z.object({
    version: z.int().nullable(),
    digest: z.string().nullable(),
    committed: z.boolean(),
  }),
  peers: z.array(z.object({ id: NodeIdSchema, state: z.string() })),
  clusterIp: z.object({ state: z.string(), gate: z.string() }),
  service: z.object({ state: z.string() }),
});
export type ConvergedStatus = z.infer<typeof ConvergedStatusSchema>;

export const ConvergedSchema = z.object({
  master: z.int(),
  slaves: z.array(z.int()),
  term: z.int(),
  version: z.int(),
  view: z.string(),
});
export type Converged = z.infer<typeof ConvergedSchema>;

/** Returns the state that all of `ids` agree on, or null if they disagree or one did not answer. */
export function convergedOf(
  statuses: readonly (ConvergedStatus | null)[],
  ids: readonly number[],
): Converged | null {
  const answered = statuses.filter((status) => status !== null);
  const master = answered.find((status) => status.role === "master");
  if (answered.length < ids.length || master === undefined || master.term === null) return null;
  const same = (read: (status: ConvergedStatus) => unknown) =>
    new Set(answered.map((status) => JSON.stringify(read(status)))).size === 1;
  const agree = same(({ leader, term, view, configuration }) => [leader, term, view, configuration]);
  const { view, configuration, service, clusterIp } = master;
  if (!agree || view?.members.length !== ids.length || configuration.version === null) return null;
  if (master.leader !== master.node.id || !configuration.committed) return null;
  if (answered.some(({ peers }) => peers.some(({ state }) => state !== "joined"))) return null;
  if (service.state !== "ready" || clusterIp.state !== "present" || clusterIp.gate !== "open") return null;
  return {
    master: master.node.id,
    slaves: ids.filter((id) => id !== master.node.id),
    term: master.term,
    version: configuration.version,
    view: `${view.term}.${view.number}`,
  };
}

/** Returns the node's status, or null if it does not answer. */
export function readStatus(lab: Lab, id: number): Promise<ConvergedStatus | null> {
  // The query runs at low priority, so that it takes no CPU time from the processes being measured.
  const argv = ["nice", "-n", "19", ...lab.record().quorate, "status", "--json"];
  return ask(lab, id, argv, ConvergedStatusSchema);
}

export async function readConverged(lab: Lab, ids: readonly number[]): Promise<Converged | null> {
  const [first = 0, ...others] = ids;
  const status = await readStatus(lab, first);
  // While a large cluster is still forming, querying every host would slow it down.
  if (status?.view?.members.length !== ids.length) return null;
  const rest = await Promise.all(others.map((id) => readStatus(lab, id)));
  return convergedOf([status, ...rest], ids);
}
