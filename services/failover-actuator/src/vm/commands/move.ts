/** Carries out `vm move`: on the operator's host, and then on the master. */
import type { Issuer, NodeId, VmCommandOf } from "@quorate/contracts";
import { type Inventory, isInView, planMove, refuseMoveOrder, type VmsLoop } from "@quorate/core-vm";
import { ASK_LIMIT_MS, fetchVmKnowledge, groupWarnings, linesOf, moveObstacles } from "@quorate/queries";
import { clusterStatus } from "./cluster-status.ts";
import { masterTerm } from "./confirm-off.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { currentMaster } from "./current-master.ts";

export interface MoveDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "cluster" | "toMaster">;
  readonly inventory: Pick<Inventory, "reports">;
}

/** Resolves when the master has accepted the order, if one is needed. Throws QuorateError. */
export async function move(
  { vmLoop }: MoveDeps,
  { bus, by, isDryRun }: CommandContext,
  command: VmCommandOf<"move">,
): Promise<CommandAnswer> {
  const { vm, to, bandwidthMibPerS, purpose } = command;
  const known = await fetchVmKnowledge(bus, bus.nodeId, { vms: [vm] });
  const lines = linesOf(known);
  const line = lines.find((each) => each.vm === vm);
  const obstacles = [
    ...(line === undefined ? [] : moveObstacles(line, to)),
    ...(isInView(vmLoop.cluster, to) ? [] : [`Node ${to} is not a member of the cluster at present.`]),
  ];
  const facts = { obstacles, groupWarnings: groupWarnings(known.own.groups, lines, vm, to) };
  const plan = planMove(clusterStatus(known), facts, command);
  if (!plan.needsOrder) return answerOf(plan);
  const master = await currentMaster(bus, "There is no master at present, so no VM can be moved.");
  const order = { vm, to, bandwidthMibPerS, purpose, by: by ?? undefined };
  if (!isDryRun) await bus.request("failover-actuator", "machine-move", master, order, ASK_LIMIT_MS);
  return answerOf(plan);
}

/** Answers the request `machine-move`, on the master. Throws QuorateError. */
export function acceptMove(
  deps: MoveDeps,
  order: { vm: string; to: NodeId; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined },
) {
  const term = masterTerm(deps);
  const reporting = deps.inventory.reports.map(({ node }) => node);
  refuseMoveOrder(deps.vmLoop.master, reporting, order);
  deps.vmLoop.toMaster({ kind: "move", ...order });
  return { term };
}
