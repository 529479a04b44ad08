import { CLOCK_RATE_ERROR, type NodeId, type VmId, type VmRecord } from "@quorate/contracts";
import { waitsForDesired } from "./desired-holds.ts";
import { lacksOf, planWithFallback, withoutLacks } from "./lacks.ts";
import { comparePriority, plan, type Plan, type PlanNode, type PlanVm } from "./planner.ts";
import { waitForHost } from "./relocate-after.ts";
import { block, type Entry, type Kept, type RelocatorTurn } from "./relocator-state.ts";
import {
  caredFor,
  instanceAt,
  hindrances,
  holdsNone,
  isFenced,
  isFencedFor,
  isLeaving,
  mayBeBooting,
  newestRecord,
  reportOf,
  settledAtUs,
} from "./survey.ts";
import { waitFor, waitForHolders, waitForHome, waitForReturn } from "./waiting.ts";
import { isPromised, nameOf } from "./words.ts";
import { waitsUntil } from "../turn.ts";

/**
 * Places every VM that should run, and of which no unfenced instance can remain, on the best host. With `isForecast`,
 * hosts that lack something are not used as a fallback: a real start there is tried, but cannot be predicted to work.
 */
export function placeAll(turn: RelocatorTurn, isForecast = false): void {
  const { masterState, judgement, state } = turn;
  const waiting: PlanVm[] = [];
  for (const { entry, newest } of caredFor(turn)) {
    const { vm } = entry;
    if (!needsPlace(turn, entry, newest.record)) {
      const gone = entry.owner !== null && !judgement.members.includes(entry.owner);
      if (newest.record.wanted === "running" && gone) waitFor(turn, vm, entry.owner ?? 0, false);
      else delete state.blocked[vm];
      continue;
    }
    if (mayBePlaced(turn, entry, newest)) waiting.push(planVmOf(turn, entry, newest));
  }
  if (waiting.length === 0) return;
  if (judgement.disarmed) {
    for (const { vm } of waiting) block(turn, vm, "DISARMED", `${vm} waits: automatic failover is off.`);
    return;
  }
  const { placed, left } = isForecast
    ? planFor(turn, waiting)
    : planWithFallback(turn, waiting, (vms) => planFor(turn, vms));
  for (const vm of [...waiting].sort(comparePriority)) {
    const entry = masterState.table[vm.vm];
    const node = placed.get(vm.vm);
    const reason = left.get(vm.vm);
    if (entry === undefined) continue;
    if (node !== undefined) give(turn, entry, node);
    else if (reason !== undefined) block(turn, vm.vm, ...blame(turn, vm.vm, reason.message));
  }
}

/** Whether the VM should run and has no owner, or a fenced one. */
function needsPlace(turn: RelocatorTurn, entry: Entry, record: VmRecord): boolean {
  if (record.wanted !== "running") return false;
  return entry.owner === null || isFenced(turn, entry.owner);
}

function mayBePlaced(turn: RelocatorTurn, entry: Entry, newest: Kept): boolean {
  const { state, masterState } = turn;
  const { vm } = entry;
  const isHome = newest.record.storage === "local";
  const isAway = reportOf(turn, newest.node) === null || isFenced(turn, newest.node);
  if (isHome && (isAway || isLeaving(turn, newest.node))) {
    waitForHome(turn, vm, newest.node);
    return false;
  }
  // The newest record may be that of a host to which the VM was migrating, so the owner's own record is preferred.
  const own = entry.owner === null ? undefined : turn.known.at.get(entry.owner)?.records.get(vm);
  const kept = entry.owner === null || own === undefined ? newest : { node: entry.owner, record: own };
  if (waitForReturn(turn, kept)) return false;
  const holders = hindrances(turn, vm, newest.record);
  if (holders.length > 0) {
    waitForHolders(turn, vm, holders);
    return false;
  }
  if (newest.node !== state.config.node && mayBeBooting(turn, newest.node)) {
    const message = `${vm} was on node ${newest.node}, which has not appeared since this host was started.`;
    block(turn, vm, "VM_BOOT_GRACE", message, newest.node);
    return false;
  }
  if (entry.owner !== null && waitForHost(turn, entry.owner, newest.record)) return false;
  if (waitsForDesired(turn, vm)) return false;
  return masterState.replica !== "asked" && !waitsUntil(turn, entry.retryAtUs);
}

