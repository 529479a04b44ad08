/** Applies an inspection of the instances: which have ended, appeared or been paused, and why. */
import { type InstanceState, quotedForShell, rulesOf } from "@quorate/contracts";
import { sortedValues } from "@quorate/core-step";
import { runsHandedBack, samePlacement } from "../placement.ts";
import {
  instanceKey,
  type InstanceEnd,
  type SeenInstance,
  type Outcome,
  type VmOperation,
} from "./operations.ts";
import { setMigratesPaused, setSuspended, type VmFacts } from "./facts.ts";
import { factsFor, RELAPSE_RESET_US, type VmContext } from "./state.ts";
import { takeFullDisk } from "./full-disks.ts";
import { UNKNOWN_LAG_US } from "./guest-clock.ts";
import { endEarlierArrivals } from "./arrivals.ts";
import { takeInherited } from "./inherited-migration.ts";
import { staysOff } from "./stay-off.ts";
import { separateUnmanaged } from "./unmanaged.ts";

/** Caps the delay before a resume at 400 ms, so that the guest runs soon after QEMU has reconnected. */
const EXPECTED_RELAPSES_MAX = 3;

export function setInstance(context: VmContext, vm: string, state: InstanceState): void {
  const facts = factsFor(context.state, vm);
  if (facts.instance === null) return;
  facts.instance = { state, placement: facts.instance.placement, sinceUs: context.nowUs };
  facts.destroyed = false;
  markStorageDirty(facts);
}

/** Follows a live migration, on the target or after a failure on the source. */
export function keepPaused(context: VmContext, facts: VmFacts): void {
  if (facts.instance === null || facts.record?.migratesPaused !== true) return;
  facts.instance = { ...facts.instance, state: "paused", held: true };
  setMigratesPaused(facts, false);
  notePause(context, facts, true);
}

/** Whether the VM's instance has started under a placement, and its end has not been noticed. */
export function runsUnderPlacement(facts: VmFacts | undefined): boolean {
  const { state, placement = null } = facts?.instance ?? {};
  return placement !== null && (state === "running" || state === "paused");
}

/**
 * Ends an instance that libvirt no longer has. If tools may start the VM, it is not destroyed once more: that would wait
 * for such a start, which in turn waits for this placement's release.
 */
export function setGone(context: VmContext, facts: VmFacts): void {
  // A saved state is now that of this instance, which was the last to have the disks.
  if (facts.record?.mayHaveBooted === true && runsUnderPlacement(facts)) {
    const { mayHaveBooted: _over, ...record } = facts.record;
    facts.record = { ...record, revision: record.revision + 1 };
  }
  setInstance(context, facts.vm, "ended");
  if (facts.instance !== null && context.state.config.followsTools === true)
    facts.instance = { ...facts.instance, isGone: true };
}

/**
 * Marks the storage connections dirty again when an instance is not running. After a reset, its writes against the
 * closed gate may be queued in new connections. That holds for a paused instance too: anything may have resumed it
 * since, and it may have written before it ended.
 */
function markStorageDirty(facts: VmFacts): void {
  if (facts.storage === "clean" && facts.instance?.state !== "running") facts.storage = "dirty";
}

export function applyInstancesSeen(
  context: VmContext,
  operation: VmOperation,
  { instances, ends, migrations = [] }: Outcome<"instances-seen">,
): void {
  const { state, nowUs } = context;
  if (state.instancesSeenAtUs === null) endEarlierArrivals(state, instances);
  state.instancesSeenAtUs = nowUs;
  const seen = new Map(separateUnmanaged(context, instances).map((instance) => [instance.vm, instance]));
  for (const facts of sortedValues(state.vms)) {
    const { vm } = facts;
    // Only a source that runs is seen as migrating, so it was resumed just before libvirt began.
    const isSending = state.operations[instanceKey(vm)]?.step.kind === "migrate-instance";
    if (isSending && seen.get(vm)?.state === "migrating") setMigratesPaused(facts, false);
    // The outcome of an operation in flight on this instance is more reliable than the inspection.
    if (state.operations[instanceKey(vm)] !== undefined) continue;
    if ((facts.instance?.sinceUs ?? 0) > operation.startedAtUs) {
      state.instancesStale = true;
      continue;
    }
    const inherited = migrations.find((each) => each.vm === vm);
    const observed = inherited ? takeInherited(context, facts, inherited, seen.get(vm)) : seen.get(vm);
    if (observed === undefined) noteEnd(context, facts, ends?.[vm] ?? "died");
    else takeSeen(context, facts, observed);
  }
}

