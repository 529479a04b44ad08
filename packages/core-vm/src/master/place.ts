import {
  CLOCK_RATE_ERROR,
  doubtsOf,
  doubtsText,
  isUnsupportedRelease,
  type NodeId,
  type ReasonCode,
  unmanagedMemoryMib,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { hostBeforeBoot, waitsForBoot } from "./cold-start.ts";
import { waitsForDesired } from "./start-blockers/records.ts";
import { lacksCopy, whyNoCopy } from "./disk-copies.ts";
import { waitsForDiskTarget, withMoveHold } from "./disk-moves.ts";
import {
  disksInUse,
  disksSettledAtUs,
  waitsForDisk,
  waitsForReading,
  waitsForUnreadDisks,
} from "./start-blockers/disks.ts";
import { hugepagesOf, lacksOf, planWithFallback, withoutLacks } from "./requirements.ts";
import { lastRunOf } from "./last-host.ts";
import { comparePriority, plan, type Plan, type PlanNode, type PlanVm } from "../planner/planner.ts";
import { waitsForReadmissionBlock } from "./readmission-block.ts";
import { waitForHost } from "./relocate-after.ts";
import { block, type VmEntry, type RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import {
  managedVms,
  instanceAt,
  possibleHolders,
  holdsNone,
  isFenced,
  isLeaving,
  needsNoMoreProof,
  newestRecord,
  reportOf,
  settledAtUs,
  toolStartOf,
} from "./queries.ts";
import { staysDownInCrashLoop } from "./restart-limit.ts";
import { endOrderWait, noteOrderTimeout, waitsForOrder } from "./start-order.ts";
import { fenceFor, waitsToFence } from "./storage-fence.ts";
import { waitFor, waitForHolders, waitForDiskHost, waitForReturn, waitForToolHost } from "./wait-reasons.ts";
import { isHeldForMove, reliesOnWatchdog, nameOf, runningSize, runsHandedBack } from "../placement.ts";
import { waitsUntil } from "@quorate/core-step";
import { changeState, migrationOf, restartOf } from "./vm-state.ts";
import { hostNetworkReason, networkHostOf } from "./host-networks.ts";

/** While VMs wait for their start order, one that fits nowhere causes a new plan of them all only this often. */
const REPLAN_US = 2_000_000;

/**
 * Places every VM that should run, and of which no unfenced instance can remain, on the best host. With `isForecast`,
 * hosts that lack something are not used as a fallback: a real start there is tried, but cannot be predicted to work.
 */
export function placeAll(context: RelocatorContext, isForecast = false): void {
  const { masterState, quorumStatus, state } = context;
  const waiting: PlanVm[] = [];
  for (const { entry, newest } of managedVms(context)) {
    const { vm } = entry;
    const { hold } = withMoveHold(context, entry, newest.record);
    if (hold !== undefined) {
      if (!isForecast) placeHold(context, entry, newest, hold.node);
      continue;
    }
    if (!needsPlace(context, entry, newest.record)) {
      endOrderWait(entry);
      entry.wasStopped = newest.record.wanted !== "running";
      const gone = entry.state.owner !== null && !quorumStatus.members.includes(entry.state.owner);
      if (newest.record.wanted === "running" && gone) waitFor(context, vm, entry.state.owner ?? 0, false);
      else delete state.blocked[vm];
      continue;
    }
    if (!mayBePlaced(context, entry, newest) || waitsForDisk(context, vm, isForecast)) continue;
    if (!isForecast && placeReverted(context, entry, newest)) continue;
    // An operator's start is no failover.
    if (quorumStatus.disarmed && entry.wasStopped !== true)
      block(context, vm, "DISARMED", `${vm} waits: automatic failover is off.`);
    else waiting.push(planVmOf(context, entry, newest));
  }
  if (
    !isForecast &&
    waitsForReading(
      context,
      waiting.map(({ vm }) => vm),
    )
  )
    return;
  if (waiting.length === 0) return;
  // A VM that waits for others is planned with the rest, so that its room is not given to one with a lower priority.
  // The wait can be long, so the plan is made again only when there is something to start.
  const isHeld = (entry: VmEntry | undefined) =>
    !isForecast && entry !== undefined && waitsForOrder(context, entry);
  const others = waiting.filter(({ vm }) => {
    const entry = masterState.table[vm];
    return entry?.plannedOn === undefined || !isHeld(entry);
  });
  if (others.length === 0) return;
  const isRetry =
    others.length < waiting.length && others.every(({ vm }) => state.blocked[vm]?.code === "VM_NO_ROOM");
  if (isRetry && waitsUntil(context, (masterState.plannedAtUs ?? 0) + REPLAN_US)) return;
  masterState.plannedAtUs = context.nowUs;
  const { placed, left } = isForecast
    ? planStarts(context, waiting)
    : planWithFallback(context, waiting, (vms) => planStarts(context, vms));
  for (const vm of [...waiting].sort(comparePriority)) {
    const entry = masterState.table[vm.vm];
    const node = placed.get(vm.vm);
    const reason = left.get(vm.vm);
    if (entry === undefined) continue;
    if (node !== undefined && isHeld(entry)) entry.plannedOn = node;
    else if (node !== undefined) {
      // A VM that was placed earlier in this pass may have the same disk.
      if (waitsForDisk(context, vm.vm, isForecast) || waitsForUnreadDisks(context, vm.vm)) continue;
      if (isForecast || !waitsForReadmissionBlock(context, vm.vm)) assignOwner(context, entry, node);
    } else if (reason !== undefined) {
      endOrderWait(entry);
      block(context, vm.vm, ...explainNoHost(context, vm.vm, reason.message));
    }
  }
}

/** A host with a full disk is offered only its VMs with local disks, whose claims its reserve may take (ADR 108). */
function planStarts(context: RelocatorContext, vms: readonly PlanVm[]): Plan {
  const isLocal = ({ vm }: PlanVm) => newestRecord(context, vm)?.record.storage === "local";
  const full = vms
    .flatMap((vm) => (isLocal(vm) ? (vm.only ?? context.nodes) : []))
    .filter((node) => lacksDisk(context, node) && reportOf(context, node)?.unsavedReleases === undefined);
  if (full.length === 0) return planFor(context, vms);
  const elsewhere = (vm: PlanVm) => (vm.only ?? context.nodes).filter((node) => !full.includes(node));
  const bound = vms.map((vm) => (isLocal(vm) ? vm : { ...vm, only: elsewhere(vm) }));
  return planFor(context, bound, candidateNodes(context, full));
}

/**
 * A VM that a tool has just ended, as for a revert, keeps its host if it still fits there. Anywhere else, or any later, it would
 * boot from its latest state. That is no failover and no new VM for that host, so neither `disarm` nor a drain prevents it.
 */
function placeReverted(context: RelocatorContext, entry: VmEntry, newest: StoredRecord): boolean {
  const [{ vm }, { node }] = [entry, newest];
  if (toolStartOf(context, vm)?.hasRun !== true || waitsForReading(context, [vm])) return false;
  const demand = planVmOf(context, entry, newest);
  const only = (demand.only ?? [node]).filter((each) => each === node);
  const { policy } = context.state.config;
  const undrained = { ...policy, blocked: policy.blocked.filter((each) => each !== node) };
  // The host's offer may still count the huge pages of the process that has just ended.
  const there = { ...withoutLacks(demand), only, ignoresGroupsOn: node };
  const { placed } = planFor(context, [there], candidateNodes(context), undrained);
  if (placed.get(vm) !== node || waitsForUnreadDisks(context, vm)) return false;
  if (!waitsForReadmissionBlock(context, vm)) assignOwner(context, entry, node);
  return true;
}

/** A hold needs the same proof as a start that no other host has the disks, but no memory and no place in a group. */
function placeHold(context: RelocatorContext, entry: VmEntry, newest: StoredRecord, node: NodeId): void {
  const { vm, state } = entry;
  const { record } = newest;
  if (record.wanted !== "stopped" || (state.owner !== null && !isFenced(context, state.owner))) return;
  // `vm hold` refuses that, but a definition may make a disk local while the hold waits.
  if (record.storage === "local" && newest.node !== node) {
    const message = `${vm} has a local disk on node ${newest.node}, so its disks can be held only there.`;
    return block(context, vm, "VM_STORAGE_GONE", message);
  }
  const isAble =
    candidateNodes(context).some((each) => each.node === node) &&
    !lacksStorage(context, node, record) &&
    !lacksWatchdog(context, node, record);
  if (!isAble)
    return block(context, vm, "VM_STORAGE_GONE", `The disks of ${vm} cannot be used on node ${node} now.`);
  if (!mayBePlaced(context, entry, newest) || waitsForDisk(context, vm, false)) return;
  if (waitsForReading(context, [vm]) || waitsForUnreadDisks(context, vm)) return;
  if (!waitsForReadmissionBlock(context, vm)) assignOwner(context, entry, node);
}

/** Whether the VM should run and has no owner, or a fenced one. */
export function needsPlace(context: RelocatorContext, entry: VmEntry, record: VmRecord): boolean {
  if (record.wanted !== "running") return false;
  return entry.state.owner === null || isFenced(context, entry.state.owner);
}

function mayBePlaced(context: RelocatorContext, entry: VmEntry, newest: StoredRecord): boolean {
  const { masterState } = context;
  const { vm } = entry;
  if (staysDownInCrashLoop(context, entry) || waitsForDiskTarget(context, newest.record)) return false;
  const hasLocalDisk = newest.record.storage === "local";
  const isAway = reportOf(context, newest.node) === null || isFenced(context, newest.node);
  if (newest.record.onlyByTool === true && isAway) {
    waitForToolHost(context, vm, newest.node);
    return false;
  }
  if (hasLocalDisk && (isAway || isLeaving(context, newest.node))) {
    waitForDiskHost(context, vm, newest.node);
    return false;
  }
  const home = newest.record.hold === undefined ? networkHostOf(context, newest) : null;
  if (home !== null && (!context.quorumStatus.members.includes(home) || isLeaving(context, home))) {
    block(context, vm, "VM_HOST_NETWORK", hostNetworkReason(newest.record, home).message, home);
    return false;
  }
  // The newest record may be that of a host to which the VM was migrating, so the owner's own record is preferred.
  const own =
    entry.state.owner === null ? undefined : context.known.at.get(entry.state.owner)?.records.get(vm);
  const stored =
    entry.state.owner === null || own === undefined ? newest : { node: entry.state.owner, record: own };
  if (waitForReturn(context, stored)) return false;
  const holders = possibleHolders(context, vm, newest.record);
  if (holders.length > 0) {
    waitForHolders(context, vm, holders);
    return false;
  }
  const doubts = doubtsOf(newest.record);
  // A hold lets the administrator look at the images.
  if (doubts.length > 0 && newest.record.hold === undefined) {
    block(context, vm, "VM_DISK_IN_DOUBT", doubtsText(vm, doubts));
    return false;
  }
  if (waitsForBoot(context, newest)) return false;
  if (entry.state.owner !== null && waitForHost(context, entry.state.owner, newest.record)) return false;
  if (waitsToFence(context, newest.record)) return false;
  if (waitsForDesired(context, vm)) return false;
  return masterState.replica !== "asked" && !waitsUntil(context, entry.retryAtUs);
}

/** Returns the members that have answered, are neither fenced nor stopping, and have a working hypervisor and disk. */
export function candidateNodes(context: RelocatorContext, evenIfFull: readonly NodeId[] = []): PlanNode[] {
  return context.quorumStatus.members.flatMap((node) => {
    const report = reportOf(context, node);
    if (report === null || report.hypervisorSilent === true || isFenced(context, node)) return [];
    // Such a host may not know how to fence the VM.
    if (isUnsupportedRelease(report)) return [];
    if (isLeaving(context, node) || (lacksDisk(context, node) && !evenIfFull.includes(node))) return [];
    const hugepages = context.state.hugepages?.free[node];
    const { table } = context.masterState;
    // A domain may be called `constructor`.
    const isOwnedThere = (name: string) => Object.hasOwn(table, name) && table[name]?.state.owner === node;
    return [
      {
        node,
        memoryMib: report.memoryMib,
        unmanagedMib: unmanagedMemoryMib(report, isOwnedThere),
        hostUseMib: report.hostUseMib,
        vcpus: report.vcpus,
        ...(hugepages === undefined ? {} : { hugepages }),
      },
    ];
  });
}

/** Plans where these VMs would go, beside all VMs that are already placed. */
export function planFor(
  context: RelocatorContext,
  vms: readonly PlanVm[],
  nodes = candidateNodes(context),
  policy = context.state.config.policy,
): Plan {
  return plan(nodes, [...fixedVms(context, vms), ...vms], policy);
}

/** Returns the VMs that are already placed and use capacity. A migrating VM counts on both hosts, and a waiting one where it is planned. */
export function fixedVms(context: RelocatorContext, waiting: readonly PlanVm[]): PlanVm[] {
  const fixed: PlanVm[] = [];
  const names = new Set(waiting.map(({ vm }) => vm));
  for (const { entry, newest } of managedVms(context)) {
    const { vm, prio, wanted } = newest.record;
    const { memoryMib, vcpus } = runningSize(newest.record);
    if (names.has(vm)) continue;
    const demand = { memoryMib, vcpus, prio, only: null, avoid: [] };
    // Affinity and anti-affinity groups apply to the target of a migration, so the source is listed under another name.
    const migration = migrationOf(entry.state);
    if (migration !== null && !isHeldForMove(newest.record)) fixed.push({ ...demand, vm, at: migration.to });
    if (entry.plannedOn !== undefined) fixed.push({ ...demand, vm, at: entry.plannedOn });
    const name = migration === null && entry.plannedOn === undefined ? vm : `${vm} (leaving)`;
    if (entry.state.owner !== null && (wanted === "running" || runsHandedBack(newest.record)))
      fixed.push({ ...demand, vm: name, at: entry.state.owner });
  }
  return fixed;
}

/**
 * Describes a VM for the planner. `isRestart` means that it will be restarted even if its policy allows a live
 * migration. The description holds only for `nodes`.
 */
export function planVmOf(
  context: RelocatorContext,
  entry: VmEntry,
  newest: StoredRecord,
  isRestart = false,
  nodes = context.nodes,
): PlanVm {
  const { record } = newest;
  const reach = nodes.filter(
    (node) =>
      !lacksStorage(context, node, record) &&
      !lacksWatchdog(context, node, record) &&
      !lacksNetwork(context, node, entry),
  );
  const isBound = record.storage === "local" || record.onlyByTool === true;
  const home = isBound ? newest.node : networkHostOf(context, newest);
  const only = home === null ? reach : reach.filter((node) => node === home);
  // A live migration carries over the memory and CPUs that were added at run time; a restart does not.
  const isLive =
    !isRestart &&
    entry.state.owner !== null &&
    !isFenced(context, entry.state.owner) &&
    record.move !== "restart" &&
    !entry.moveBroken;
  const size = (isLive ? record.started?.size : undefined) ?? record;
  const restart = restartOf(entry.state);
  // `placeAll` checks the disks of a VM that is down itself.
  const isDown = !isRestart && needsPlace(context, entry, record);
  const vm: PlanVm = {
    lacks: [...(isLive || isDown ? [] : disksInUse(context, newest)), ...lacksOf(context, entry.vm, isLive)],
    ...hugepagesOf(context, entry.vm),
    vm: entry.vm,
    memoryMib: size.memoryMib,
    vcpus: size.vcpus,
    prio: record.prio,
    at: null,
    // A VM that still has its host is planned for others, and has no claim to this one once it has left.
    ...(entry.state.owner === null && lastRunOf(context, newest)),
    only: only.length === nodes.length ? null : only,
    unwell: (context.quorumStatus.unwell ?? []).map(({ node }) => node),
    preferred:
      entry.plannedOn ??
      (entry.state.owner === null ? (record.firstNode ?? hostBeforeBoot(context, newest)) : undefined),
    ignoresGroupsOn: restart?.isByOperator === true ? restart.to : undefined,
    avoid:
      restart === null ? [...entry.tries, ...entry.refusedBy] : nodes.filter((node) => node !== restart.to),
  };
  // Lacks are only a preference for the VM of a stopping host. It would otherwise be shut down, perhaps because of a
  // wrong offer.
  return entry.state.owner !== null &&
    !isFenced(context, entry.state.owner) &&
    isLeaving(context, entry.state.owner)
    ? withoutLacks(vm)
    : vm;
}

/** Whether the host's disk takes no writes, so that it can store neither a claim nor a release. */
export function lacksDisk({ quorumStatus, state }: RelocatorContext, node: NodeId | null): boolean {
  // A nearly full disk may still take the quorum-evaluator's small probe.
  if (node !== null && state.cluster.reports[node]?.unsavedReleases !== undefined) return true;
  return quorumStatus.unwell?.some((host) => host.node === node && !host.writes) === true;
}

export function lacksStorage(context: RelocatorContext, node: NodeId, record: VmRecord): boolean {
  const gone = reportOf(context, node)?.storageGone ?? [];
  return record.storages.some((storage) => gone.includes(storage)) || lacksCopy(context, node, record);
}

/** Whether this host is cut off too, on its own bridge for a network that the VM has lost on its current host. */
export function lacksNetwork(context: RelocatorContext, node: NodeId, { vm, state }: VmEntry): boolean {
  const { owner } = state;
  const instance = owner === null ? null : instanceAt(context, owner, vm);
  const needed = instance?.cutOffAs?.[node] ?? instance?.cutOff ?? [];
  return needed.some((device) => reportOf(context, node)?.networkGone?.includes(device) === true);
}

/** Whether the host would refuse the VM, because it has no watchdog as short as the VM's guarantee requires. */
export function lacksWatchdog(context: RelocatorContext, node: NodeId, record: VmRecord): boolean {
  const ownUs = reportOf(context, node)?.watchdogUs;
  if (ownUs === undefined || record.watchdogUs === undefined || !reliesOnWatchdog(record)) return false;
  return ownUs === null || ownUs > record.watchdogUs;
}

/**
 * Returns the code and message for a VM that fits nowhere. If no candidate reaches its storage, they name the storage,
 * not the hosts.
 */
export function explainNoHost(context: RelocatorContext, vm: VmId, message: string): [ReasonCode, string] {
  const candidates = candidateNodes(context).map(({ node }) => node);
  const record = newestRecord(context, vm)?.record;
  const noCopy = record === undefined ? null : whyNoCopy(context, record);
  if (noCopy !== null) return ["VM_NO_CURRENT_COPY", noCopy];
  const stored = newestRecord(context, vm);
  const home = stored === null || stored.record.storage === "local" ? null : networkHostOf(context, stored);
  const copyless = candidates.filter((node) => record !== undefined && lacksCopy(context, node, record));
  const without = candidates.filter(
    (node) => record !== undefined && !copyless.includes(node) && lacksStorage(context, node, record),
  );
  if (record !== undefined && candidates.length > 0 && without.length === candidates.length)
    return ["VM_STORAGE_GONE", `${vm} waits: no host reaches its storage (${record.storages.join(", ")}).`];
  const { members } = context.quorumStatus;
  const silent = members.filter((node) => reportOf(context, node)?.hypervisorSilent === true);
  const diskless = members.filter((node) => lacksDisk(context, node));
  const unwatched = candidates.filter((node) => record !== undefined && lacksWatchdog(context, node, record));
  const notes = [
    ...without.map((node) => `Node ${node} cannot reach the VM's storage.`),
    ...copyless.map((node) => `Node ${node} has no current copy of its disks.`),
    ...silent.map((node) => `The hypervisor of node ${node} does not answer.`),
    ...diskless.map((node) => `The disk of node ${node} is not writable.`),
    ...members.filter((node) => isLeaving(context, node)).map((node) => `Node ${node} is being stopped.`),
    ...unwatched.map((node) => `Node ${node} lacks the watchdog that it needs.`),
    ...(stored === null || home === null ? [] : [hostNetworkReason(stored.record, home).message]),
  ];
  return ["VM_NO_ROOM", [message, ...notes].join(" ")];
}

/** Creates a new placement, which allows one start on this host. */
function assignOwner(context: RelocatorContext, entry: VmEntry, node: NodeId): void {
  const { masterState, nowUs, state } = context;
  const isHold = newestRecord(context, entry.vm)?.record.wanted === "stopped";
  if (!isHold) noteOrderTimeout(context, entry);
  endOrderWait(entry);
  masterState.counter += 1;
  entry.placement = { term: masterState.term, number: masterState.counter };
  delete entry.mayBeRecognised;
  entry.moveBroken = false;
  entry.refusedBy = [];
  entry.wasStopped = false;
  entry.givenAtUs = nowUs;
  const isFencedByStorage = newestRecord(context, entry.vm)?.record.fencedByStorage === true;
  entry.fence = isFencedByStorage ? fenceFor(context, entry.vm) : undefined;
  // The host measures the wait on its own clock, which may run faster.
  const waitUs = Math.max(
    0,
    settledAtUs(context, entry.vm) - nowUs,
    disksSettledAtUs(context, entry.vm) - nowUs,
  );
  entry.notBeforeUs = nowUs + Math.ceil(waitUs * (1 + 2 * CLOCK_RATE_ERROR));
  delete state.blocked[entry.vm];
  const message = `${entry.vm} will ${isHold ? "have its disks held" : "be started"} on node ${node}: it is confirmed not to run on any other host.`;
  context.recordReason(isHold ? "VM_DISKS_HELD" : "VM_PLACED", message, {
    vm: entry.vm,
    node,
    placement: nameOf(entry.placement),
    waitUs,
  });
  changeState(context, entry, { name: "placed", owner: node });
}

/**
 * Returns a host other than `but` that may have an instance of the VM, and is not fenced for it. The VM has an owner, which
 * got it only after the lease grace of any earlier one, so no grace is awaited.
 */
export function otherHolder(
  context: RelocatorContext,
  vm: VmId,
  record: VmRecord,
  but: NodeId,
): NodeId | undefined {
  return context.nodes.find(
    (node) => node !== but && !holdsNone(context, node, vm) && !needsNoMoreProof(context, node, record),
  );
}
