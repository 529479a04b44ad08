import type { VmOrder } from "@quorate/contracts";
import { isHold, isUnprotected, runsUnprotected, type VmFacts } from "./facts.ts";
import { leaseEndUs, leaseVerdict, INSPECT_KEY, type VmHostState, type VmContext } from "./state.ts";
import { killKey } from "./blocked.ts";
import { instanceKey } from "./operations.ts";
import { reliesOnWatchdog } from "../placement.ts";
import { failureOf, waitsUntil } from "@quorate/core-step";
import { orderInterruption } from "./interrupt.ts";
import { activeVms } from "./idle.ts";

/** The process that stops this host repeats its request. If it has not done so for this long, the stop is abandoned. */
const STOP_REQUEST_TTL_US = 10_000_000;
/**
 * For this many tokens the host waits for a master to acknowledge the stop. The master may be changing, or run an older
 * version.
 */
const ACKNOWLEDGE_TOKENS = 5;
/** The time reserved after the guest has ended, to close its gate, reset its connections and store its record. */
const AFTER_GUEST_US = 3_000_000;
/** Without a quorum no VM can be migrated or shut down. The host waits this long for the quorum to return. */
const CUT_OFF_FOR_US = 10_000_000;
/**
 * The same holds while the hypervisor is silent. The host waits this long, because systemd restarts a dead libvirtd,
 * and a healthy one lists no domain for up to 40 s while a large QEMU exits.
 */
const SILENT_FOR_US = 60_000_000;

export interface LeaveRequest {
  readonly leftUs: number;
  readonly keepsLocal?: boolean | undefined;
  readonly stopsCluster?: boolean | undefined;
}

export function beginToLeave(
  context: VmContext,
  { leftUs, keepsLocal = false, stopsCluster }: LeaveRequest,
): void {
  const { state, nowUs } = context;
  const known = state.leaving;
  const expiresAtUs = nowUs + STOP_REQUEST_TTL_US;
  const endUs = nowUs + leftUs;
  const ofCluster = stopsCluster === true && { stopsCluster, keepsLocal: false };
  if (known !== null) {
    state.leaving = { ...known, ...ofCluster, expiresAtUs, endUs: Math.min(known.endUs, endUs) };
    return;
  }
  state.leaving = { sinceUs: nowUs, endUs, expiresAtUs, acknowledgedAtUs: nowUs, keepsLocal, ...ofCluster };
  const some = Object.values(state.vms).some(
    (facts) => (facts.instance?.placement ?? null) !== null && !isUnprotected(facts),
  );
  if (!some || stopsCluster === true) return;
  const seconds = Math.round(leftUs / 1_000_000);
  const staysText = keepsLocal
    ? "; those that cannot be live-migrated keep running until it is back, but soon lose network and shared storage"
    : "";
  const message = `This host is being stopped. Within ${seconds} s its VMs are moved to other hosts, or shut down if that is not possible${staysText}.`;
  context.recordReason("HOST_LEAVING", message, { seconds });
}

export function endLeaving(context: VmContext): void {
  const { state } = context;
  if (state.leaving === null || waitsUntil(context, state.leaving.expiresAtUs)) return;
  state.leaving = null;
  const message = "The stop of this host was interrupted, so it stays in the cluster and accepts VMs again.";
  context.recordReason("HOST_STAYS", message);
}

/** Returns how long a guest may take to shut down if it is asked now. */
export function graceUs({ state: { config, leaving }, nowUs }: VmContext): number {
  if (leaving === null) return config.shutdownGraceUs;
  return Math.max(0, Math.min(config.shutdownGraceUs, leaving.endUs - AFTER_GUEST_US - nowUs));
}

/** Destroys a guest that was given its time before a shutdown of the cluster made the deadline earlier. */
export function enforceDeadline(context: VmContext, { vm }: VmFacts): void {
  const { leaving, operations } = context.state;
  const operation = operations[instanceKey(vm)];
  if (leaving?.stopsCluster !== true || operation?.step.kind !== "shutdown-copy" || operation.overtaken)
    return;
  const isLate = operation.startedAtUs + operation.step.graceUs > leaving.endUs - AFTER_GUEST_US / 2;
  if (!isLate || waitsUntil(context, leaving.endUs - AFTER_GUEST_US)) return;
  const seconds = Math.round((context.nowUs - operation.startedAtUs) / 1_000_000);
  const message = `${vm} has not shut down within ${seconds} s and is being killed, because its host must be off soon.`;
  const reason = { code: "VM_ENDED_HARD" as const, message, facts: { seconds } };
  orderInterruption(context, killKey(vm), { kind: "destroy-copy", vm, reason });
}

/**
 * Destroys a guest that is to stop, once disk errors have kept it from shutting down for the whole grace period. libvirt refuses
 * to ask a paused guest. Returns whether that time is up.
 */
export function forceOffIfPausedByErrors(context: VmContext, facts: VmFacts): boolean {
  const { vm, instance, relapses } = facts;
  const keepsPausing = relapses !== null && relapses.times >= 2 && relapses.isExpected !== true;
  if (!keepsPausing) facts.stalledStop = undefined;
  if (!keepsPausing || instance?.state !== "paused" || instance.held === true) return false;
  facts.stalledStop ??= { sinceUs: context.nowUs, untilUs: context.nowUs + graceUs(context) };
  // Only a retry that fails after that time shows that the storage has not recovered meanwhile.
  if (relapses.atUs < facts.stalledStop.untilUs && graceUs(context) > 0) return false;
  const seconds = Math.round((context.nowUs - facts.stalledStop.sinceUs) / 1_000_000);
  const message = `${vm} has not shut down within ${seconds} s and is being killed, because disk errors keep pausing it.`;
  const reason = { code: "VM_ENDED_HARD" as const, message, facts: { seconds } };
  orderInterruption(context, instanceKey(vm), { kind: "destroy-copy", vm, reason });
  return true;
}

