/** Carries out `vm move`: on the operator's host, and then on the master. */
import { dataMibOf, type DiskMove, type Issuer, type NodeId, type VmCommandOf } from "@quorate/contracts";
import {
  diskMoveRequest,
  type Inventory,
  isInView,
  planMove,
  refuseMoveOrder,
  type VmsLoop,
} from "@quorate/core-vm";
import {
  ASK_LIMIT_MS,
  fetchVmKnowledge,
  groupWarnings,
  linesOf,
  masterOf,
  moveObstacles,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { clusterStatus } from "./cluster-status.ts";
import { masterTerm } from "./confirm-off.ts";
import { answerOf, type CommandAnswer, type CommandContext } from "./context.ts";
import { type DiskPlanDeps, planDisks } from "./move-disks.ts";

export interface MoveDeps extends DiskPlanDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "cluster" | "toMaster">;
  readonly inventory: Pick<Inventory, "reports" | "find">;
}

/** Resolves when the master has accepted the order, if one is needed. Throws QuorateError. */
export async function move(
  deps: MoveDeps,
  { bus, by, isDryRun }: CommandContext,
  command: VmCommandOf<"move">,
): Promise<CommandAnswer> {
  const { vm, to, bandwidthMibPerS, purpose } = command;
  const known = await fetchVmKnowledge(bus, bus.nodeId, { vms: [vm] });
  const lines = linesOf(known);
  const line = lines.find((each) => each.vm === vm);
  const obstacles = [
    ...(line === undefined ? [] : moveObstacles(line, to, command.withDisks !== undefined)),
    ...(isInView(deps.vmLoop.cluster, to) ? [] : [`Node ${to} is not a member of the cluster at present.`]),
  ];
  const stoppedOn = line?.wanted === "stopped" && line.storage === "local" ? line.keeper : undefined;
  const facts = { obstacles, stoppedOn, groupWarnings: groupWarnings(known.own.groups, lines, vm, to) };
  const status = clusterStatus(known);
  const request = diskMoveRequest(deps.vmLoop.cluster, deps.inventory.find(vm), command);
  const plain = planMove(status, facts, command);
  if (!plain.needsOrder) return answerOf(plain);
  const { disks, effects } =
    request === null ? { ...plain, disks: undefined } : await planDisks(bus, deps, request);
  const plan = { ...plain, effects };
  const { node: master } = await masterOf(bus);
  const order = { vm, to, bandwidthMibPerS, purpose, disks, by: by ?? undefined };
  if (!isDryRun) await bus.request("failover-actuator", "machine-move", master, order, ASK_LIMIT_MS);
  else if (disks !== undefined) {
    const why = await whyNotMovedWithDisks(bus, vm, to);
    if (why !== null && obstacles.length === 0)
      plan.obstacles = [`${vm} is not moved to node ${to}: ${why}.`];
  } else if (deps.vmLoop.master.term !== null) refuseOrder(deps, order);
  // A master that runs 1.1.0 has no dry run, so it refuses only when it gets the order.
  else if (master !== bus.nodeId && !status.hasOlderMaster)
    await bus.request("failover-actuator", "machine-command", master, { command, isDryRun }, ASK_LIMIT_MS);
  return { ...answerOf(plan), dataMib: disks && dataMibOf(disks) };
}

/** Answers the request `machine-move`, on the master. Throws QuorateError. */
export function acceptMove(
  deps: MoveDeps,
  order: {
    vm: string;
    to: NodeId;
    bandwidthMibPerS?: number | undefined;
    disks?: DiskMove | undefined;
    by?: Issuer | undefined;
  },
) {
  const term = masterTerm(deps);
  refuseOrder(deps, order);
  deps.vmLoop.toMaster({ kind: "move", ...order });
  return { term };
}

/** Asks the master. Throws QuorateError. */
export async function whyNotMovedWithDisks(bus: Bus, vm: string, to: NodeId): Promise<string | null> {
  const { node } = await masterOf(bus);
  return (await bus.request("failover-actuator", "machine-plan-disk-move", node, { vm, to }, ASK_LIMIT_MS))
    .why;
}

/** Answers that request, on the master. Throws QuorateError. */
export function forecastDiskMove(deps: MoveDeps, order: { vm: string; to: NodeId }) {
  masterTerm(deps);
  refuseOrder(deps, order);
  return { why: deps.vmLoop.master.whyNotMovedWithDisks(order.vm, order.to) };
}

function refuseOrder(deps: MoveDeps, order: { vm: string; to: NodeId }): void {
  const reporting = deps.inventory.reports.map(({ node }) => node);
  refuseMoveOrder(deps.vmLoop.master, reporting, order);
}
