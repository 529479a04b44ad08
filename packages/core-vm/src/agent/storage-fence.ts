/**
 * A host's part for VMs that are fenced by their storage (ADR 56). No gate stops their writes. The storage accepts them
 * only from hosts that are registered with it, and a new owner removes the registrations of fenced hosts before it starts.
 */
import type { VmId, VmRecord } from "@quorate/contracts";
import {
  clearFailure,
  hasFailed,
  noteFailure,
  orderStep,
  sortedValues,
  type StepError,
  waitsUntil,
} from "@quorate/core-step";
import { instanceKey, type VmOperation, type VmOutcome } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import { leaseVerdict, type VmContext, type VmHostState } from "./state.ts";
import { samePlacement, usesFencingStorage } from "../placement.ts";
import { hasDisputedDomain } from "./unmanaged.ts";
import { activeVms } from "./idle.ts";

export const JOIN_KEY = "join";
/** The interval at which registrations are compared and repaired, for example on a path that has returned. */
const JOIN_EVERY_US = 5_000_000;

/** Returns the record under which the VM uses, or is about to use, a storage that fences. */
function fencedRecord({ orders }: VmHostState, { vm, record }: VmFacts): VmRecord | null {
  const order = orders[vm]?.order;
  if (order?.kind === "incoming") return usesFencingStorage(order.record) ? order.record : null;
  return record?.released === null && usesFencingStorage(record) ? record : null;
}

/**
 * Whether the VM may be started, received or resumed. The caller also checks its confirmation, which shows that the lease
 * was valid after the registration had completed.
 */
export function isJoined(state: VmHostState, facts: VmFacts): boolean {
  const record = fencedRecord(state, facts);
  return record === null || facts.joinedFor === record.definition;
}

/** An instance that is not gated starts elsewhere only once this host is off, so no registration makes it a second writer. */
function mayBeSuperseded(record: VmRecord): boolean {
  return record.started?.gated !== false;
}

/** Whether the instance may issue a write before this host next orders a start or a resume. */
function mayWrite(state: VmHostState, { vm, instance, destroyed }: VmFacts): boolean {
  if (instance === null || destroyed) return false;
  // libvirt may carry out a resume long after the request was given up.
  const key = instanceKey(vm);
  if (state.operations[key]?.step.kind === "resume-instance" || hasFailed(state, key, "resume-instance"))
    return true;
  if (instance.state === "paused") return instance.held === true && instance.pausedBy === undefined;
  return !["incoming", "incoming-complete", "moved-out"].includes(instance.state);
}

/**
 * Whether the VM may have been given to another host while this one was out. A registration under the present view would
 * let that instance's writes escape the new owner's fence.
 */
function isInDoubt(state: VmHostState, facts: VmFacts): boolean {
  if (facts.instance === null || !facts.wasOut) return false;
  // An ungated instance counts too, because it may have lost its gate after the master last heard of it. Without its
  // record, nothing is known about the disks of an instance that the master has disowned.
  return fencedRecord(state, facts) !== null || state.orders[facts.vm]?.order.kind === "destroy";
}

/** Registers this host with the storages that fence, when a VM needs that and periodically. */
export function planJoin(context: VmContext): void {
  const { state, nowUs } = context;
  const { grant } = state;
  if (grant === null || state.instancesSeenAtUs === null || leaseVerdict(state, nowUs) !== "yes") return;
  const isNeeded = activeVms(state).some((each) => each.confirmed !== null && !isJoined(state, each));
  const isListed = state.config.joinsStorage === true;
  const isDue = (isListed || state.hasJoinedAny === true) && !waitsUntil(context, state.joinDueUs);
  if (!isNeeded && !isDue) return;
  const all = sortedValues(state.vms);
  if (all.some((facts) => isInDoubt(state, facts))) return;
  if (hasDisputedDomain(state)) return;
  const users = all.flatMap((facts) => {
    const record = fencedRecord(state, facts);
    if (record === null) return [];
    const isUngated = !mayBeSuperseded(record);
    return { record, mayWrite: mayBeSuperseded(record) && mayWrite(state, facts), isUngated };
  });
  if (!orderStep(context, JOIN_KEY, { kind: "join-storage", view: grant.view, users })) return;
  state.joinDueUs = nowUs + JOIN_EVERY_US;
  state.hasJoinedAny = isListed || users.length > 0;
  // The step may take effect after this host has been fenced, so the VMs that do not write now must wait for its end.
  const writers = new Set(users.flatMap((user) => (user.mayWrite ? user.record.vm : [])));
  for (const facts of activeVms(state)) if (!writers.has(facts.vm)) facts.joinedFor = null;
}

