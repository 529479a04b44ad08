import { rulesOf, type VmId, type VmOrder } from "@quorate/contracts";
import { isHold, isUnprotected, runsUnprotected, type VmFacts } from "./facts.ts";
import {
  type HeldOrder,
  INSPECT_KEY,
  leaseEndUs,
  leaseVerdict,
  type VmContext,
  type VmHostState,
} from "./state.ts";
import { reliesOnWatchdog } from "../placement.ts";
import { failureOf, waitsUntil } from "@quorate/core-step";
import { activeVms } from "./idle.ts";

/** The process that stops this host repeats its request. If it has not done so for this long, the stop is abandoned. */
const STOP_REQUEST_TTL_US = 10_000_000;
/** For this many tokens the host waits for a master to acknowledge the stop, because the master may be changing. */
const ACKNOWLEDGE_TOKENS = 5;
/** The time reserved after the guest has ended, to close its gate, reset its connections and store its record. */
const AFTER_GUEST_US = 3_000_000;
/** The time of a guest whose host must go down, unless `shutdown_grace` is set. libvirt-guests allows as much. */
export const HOST_STOP_GRACE_US = 300_000_000;
/** The time reserved for cancelling a live migration, so that the guest still has all of its own. */
const CANCEL_US = 10_000_000;
/** Without a quorum no VM can be migrated, and no protected one shut down. The host waits this long for the quorum to return. */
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
  readonly canWait?: boolean | undefined;
  readonly usesAllTime?: boolean | undefined;
  readonly hostStaysUp?: boolean | undefined;
  readonly takesQuorum?: boolean | undefined;
}

export function beginToLeave(context: VmContext, request: LeaveRequest): void {
  const { leftUs, keepsLocal = false, stopsCluster, canWait = false, usesAllTime } = request;
  const { hostStaysUp = false, takesQuorum = false } = request;
  const { state, nowUs } = context;
  const known = state.leaving;
  const expiresAtUs = nowUs + STOP_REQUEST_TTL_US;
  const endUs = nowUs + leftUs;
  const ofCluster = stopsCluster === true && { stopsCluster, keepsLocal: false };
  const ofOperator = usesAllTime === true && { usesAllTime };
  // A stop that cannot wait replaces one that can.
  if (known !== null && (known.canWait !== true || canWait)) {
    const awaitsMarks = takesQuorum && isEmptied(state);
    state.leaving = {
      ...known,
      ...ofCluster,
      ...ofOperator,
      expiresAtUs,
      endUs: Math.min(known.endUs, endUs),
      hostStaysUp: hostStaysUp && known.hostStaysUp === true,
      takesQuorum,
      awaitsMarksSinceUs: awaitsMarks ? (known.awaitsMarksSinceUs ?? nowUs) : undefined,
    };
    return;
  }
  state.leaving = {
    sinceUs: nowUs,
    endUs,
    expiresAtUs,
    acknowledgedAtUs: nowUs,
    keepsLocal,
    hostStaysUp,
    takesQuorum,
    ...ofCluster,
    ...ofOperator,
    ...(canWait && { canWait }),
  };
  const some = Object.values(state.vms).some(
    (facts) => (facts.instance?.placement ?? null) !== null && !staysUnprotected(state, facts),
  );
  if (!some || stopsCluster === true || canWait) return;
  const seconds = Math.round(leftUs / 1_000_000);
  const staysText = keepsLocal
    ? "; those that cannot be live-migrated keep running until it is back, but soon lose network and shared storage"
    : "";
  const message = `This host is being stopped. Within ${seconds} s its VMs are moved to other hosts, or shut down if that is not possible${staysText}.`;
  context.recordReason("HOST_LEAVING", message, { seconds });
}

/** Whether this host's kernel goes down too, and leaves the other hosts without a quorum. */
export function goesDownTakingQuorum({ leaving }: VmHostState): boolean {
  return leaving?.takesQuorum === true && leaving.hostStaysUp !== true && !leaving.keepsLocal;
}

function isEmptied(state: VmHostState): boolean {
  return activeVms(state).every((each) => !isStillHere(each) || staysBehind(state, each));
}

export function endLeaving(context: VmContext): void {
  const { state } = context;
  if (state.leaving === null || waitsUntil(context, state.leaving.expiresAtUs)) return;
  state.leaving = null;
  const message = "The stop of this host was interrupted, so it stays in the cluster and accepts VMs again.";
  context.recordReason("HOST_STAYS", message);
}

/** Returns the `shutdown_grace` that an administrator has set for the VM or the cluster, or null. */
export function shutdownGraceOf({ config }: VmHostState, vm: VmId): number | null {
  const ownMs = rulesOf(config.rules, vm)?.shutdownGraceMs;
  return ownMs === undefined ? config.shutdownGraceUs : ownMs * 1000;
}

/** Returns when the stop of this host can wait no longer for a guest that was asked at `askedAtUs`, or null. */
export function hostDeadlineUs(state: VmHostState, facts: VmFacts, askedAtUs: number): number | null {
  const { leaving } = state;
  if (leaving === null || leaving.canWait === true || staysBehind(state, facts)) return null;
  const lastUs = leaving.endUs - AFTER_GUEST_US;
  if (
    leaving.stopsCluster === true ||
    leaving.usesAllTime === true ||
    shutdownGraceOf(state, facts.vm) !== null
  )
    return lastUs;
  // The rest of the time belongs to libvirt-guests, which shuts the unmanaged VMs down afterwards.
  return Math.min(lastUs, Math.max(askedAtUs, leaving.sinceUs) + HOST_STOP_GRACE_US);
}

/** Whether only the node stops, briefly, so that a guest which has not shut down need not be forced off. */
export function mayBeLeftRunning({ leaving }: VmHostState, facts: VmFacts): boolean {
  return leaving?.keepsLocal === true && !mayNeedWatchdog(facts);
}