const END_TEXTS = {
  "shut-down": "was shut down, by its guest or by virsh shutdown",
  destroyed: "was killed outside Quorate, for example by virsh destroy",
  terminated: "was killed outside Quorate, by a signal to its QEMU process",
  saved: "was saved to a file and ended; it is started from its disk, without the saved state",
  died: "ended unexpectedly: its QEMU process crashed or was killed",
  panicked: "crashed: its guest panicked",
  hung: "hung, and was ended by its guest's <watchdog>",
  migrated: "was migrated away outside Quorate",
  reverted: "was ended for a revert to a snapshot",
  "host-shutdown": "was shut down with its host",
} as const;

/** Handles an instance that has disappeared. A VM that should run is started again, unless its guest may stay off. */
export function noteEnd(context: VmContext, facts: VmFacts, how: InstanceEnd): void {
  const { vm, instance } = facts;
  if (instance === null || instance.state === "ended") return;
  if (instance.placement === null) return setGone(context, facts);
  if (instance.state === "moved-out") return;
  // The target's instance appears only when the source begins to send.
  if (instance.state === "incoming") return;
  if (facts.record?.handedBack !== undefined) {
    const message = `The process with which ${vm} was released has ended, so its gates and storage are being removed.`;
    context.recordReason("VM_HANDED_BACK", message, { vm });
    return setGone(context, facts);
  }
  const isLate = how === "shut-down" && samePlacement(facts.record?.restartsAfter, instance.placement);
  // The guest was asked to shut down, so its end is neither a failure nor its own decision.
  if (facts.stop !== undefined || isLate) return setGone(context, facts);
  if (staysOff(context, facts, how)) return setGone(context, facts);
  const isDeliberate = ["shut-down", "destroyed", "terminated", "saved"].includes(how);
  const remedy = isDeliberate ? ` To keep it off: quorate vm stop ${quotedForShell(vm)}` : "";
  const message = `${vm} ${END_TEXTS[how]}.`;
  // The released fact has one value for both ways of killing.
  context.recordReason("VM_ENDED", message + remedy, { vm, how: how === "terminated" ? "destroyed" : how });
  // A host that is shutting down shuts its guests down first, so only the other kinds of end suggest a restart on this
  // host.
  const code =
    how === "shut-down" || how === "host-shutdown" || how === "saved" ? "VM_SHUT_DOWN" : "VM_ENDED";
  facts.failure = { vm, placement: instance.placement, code, message: `It ${END_TEXTS[how]}.` };
  setGone(context, facts);
}

function takeSeen(context: VmContext, facts: VmFacts, observed: SeenInstance): void {
  // A released VM is its administrator's to migrate. It needs its gates until its process has ended.
  const isSent = runsHandedBack(facts.record) && ["migrating", "moved-out"].includes(observed.state);
  takeState(context, facts, isSent ? { ...observed, state: "running" } : observed);
  takeGuestFault(context, facts, observed);
  takeFullDisk(context, facts, observed);
  const { instance } = facts;
  if (instance !== null && instance.condition !== observed.condition)
    facts.instance = { ...instance, condition: observed.condition };
}

/**
 * Holds a guest that has panicked or hung. Resuming it would not revive it, and would hide its state from other
 * monitoring.
 */
function takeGuestFault(context: VmContext, facts: VmFacts, { pausedBy }: SeenInstance): void {
  const { vm, instance } = facts;
  if (instance === null || instance.pausedBy === pausedBy) return;
  const { pausedBy: _before, ...rest } = instance;
  facts.instance = rest;
  if (pausedBy === undefined || instance.state !== "paused" || instance.placement === null) return;
  facts.instance = { ...rest, held: true, pausedBy };
  const what =
    pausedBy === "panic"
      ? "crashed: its guest panicked, and is preserved as its definition says (on_crash)"
      : "hung, and was paused by its guest's <watchdog>";
  const isRestarted = rulesOf(context.state.config.rules, vm)?.onFailure === "restart";
  const name = quotedForShell(vm);
  const start = context.state.config.followsTools === true ? ` && virsh start ${name}` : "";
  const message = `${vm} ${what}.${isRestarted ? "" : ` To restart it: virsh destroy ${name}${start}`}`;
  context.recordReason("VM_GUEST_FAILED", message, { vm, pausedBy });
}