/** A host without a lease may be fenced, so it registers again once it has one. */
export function forgetJoins(state: VmHostState): void {
  state.joinDueUs = 0;
  for (const facts of activeVms(state)) facts.joinedFor = null;
  const operation = state.operations[JOIN_KEY];
  if (operation !== undefined) operation.overtaken = true;
}

/** Applies the outcome of `join-storage`. */
export function takeJoined(context: VmContext, { step, overtaken }: VmOperation, outcome: VmOutcome): void {
  const { state } = context;
  if (step.kind !== "join-storage" || overtaken) return;
  const { blocked = [], failures = [] } = outcome.kind === "joined" ? outcome : {};
  const ofAll = outcome.kind === "failed" ? outcome.error : undefined;
  for (const { record } of step.users) {
    const facts = state.vms[record.vm];
    if (facts === undefined) continue;
    const error = ofAll ?? failures.find(({ vm }) => vm === record.vm)?.error;
    facts.awaitsRegistration = blocked.includes(record.vm);
    facts.joinedFor = error === undefined && !facts.awaitsRegistration ? record.definition : null;
    if (error !== undefined) refuseArrival(state, facts, error);
  }
  const error = ofAll ?? failures[0]?.error ?? (blocked.length === 0 ? undefined : blockedError(blocked));
  if (error === undefined) clearFailure(state, JOIN_KEY, step.kind);
  else noteFailure(context, JOIN_KEY, step.kind, error);
}

function blockedError(blocked: readonly VmId[]): StepError {
  return {
    code: "STORAGE_NOT_JOINED",
    message: `This host must register again with the storage of ${blocked.join(", ")}, which is safe only while no VM here can write to it.`,
    hint: "Quorate pauses these VMs for that, once none of them is migrating or shutting down. If one of them was paused outside Quorate, resume or stop it.",
  };
}

/**
 * Whether the running VM must be paused so that this host can register. That is pointless while a VM that blocks the
 * registration cannot be paused.
 */
export function blocksRegistration(state: VmHostState, facts: VmFacts): boolean {
  if (!facts.awaitsRegistration || facts.confirmed === null || facts.instance?.state !== "running")
    return false;
  if (facts.record === null || !mayBeSuperseded(facts.record) || isJoined(state, facts)) return false;
  return !Object.values(state.vms).some((other) => other.awaitsRegistration && keepsWriting(state, other));
}

/** Whether the VM is migrating, or was paused outside Quorate and may be resumed at any time. */
function keepsWriting(state: VmHostState, facts: VmFacts): boolean {
  const { record, instance } = facts;
  if (record === null || !mayBeSuperseded(record) || !mayWrite(state, facts)) return false;
  return instance?.held === true || instance?.state === "migrating";
}

/** Fails a start or a live migration that has not begun, so that the master can try another host. */
export function refuseArrival(
  { orders }: VmHostState,
  facts: VmFacts,
  { code, message }: Omit<StepError, "hint">,
): void {
  const { vm, begun } = facts;
  const order = orders[vm]?.order;
  if (facts.instance !== null) return;
  if (order?.kind === "incoming") {
    facts.receiveTried = order.placement;
    facts.failure = { vm, placement: order.placement, code, message };
  } else if (begun?.started === false) {
    facts.begun = { ...begun, started: true };
    facts.failure = { vm, placement: begun.placement, code, message };
  }
}

/** Whether the storage refuses all earlier owners and their writes have settled. It orders what is missing for that. */
export function planFence(context: VmContext, facts: VmFacts): boolean {
  const { state } = context;
  const { vm, record, begun } = facts;
  if (record?.fencedByStorage !== true || begun === null) return true;
  if (begun.fenced?.definition === record.definition)
    return !waitsUntil(context, begun.fenced.atUs + state.config.storageSettleUs);
  if (begun.fence === undefined) {
    refuseArrival(state, facts, { code: "VM_EDITED", message: "Its disks changed after it was placed." });
    return false;
  }
  if (isJoined(state, facts))
    orderStep(context, instanceKey(vm), { kind: "fence-storage", vm, record, ...begun.fence });
  return false;
}

/** Applies a completed `fence-storage`. */
export function takeFenced(context: VmContext, { step }: VmOperation): void {
  if (step.kind !== "fence-storage") return;
  const { vm, record, nodes } = step;
  const facts = context.state.vms[vm];
  // The order may have been replaced meanwhile by one that names other hosts.
  if (facts?.begun == null || !samePlacement(facts.begun.placement, record.placement)) return;
  facts.begun = { ...facts.begun, fenced: { definition: record.definition, atUs: context.nowUs } };
  if (nodes.length === 0) return;
  const message = `The storage of ${vm} now refuses the writes of ${nodes.map((node) => `node ${node}`).join(" and ")}.`;
  context.recordReason("VM_STORAGE_FENCED", message, { vm, nodes: nodes.join(" ") });
}