/**
 * Returns the order to carry out for a VM, or null for none. On a stopping host the master migrates VMs away and
 * decides which are shut down. The host itself shuts down those that remain when time runs short or the master does not
 * acknowledge the stop, unless they may stay behind.
 */
export function orderWhileLeaving(context: VmContext, facts: VmFacts, order: VmOrder): VmOrder | null {
  const { vm, instance } = facts;
  const { leaving } = context.state;
  if (leaving === null || (order.kind !== "run" && order.kind !== "migrate")) return order;
  if (isHold(facts)) return { kind: "stop", vm, placement: order.placement };
  // A VM that stays behind is no longer migrated, because the node may leave at any moment.
  if (staysBehind(context.state, facts)) return order.kind === "migrate" ? null : order;
  // A new master knows nothing of a shutdown that has begun.
  if (facts.stop !== undefined && !leaving.keepsLocal)
    return { kind: "stop", vm, placement: order.placement };
  // A VM that has just arrived or is starting has to run before it can be asked to shut down.
  if (instance === null || instance.state === "incoming-complete" || instance.state === "starting")
    return order;
  if (leaving.keepsLocal && instance.state === "migrating") return orderWhileMoving(context, facts, order);
  // At least half of the time is reserved for migrations.
  const spanUs = leaving.endUs - leaving.sinceUs;
  const guestUs = shutdownGraceOf(context.state, vm) ?? HOST_STOP_GRACE_US + CANCEL_US;
  const lastUs = leaving.endUs - Math.min(guestUs + AFTER_GUEST_US, spanUs / 2);
  const acknowledgeByUs = leaving.acknowledgedAtUs + ACKNOWLEDGE_TOKENS * context.timing.tokenUs;
  if (waitsUntil(context, Math.min(lastUs, acknowledgeByUs))) return order;
  // A master that ignores this host's stop would not wait for its return either, so the VM is shut down then too.
  if (!leaving.keepsLocal || context.nowUs < lastUs || mayNeedWatchdog(facts))
    return { kind: "stop", vm, placement: order.placement };
  context.state.leaving = { ...leaving, leavesRest: true };
  return order.kind === "migrate" ? null : order;
}

/** A process that was started without a quorum has no orders, and still has to shut down the VMs that run on. */
export function orderWithoutMaster({ leaving }: VmHostState, facts: VmFacts): HeldOrder | undefined {
  const { vm, record } = facts;
  if (leaving === null || record === null || !runsUnprotected(facts)) return undefined;
  return { order: { kind: "run", vm, placement: record.placement, record, waitUs: 0 }, notBeforeUs: 0 };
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
export function staysBehind(state: VmHostState, facts: VmFacts): boolean {
  const { leaving, orders } = state;
  if (leaving === null || mayNeedWatchdog(facts) || isHold(facts)) return false;
  if (staysUnprotected(state, facts)) return true;
  if (!leaving.keepsLocal) return false;
  const { vm, record, instance } = facts;
  const order = orders[vm]?.order;
  if (facts.stop?.staysBehind === true) return true;
  if (leaving.leavesRest === true && instance?.state === "running") return true;
  return record?.storage === "local" || (order?.kind === "run" && order.stays === true);
}

/** An operator's mark holds through any stop. Any other VM stays only if its host stays up, and it cannot be moved. */
function staysUnprotected({ leaving }: VmHostState, facts: VmFacts): boolean {
  if (leaving === null || !runsUnprotected(facts)) return false;
  const cause = facts.record?.unprotected?.cause;
  if (cause === undefined) return true;
  if (leaving.hostStaysUp !== true && !leaving.keepsLocal) return false;
  return cause !== "departure" || (facts.confirmed === null && facts.stop === undefined);
}

/**
 * Maintains `returns` in the records of VMs that stay behind. It is stored and reported before the node leaves, but
 * only once no other VM is left to move, so that nothing waits for a host that dies meanwhile. After the node's return,
 * it stays set until the host has a lease again.
 */
export function noteReturns({ state, nowUs }: VmContext): void {
  const all = activeVms(state);
  const goes = state.leaving !== null && isEmptied(state);
  for (const facts of all) {
    noteStays(state, facts, nowUs);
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

/** Keeps every later master from switching this host off for another VM, until Quorate is back with a lease. */
function noteStays(state: VmHostState, facts: VmFacts, nowUs: number): void {
  const { record } = facts;
  if (record?.unprotected?.cause === undefined) return;
  const stays = staysUnprotected(state, facts);
  if (stays === (record.unprotected.stays === true)) return;
  if (!stays && leaseVerdict(state, nowUs) !== "yes") return;
  facts.record = { ...record, revision: record.revision + 1, unprotected: { ...record.unprotected, stays } };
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
  const silence = failureOf(state, INSPECT_KEY, "inspect-instances");
  if (silence !== undefined && nowUs >= Math.max(state.leaving.sinceUs, silence.sinceUs) + SILENT_FOR_US)
    return true;
  if (leaseVerdict(state, nowUs) !== "no") return false;
  // A VM that runs on without a lease can still shut down.
  if (activeVms(state).some((each) => each.record?.unprotected !== undefined && !staysBehind(state, each)))
    return false;
  return nowUs >= Math.max(state.leaving.sinceUs, leaseEndUs(state)) + CUT_OFF_FOR_US;
}

/** Whether this host still has a placed instance of the VM, or a placement whose release is not yet on disk. */
export function isStillHere({ instance, record, saved }: VmFacts): boolean {
  if (instance !== null) return instance.placement !== null;
  return record !== null && (record.released === null || (saved?.released ?? null) === null);
}