/**
 * Returns the order to carry out for a VM, or null for none. On a stopping host the master migrates VMs away and
 * decides which are shut down. The host itself shuts down those that remain when time runs short or the master does not
 * acknowledge the stop, unless they may stay behind.
 */
export function orderWhileLeaving(context: VmContext, facts: VmFacts, order: VmOrder): VmOrder | null {
  const { vm, instance } = facts;
  const { leaving, config } = context.state;
  if (leaving === null || (order.kind !== "run" && order.kind !== "migrate")) return order;
  if (isHold(facts)) return { kind: "stop", vm, placement: order.placement };
  // A VM that stays behind is no longer migrated, because the node may leave at any moment.
  if (staysBehind(context.state, facts)) return order.kind === "migrate" ? null : order;
  // A VM that has just arrived or is starting has to run before it can be asked to shut down.
  if (instance === null || instance.state === "incoming-complete" || instance.state === "starting")
    return order;
  if (leaving.keepsLocal && instance.state === "migrating") return orderWhileMoving(context, facts, order);
  // At least half of the time is reserved for migrations.
  const spanUs = leaving.endUs - leaving.sinceUs;
  const lastUs = leaving.endUs - Math.min(config.shutdownGraceUs + AFTER_GUEST_US, spanUs / 2);
  const acknowledgeByUs = leaving.acknowledgedAtUs + ACKNOWLEDGE_TOKENS * context.timing.tokenUs;
  if (waitsUntil(context, Math.min(lastUs, acknowledgeByUs))) return order;
  // A master that ignores this host's stop would not wait for its return either, so the VM is shut down then too.
  if (!leaving.keepsLocal || context.nowUs < lastUs || mayNeedWatchdog(facts))
    return { kind: "stop", vm, placement: order.placement };
  context.state.leaving = { ...leaving, leavesRest: true };
  return order.kind === "migrate" ? null : order;
}

/**
 * Cancels a migration that is unfinished shortly before the node leaves, because it would end with the node. The VM
 * stays behind.
 */
function orderWhileMoving(context: VmContext, { vm, record }: VmFacts, order: VmOrder): VmOrder {
  const lastUs = (context.state.leaving?.endUs ?? 0) - AFTER_GUEST_US;
  if (waitsUntil(context, lastUs) || record === null || order.kind !== "migrate") return order;
  return { kind: "run", vm, placement: order.placement, record, waitUs: 0 };
}

/**
 * Whether the VM keeps running here while the node is away. Its gates are closed during that time, unless it is
 * unprotected.
 */
export function staysBehind({ leaving, orders }: VmHostState, facts: VmFacts): boolean {
  if (leaving === null || mayNeedWatchdog(facts) || isHold(facts)) return false;
  if (runsUnprotected(facts)) return true;
  if (!leaving.keepsLocal) return false;
  const { vm, record, instance } = facts;
  const order = orders[vm]?.order;
  if (leaving.leavesRest === true && instance?.state === "running") return true;
  return record?.storage === "local" || (order?.kind === "run" && order.stays === true);
}

/**
 * Maintains `returns` in the records of VMs that stay behind. It is stored and reported before the node leaves, but
 * only once no other VM is left to move, so that nothing waits for a host that dies meanwhile. After the node's return,
 * it stays set until the host has a lease again.
 */
export function noteReturns({ state, nowUs }: VmContext): void {
  const all = activeVms(state);
  const goes = state.leaving !== null && all.every((each) => !isStillHere(each) || staysBehind(state, each));
  for (const facts of all) {
    const { record, instance } = facts;
    if (record === null || record.released !== null) continue;
    const runs = (instance?.state === "running" || instance?.held === true) && !isUnprotected(facts);
    const returns = goes && runs && staysBehind(state, facts);
    if (returns === (record.returns === true)) continue;
    if (!returns && leaseVerdict(state, nowUs) !== "yes") continue;
    const { returns: _before, ...rest } = record;
    facts.record = returns ? { ...rest, returns } : rest;
  }
}

/** Whether the VM may keep the watchdog armed, which nothing feeds while the node is away. */
function mayNeedWatchdog({ record }: VmFacts): boolean {
  return record === null || reliesOnWatchdog(record);
}

/**
 * Whether a stopping host can do nothing more for its VMs, because its lease or its hypervisor has been gone for too
 * long.
 */
export function isLeftBehind({ state, nowUs }: Pick<VmContext, "state" | "nowUs">): boolean {
  if (state.leaving === null) return false;
  const silence = failureOf(state, INSPECT_KEY, "inspect-copies");
  if (silence !== undefined && nowUs >= Math.max(state.leaving.sinceUs, silence.sinceUs) + SILENT_FOR_US)
    return true;
  if (leaseVerdict(state, nowUs) !== "no") return false;
  return nowUs >= Math.max(state.leaving.sinceUs, leaseEndUs(state)) + CUT_OFF_FOR_US;
}

/** Whether this host still has a placed instance of the VM, or a placement whose release is not yet on disk. */
export function isStillHere({ instance, record, saved }: VmFacts): boolean {
  if (instance !== null) return instance.placement !== null;
  return record !== null && (record.released === null || (saved?.released ?? null) === null);
}