function takeState(
  context: VmContext,
  facts: VmFacts,
  { state: seen, held: isHeld, pausedBy, condition }: SeenInstance,
): void {
  const { nowUs } = context;
  const { vm, instance, record } = facts;
  if (instance === null) {
    if (record === null) return;
    // A pause by an earlier incarnation is not held, so this one resumes it. The same goes for the record of a release
    // before 1.1.0 that lacks `suspended`, because such a release treated every pause as its own.
    const held = isHeld === true && (record.suspended === false || condition !== undefined);
    facts.instance = { state: seen, placement: record.placement, sinceUs: nowUs, held };
    facts.destroyed = false;
    // The instance's history before this incarnation is unknown. Finding its gate still open clears this flag.
    facts.wasOut = true;
    if (seen === "paused" && !held) facts.clockLagUs = UNKNOWN_LAG_US;
    return;
  }
  // An instance that ended and has reappeared was started outside Quorate.
  if (instance.state === "ended") {
    if (seen === "running" || seen === "paused") facts.destroyed = false;
    if (instance.isGone === true) setInstance(context, vm, "ended");
    return;
  }
  if (instance.state === seen) return;
  if (seen === "incoming" && (instance.state === "running" || instance.state === "paused"))
    noteReplaced(context, facts);
  const stopped = instance.state === "running" && seen === "paused";
  // libvirt may carry out this host's own pause long after the request was given up.
  const wasHeld = instance.state === "migrating" && seen === "paused" && record?.migratesPaused === true;
  const held = (stopped || wasHeld) && isHeld === true && record?.suspended !== true;
  if (stopped && isHeld !== true && pausedBy === undefined) noteRelapse(context, facts);
  if (pausedBy === undefined && (held || instance.held === true)) notePause(context, facts, held);
  facts.instance = { ...instance, state: seen, sinceUs: nowUs, held };
  markStorageDirty(facts);
}

/**
 * Names the end of an instance that libvirt has replaced by a new process before an inspection missed it. That process
 * is then destroyed like the target of an aborted migration.
 */
function noteReplaced(context: VmContext, facts: VmFacts): void {
  const { vm, instance } = facts;
  if (instance?.placement == null) return;
  const what = "was ended outside Quorate, and libvirt began to start it anew, as for virsh snapshot-revert";
  context.recordReason("VM_ENDED", `${vm} ${what}. It boots from its disk instead.`, { vm, how: "replaced" });
  facts.failure = { vm, placement: instance.placement, code: "VM_ENDED", message: `It ${what}.` };
}

/** Records a pause or resume from outside Quorate. The record notes on disk that this host did not pause the VM. */
function notePause(context: VmContext, facts: VmFacts, held: boolean): void {
  const { vm } = facts;
  if (held) setSuspended(facts, false);
  const message = held
    ? `${vm} was paused outside Quorate, perhaps for a backup. It is left alone until it is resumed.`
    : `${vm} was resumed.`;
  context.recordReason("VM_PAUSED", message, { vm, held });
}

/**
 * Counts consecutive pauses by QEMU. A guest that was paused for a disk error, for example, pauses again as soon as it
 * is resumed.
 */
function noteRelapse(context: VmContext, facts: VmFacts): void {
  const { nowUs } = context;
  const { vm, relapses: known } = facts;
  // The storage may have failed the write because this host is no longer registered.
  facts.joinedFor = null;
  const again = known !== null && nowUs < known.atUs + RELAPSE_RESET_US;
  const times = again ? known.times + 1 : 1;
  facts.relapses =
    nowUs < (facts.reconnectsUntilUs ?? 0)
      ? { times: Math.min(times, EXPECTED_RELAPSES_MAX), atUs: nowUs, isExpected: true }
      : { times, atUs: nowUs };
  if (again) return;
  const message = `${vm} was paused by QEMU, as after a disk error. It will be resumed when its storage is available.`;
  context.recordReason("VM_DISK_PAUSE", message, { vm });
}