/** Returns the members that have answered, are neither fenced nor stopping, and have a working hypervisor and disk. */
export function candidateNodes(turn: RelocatorTurn): PlanNode[] {
  return turn.judgement.members.flatMap((node) => {
    const report = reportOf(turn, node);
    if (report === null || report.hypervisorSilent === true || isFenced(turn, node)) return [];
    if (isLeaving(turn, node) || lacksDisk(turn, node)) return [];
    return [{ node, memoryMib: report.memoryMib, vcpus: report.vcpus }];
  });
}

/** Plans where these VMs would go, beside all VMs that are already placed. */
export function planFor(
  turn: RelocatorTurn,
  vms: readonly PlanVm[],
  nodes = candidateNodes(turn),
  policy = turn.state.config.policy,
): Plan {
  return plan(nodes, [...fixedVms(turn, vms), ...vms], policy);
}

/** Returns the VMs that are already placed and use capacity. A migrating VM counts on both hosts. */
export function fixedVms(turn: RelocatorTurn, waiting: readonly PlanVm[]): PlanVm[] {
  const fixed: PlanVm[] = [];
  for (const { entry, newest } of caredFor(turn)) {
    const { vm, prio, wanted, started } = newest.record;
    const { memoryMib, vcpus } = started?.size ?? newest.record;
    if (waiting.some((other) => other.vm === vm)) continue;
    const room = { memoryMib, vcpus, prio, only: null, avoid: [] };
    // Affinity and anti-affinity groups apply to the target of a migration, so the source is listed under another name.
    if (entry.moving !== null) fixed.push({ ...room, vm, at: entry.moving.to });
    const name = entry.moving === null ? vm : `${vm} (leaving)`;
    if (entry.owner !== null && wanted === "running") fixed.push({ ...room, vm: name, at: entry.owner });
  }
  return fixed;
}

/**
 * Describes a VM for the planner. `isRestart` means that it will be restarted even if its policy allows a live
 * migration.
 */
export function planVmOf(turn: RelocatorTurn, entry: Entry, newest: Kept, isRestart = false): PlanVm {
  const { record } = newest;
  const { nodes } = turn;
  const reach = nodes.filter(
    (node) =>
      !lacksStorage(turn, node, record) &&
      !lacksWatchdog(turn, node, record) &&
      !lacksNetwork(turn, node, entry),
  );
  const only = record.storage === "local" ? reach.filter((node) => node === newest.node) : reach;
  // A live migration carries over the memory and CPUs that were added at run time; a restart does not.
  const isLive =
    !isRestart &&
    entry.owner !== null &&
    !isFenced(turn, entry.owner) &&
    record.move !== "restart" &&
    !entry.moveBroken;
  const size = (isLive ? record.started?.size : undefined) ?? record;
  const vm: PlanVm = {
    lacks: lacksOf(turn, entry.vm, isLive),
    vm: entry.vm,
    memoryMib: size.memoryMib,
    vcpus: size.vcpus,
    prio: record.prio,
    at: null,
    only: only.length === nodes.length ? null : only,
    unwell: (turn.judgement.unwell ?? []).map(({ node }) => node),
    preferred: entry.owner === null ? record.firstNode : undefined,
    ignoresGroupsOn: entry.isMovedByHand === true ? (entry.leavingFor ?? undefined) : undefined,
    avoid:
      entry.leavingFor === null
        ? [...entry.tries, ...entry.refusedBy]
        : nodes.filter((node) => node !== entry.leavingFor),
  };
  // Lacks are only a preference for the VM of a stopping host. It would otherwise be shut down, perhaps because of a
  // wrong offer.
  return entry.owner !== null && !isFenced(turn, entry.owner) && isLeaving(turn, entry.owner)
    ? withoutLacks(vm)
    : vm;
}

/** Whether the host's disk takes no writes, so that it can store neither a claim nor a release. */
export function lacksDisk({ judgement }: RelocatorTurn, node: NodeId | null): boolean {
  return judgement.unwell?.some((host) => host.node === node && !host.writes) === true;
}

