/** The conditions for a live migration that a VM can do without: rebalancing, failback and the return after a drain. */
import { isLeftUnprotected, type MovePurpose, type NodeId, type VmRecord } from "@quorate/contracts";
import { waitsUntil } from "@quorate/core-step";
import { runsOnLocalDisk, runningSize } from "../../placement.ts";
import { Layout, type Resident } from "../../planner/layout.ts";
import { backupOf } from "../backup-waits.ts";
import { withDisksAlong } from "../disk-moves.ts";
import { whyNotMigratable } from "../migration-blockers.ts";
import { forLiveMigration, whyUnlike } from "../migration-cpu.ts";
import { isMovable } from "../move-targets.ts";
import { candidateNodes, fixedVms, lacksStorage, planFor, planVmOf } from "../place.ts";
import { answered, instanceAt, isFenced, managedVms, reportOf } from "../queries.ts";
import { isOwned, type OwnedEntry, type RelocatorContext } from "../state.ts";
import type { StoredRecord } from "../../cluster/cluster-vms.ts";
import { staysOnNetwork, whyKeptByNetwork } from "../host-networks.ts";

export interface Wait {
  waits: string;
  hint: string;
}

/** Returns why no optional move is planned at present, or null. */
export function whyNoPlan(context: RelocatorContext): Wait | null {
  const { quorumStatus, nodes } = context;
  if (quorumStatus.disarmed) return { waits: "automatic failover is off", hint: "Switch it on: quorate arm" };
  const silent = nodes.filter((node) => !answered(context, node) && !isFenced(context, node));
  if (silent.length === 0) return null;
  return {
    waits: `node ${silent.join(", node ")} has not reported yet`,
    hint: "Try again in a few seconds.",
  };
}

/** Returns a VM that is being moved, or waits for a lost host or its start order. The hosts' loads are unknown until that VM is placed. */
export function unsettledVm(context: RelocatorContext): string | undefined {
  const { masterState, quorumStatus, known } = context;
  const members = new Set(quorumStatus.members);
  for (const [vm, { record }] of known.newest) {
    if (record.wanted !== "running" || record.storage === "local" || staysOnNetwork(context, record))
      continue;
    const state = masterState.table[vm]?.state;
    if (state === undefined || masterState.moves[vm] !== undefined) return vm;
    if (masterState.table[vm]?.plannedOn !== undefined) return vm;
    if (state.name === "placed" ? !members.has(state.owner) : state.name !== "unplaced") return vm;
  }
  return undefined;
}

/** Returns the hosts that may receive an optional move: they take VMs, and nothing is known against them. */
export function healthyHosts(context: RelocatorContext): NodeId[] {
  const { quorumStatus, state } = context;
  return candidateNodes(context).flatMap(({ node, memoryMib }) => {
    const isUnhealthy = quorumStatus.unwell?.some((host) => host.node === node) === true;
    const isCutOff = (reportOf(context, node)?.networkGone ?? []).length > 0;
    return memoryMib === 0 || isUnhealthy || isCutOff || state.config.policy.blocked.includes(node)
      ? []
      : node;
  });
}

/** Returns why the VM stays where it is, whichever host is offered, or null. */
export function whyStays(context: RelocatorContext, entry: OwnedEntry, record: VmRecord): string | null {
  const { name, owner } = entry.state;
  if (name !== "placed") return "it is being moved";
  if ((record.snapshot ?? null) !== null) return "it writes to a snapshot";
  if (runsOnLocalDisk(record)) return "its disk is on its host only";
  if (staysOnNetwork(context, record)) return whyKeptByNetwork(context, record);
  if (isLeftUnprotected(record)) return "it is unprotected";
  if (record.move === "restart") return "it is set to restart when it moves";
  const instance = instanceAt(context, owner, entry.vm);
  if (instance?.state === "paused") return "it is paused";
  if (!isMovable(context, entry, record)) return "it is not running, or Quorate did not start it";
  if (instance?.condition !== undefined) return "it is not running";
  if (instance?.backup !== undefined) return backupOf(context, entry);
  if ((instance?.health?.state ?? "ready") !== "ready") return "its guest is not ready";
  if (lacksStorage(context, owner, record)) return "its host does not reach its storage";
  if (entry.moveBroken || waitsUntil(context, entry.retryAtUs)) return "its last move has just failed";
  return whyNotMigratable(context, entry);
}

/** Checks a requested optional move again, because the cluster may have changed since it was planned. */
export function whyNotOptional(
  context: RelocatorContext,
  entry: OwnedEntry,
  newest: StoredRecord,
  to: NodeId,
  { cause, from }: MovePurpose,
): string | null {
  if (entry.state.owner !== from) return `it is no longer on node ${from}`;
  const stays = whyNoPlan(context)?.waits ?? whyStays(context, entry, newest.record);
  if (stays !== null) return stays;
  const unlike = whyUnlike(context, entry, to);
  if (unlike !== null) return unlike;
  if (!healthyHosts(context).includes(to)) return "that node does not accept VMs at present";
  const { policy } = context.state.config;
  const nodes = candidateNodes(context).filter(({ node }) => node === to);
  // An affinity group comes back from a drain one VM after the other, as it left.
  const together = cause === "undrain" ? [] : policy.together;
  const { left } = planFor(context, [planVmOf(context, entry, newest)], nodes, { ...policy, together });
  return left.get(entry.vm)?.message.replace(/\.$/, "") ?? null;
}

/** With `withDisks`, a local disk does not keep a VM on its host. */
export function layoutOf(context: RelocatorContext, { withDisks = false } = {}): Layout {
  return new Layout({
    members: context.quorumStatus.members,
    spareVotes: context.quorumStatus.spareVotes,
    nodes: candidateNodes(context),
    fixed: fixedVms(context, []),
    residents: residentsOf(context, withDisks),
    policy: context.state.config.policy,
  });
}

/** Describes the VMs that have a host. Most are never considered for a move, so the costly parts are computed on demand. */
function residentsOf(context: RelocatorContext, withDisks: boolean): Resident[] {
  return managedVms(context).flatMap(({ entry, newest }) => {
    const { record } = newest;
    if (!isOwned(entry) || record.wanted !== "running") return [];
    const { memoryMib, vcpus } = runningSize(record);
    const { vm, prio } = record;
    const restarted = once(() => planVmOf(context, entry, newest, true));
    const moved = withDisks && runsOnLocalDisk(record) ? withDisksAlong(newest) : newest;
    return {
      running: { vm, memoryMib, vcpus, prio, at: entry.state.owner, only: null, avoid: [] },
      stays: once(() => whyStays(context, entry, moved.record)),
      migrated: once(() => forLiveMigration(context, entry, planVmOf(context, entry, moved))),
      restarted: record.storage === "local" || staysOnNetwork(context, record) ? null : restarted,
    };
  });
}

function once<Value>(compute: () => Value): () => Value {
  let known: { value: Value } | undefined;
  return () => {
    known ??= { value: compute() };
    return known.value;
  };
}