export function lacksStorage(turn: RelocatorTurn, node: NodeId, record: VmRecord): boolean {
  const gone = reportOf(turn, node)?.storageGone ?? [];
  return record.storages.some((storage) => gone.includes(storage));
}

/** Whether this host is cut off too, on its own bridge for a network that the VM has lost on its current host. */
export function lacksNetwork(turn: RelocatorTurn, node: NodeId, { vm, owner }: Entry): boolean {
  const copy = owner === null ? null : instanceAt(turn, owner, vm);
  const needed = copy?.cutOffAs?.[node] ?? copy?.cutOff ?? [];
  return needed.some((device) => reportOf(turn, node)?.networkGone?.includes(device) === true);
}

/** Whether the host would refuse the VM, because it has no watchdog as short as the VM's guarantee requires. */
export function lacksWatchdog(turn: RelocatorTurn, node: NodeId, record: VmRecord): boolean {
  const ownUs = reportOf(turn, node)?.watchdogUs;
  if (ownUs === undefined || record.watchdogUs === undefined || !isPromised(record)) return false;
  return ownUs === null || ownUs > record.watchdogUs;
}

/**
 * Returns the code and message for a VM that fits nowhere. If no candidate reaches its storage, they name the storage,
 * not the hosts.
 */
export function blame(turn: RelocatorTurn, vm: VmId, message: string): [string, string] {
  const candidates = candidateNodes(turn).map(({ node }) => node);
  const record = newestRecord(turn, vm)?.record;
  const without = candidates.filter((node) => record !== undefined && lacksStorage(turn, node, record));
  if (record !== undefined && candidates.length > 0 && without.length === candidates.length)
    return ["VM_STORAGE_GONE", `${vm} waits: no host reaches its storage (${record.storages.join(", ")}).`];
  const { members } = turn.judgement;
  const silent = members.filter((node) => reportOf(turn, node)?.hypervisorSilent === true);
  const diskless = members.filter((node) => lacksDisk(turn, node));
  const unwatched = candidates.filter((node) => record !== undefined && lacksWatchdog(turn, node, record));
  const notes = [
    ...without.map((node) => `Node ${node} does not reach its storage.`),
    ...silent.map((node) => `The hypervisor of node ${node} does not answer.`),
    ...diskless.map((node) => `The disk of node ${node} takes no writes.`),
    ...members.filter((node) => isLeaving(turn, node)).map((node) => `Node ${node} is being stopped.`),
    ...unwatched.map((node) => `Node ${node} lacks the watchdog that it needs.`),
  ];
  return ["VM_NO_ROOM", [message, ...notes].join(" ")];
}

/** Creates a new placement, which allows one start on this host. */
function give(turn: RelocatorTurn, entry: Entry, node: NodeId): void {
  const { masterState, nowUs, state } = turn;
  masterState.counter += 1;
  entry.owner = node;
  entry.placement = { term: masterState.term, number: masterState.counter };
  entry.moving = null;
  entry.leavingFor = null;
  entry.isMovedByHand = false;
  entry.isStranded = false;
  entry.moveBroken = false;
  entry.refusedBy = [];
  entry.givenAtUs = nowUs;
  // The host measures the wait on its own clock, which may run faster.
  const waitUs = Math.max(0, settledAtUs(turn, entry.vm) - nowUs);
  entry.notBeforeUs = nowUs + Math.ceil(waitUs * (1 + 2 * CLOCK_RATE_ERROR));
  delete state.blocked[entry.vm];
  const message = `${entry.vm} is started on node ${node}. It is certain that it runs on no other host.`;
  turn.say("VM_PLACED", message, { vm: entry.vm, node, placement: nameOf(entry.placement), waitUs });
}

/** Whether every host outside `but` is known to hold no instance of the VM, or is fenced for it. */
export function isFreeBut(turn: RelocatorTurn, vm: VmId, record: VmRecord, but: readonly NodeId[]): boolean {
  return turn.nodes.every(
    (node) => but.includes(node) || holdsNone(turn, node, vm) || isFencedFor(turn, node, record),
  );
}
