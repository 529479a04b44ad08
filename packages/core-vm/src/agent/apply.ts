import { assertNever, type InstanceState, quotedForShell, rulesOf, type VmId } from "@quorate/contracts";
import { renews } from "./gates.ts";
import { noteBoot, takeProbe } from "./guest-health.ts";
import { forgetWatchdogFailures } from "./watchdog.ts";
import {
  type InstanceEnd,
  ENDLESS_US,
  factsFor,
  isGateClosed,
  isUnmanaged,
  isUnprotected,
  leaseVerdict,
  RELAPSE_RESET_US,
  type SeenInstance,
  setSuspended,
  type VmFacts,
  type VmOperation,
  type VmOutcome,
  type VmContext,
} from "./state.ts";
import { type StepError, clearFailure, count, completeOperation, noteFailure } from "@quorate/core-step";
import { killKey, takeKilled } from "./blocked.ts";
import { cancellationOf } from "./migration.ts";
import { JOIN_KEY, refuseArrival, takeFenced, takeJoined } from "./storage-fence.ts";
import { samePlacement } from "../placement.ts";

/** QEMU's NBD client doubles the time between its attempts to reconnect, up to 16 s, and fails requests meanwhile. */
const RECONNECT_US = 20_000_000;
/** Caps the delay before a resume at 400 ms, so that the guest runs soon after QEMU has reconnected. */
const EXPECTED_RELAPSES_MAX = 3;

type Outcome<Kind> = VmOutcome & { kind: Kind };

/** Applies the outcome of one step. The outcome of a step that is no longer in flight is ignored. */
export function takeVmOutcome(context: VmContext, id: number, outcome: VmOutcome): void {
  const { state } = context;
  const completed = completeOperation(state, id);
  if (completed === null) return;
  const { key, operation } = completed;
  if (key === JOIN_KEY) return takeJoined(context, operation, outcome);
  if (outcome.kind === "failed") {
    // A migration that this host cancelled does not count as a failed step.
    const cancellation = cancellationOf(state, operation);
    if (cancellation !== null) return applyFailed(context, operation, cancellation);
    // A close voids the renewal in flight. That must not cause a back-off, which would delay the gates of other VMs.
    if (!operation.overtaken) noteFailure(context, key, operation.step.kind, outcome.error);
    return applyFailed(context, operation, outcome.error);
  }
  clearFailure(state, key, operation.step.kind);
  switch (outcome.kind) {
    case "done":
      if ("vm" in operation.step && key === killKey(operation.step.vm))
        return takeKilled(context, operation.step.vm);
      if (outcome.forced === true) noteForced(context, operation);
      return applyDone(context, operation);
    case "copies-seen":
      return applyInstancesSeen(context, operation, outcome);
    case "gates-seen":
      return applyGatesSeen(context, outcome);
    case "renewed":
      return applyRenewed(context, operation, outcome.leaseEndUs);
    case "joined":
      return;
    case "probed":
      return takeProbe(context, operation, outcome);
    case "armed":
      context.state.watchdogChecked = true;
      forgetWatchdogFailures(context);
      // The start of the operation is a safe lower bound for when the watchdog was fed.
      context.state.watchdog = { timeoutUs: outcome.timeoutUs, fedAtUs: operation.startedAtUs };
      return;
    default:
      assertNever(outcome);
  }
}

function applyDone(context: VmContext, operation: VmOperation): void {
  const { step } = operation;
  switch (step.kind) {
    case "inspect-copies":
    case "inspect-gates":
    case "renew-gates":
    case "receive-copy":
    case "cancel-migration":
    case "announce-copy":
    case "arm-watchdog":
    case "join-storage":
    case "probe-guest":
      // A plain "done" changes nothing for these steps. The end of a migration comes with the outcome of
      // `migrate-copy`.
      return;
    case "fence-storage":
      return takeFenced(context, operation);
    case "adopt-watchdog":
      context.state.watchdogChecked = true;
      return;
    case "feed-watchdog":
      if (context.state.watchdog !== null) context.state.watchdog.fedAtUs = operation.startedAtUs;
      return;
    case "disarm-watchdog":
      context.state.watchdog = null;
      return;
    case "shut-gates":
      return applyClose(context, operation, step.vms);
    case "save-records":
      context.state.savedMarks = step.marks ?? [];
      for (const facts of Object.values(context.state.vms)) facts.saved = null;
      for (const record of step.records) factsFor(context.state, record.vm).saved = record;
      return;
    case "reset-storage": {
      const facts = factsFor(context.state, step.vm);
      // If the gate was opened meanwhile, the VM may have connections again, so the reset proves nothing.
      if (facts.storage === "dirty" && context.nowUs >= facts.openUntilUs) facts.storage = "clean";
      if (step.ended && facts.storage === "clean")
        Object.assign(facts, { hasLeftovers: false, wasFoundOpen: false });
      return;
    }
    case "start-copy": {
      const facts = factsFor(context.state, step.vm);
      facts.unannounced = true;
      noteBoot(context, facts, "start");
      // A reset during the start may have paused the guest, and inspections ignored it.
      if (context.nowUs < (facts.reconnectsUntilUs ?? 0)) context.state.instancesStale = true;
      return setInstance(context, step.vm, "running");
    }
    case "resume-copy":
      factsFor(context.state, step.vm).unannounced = true;
      setSuspended(factsFor(context.state, step.vm), false);
      // A disk error may have paused the VM again already, and inspections ignored it while the resume was in flight.
      context.state.instancesStale = true;
      return setInstance(context, step.vm, "running");
    case "pause-copy":
      return setInstance(context, step.vm, "paused");
    case "destroy-copy":
    case "shutdown-copy": {
      const facts = factsFor(context.state, step.vm);
      if (facts.instance === null) return;
      setInstance(context, step.vm, "ended");
      // A guest that shut down cleanly may still leave something behind, so it is destroyed as well.
      facts.destroyed = step.kind === "destroy-copy";
      return;
    }
    case "migrate-copy": {
      const facts = factsFor(context.state, step.vm);
      facts.movedTo = facts.migrationTried;
      facts.migration = null;
      setInstance(context, step.vm, "moved-out");
      return;
    }
    default:
      assertNever(step);
  }
}

function noteForced(context: VmContext, { step }: VmOperation): void {
  if (step.kind !== "shutdown-copy") return;
  const { vm } = step;
  const seconds = Math.round(step.graceUs / 1_000_000);
  const message = `${vm} had not shut down within ${seconds} s and was killed, as if its power had been cut.`;
  context.recordReason("VM_ENDED_HARD", message, { vm, seconds });
}

function setInstance(context: VmContext, vm: string, state: InstanceState): void {
  const facts = factsFor(context.state, vm);
  if (facts.instance === null) return;
  facts.instance = { state, placement: facts.instance.placement, sinceUs: context.nowUs };
  facts.destroyed = false;
  markStorageDirty(facts);
}

/**
 * Marks the storage connections dirty again when an instance is not running. After a reset, its writes against the
 * closed gate may be queued in new connections. That holds for a paused instance too: anything may have resumed it
 * since, and it may have written before it ended.
 */
function markStorageDirty(facts: VmFacts): void {
  if (facts.storage === "clean" && facts.instance?.state !== "running") facts.storage = "dirty";
}

/** A close counts only where no older renewal, of this incarnation or the previous one, can reopen the gate. */
function applyClose(context: VmContext, operation: VmOperation, vms: readonly string[]): void {
  const { state, nowUs, timing } = context;
  if (operation.startedAtUs < state.startedAtUs + timing.permitUs) return;
  for (const vm of vms) {
    const facts = state.vms[vm];
    if (facts === undefined || renews(state.operations["gates"], vm)) continue;
    // Traffic may have passed until now, through an opening by this incarnation or an unknown one by the previous
    // incarnation.
    facts.quietSinceUs = Math.max(facts.quietSinceUs, Math.min(nowUs, facts.openUntilUs));
    facts.openUntilUs = 0;
    facts.isEndless = false;
    facts.open = { network: false, storage: false };
    if (facts.storage === "in-use") facts.storage = "dirty";
  }
}

function applyRenewed(context: VmContext, operation: VmOperation, leaseEndUs: number): void {
  const { step } = operation;
  if (step.kind !== "renew-gates" || context.nowUs >= leaseEndUs) return;
  for (const { vm, network, storage, endless } of step.open) {
    const facts = context.state.vms[vm];
    // An overtaken renewal may have been committed before or after the close.
    if (facts === undefined || operation.overtaken) continue;
    if (facts.open.storage && facts.renewedUntilUs > 0 && !facts.isEndless)
      noteGap(context, facts, operation);
    if (network && !facts.open.network) {
      const message = `${vm} is connected to its network and storage here.`;
      context.recordReason("VM_REACHABLE", message, { vm, storages: facts.record?.storages.join(" ") ?? "" });
    }
    // While the gate was closed, QEMU may have paused the guest on a dead connection, and the notification may be late.
    if (storage && !facts.open.storage && facts.instance?.state === "running")
      context.state.instancesStale = true;
    const isConnected = ["starting", "running", "paused"].includes(facts.instance?.state ?? "");
    if (storage && !facts.open.storage && isConnected) facts.reconnectsUntilUs = context.nowUs + RECONNECT_US;
    facts.open = { network, storage };
    facts.renewedUntilUs = leaseEndUs;
    facts.isEndless = endless === true;
    // This opening has replaced an endless one, and no endless renewal can take effect after it.
    if (endless !== true && facts.openUntilUs === ENDLESS_US && operation.startedAtUs >= facts.endlessDueUs)
      facts.openUntilUs = leaseEndUs;
  }
}

/** Records a gap if this renewal began after the previous opening had expired, although the lease was still valid. */
function noteGap(context: VmContext, facts: VmFacts, { startedAtUs }: VmOperation): void {
  const { vm, renewedUntilUs } = facts;
  if (startedAtUs < renewedUntilUs) return;
  const ms = Math.round((startedAtUs - renewedUntilUs + context.timing.permitUs) / 1000);
  const message = `${vm} was cut off from network and storage for about ${ms} ms, because this host was too busy to renew its lease in time.`;
  context.recordReason("VM_GATE_LATE", message, { vm, ms });
  facts.open = { network: false, storage: false };
  // The gap explains any pause for a disk error, so the VM is resumed at once, without back-off.
  facts.relapses = null;
}

function applyFailed(context: VmContext, operation: VmOperation, error: StepError): void {
  const { step } = operation;
  switch (step.kind) {
    case "start-copy":
    case "receive-copy":
      // Whatever the attempt left behind is destroyed. The placement is over, and the master decides on the next one.
      return fail(context, step.vm, error, "ended");
    case "migrate-copy":
      factsFor(context.state, step.vm).migration = null;
      return fail(context, step.vm, error, "running");
    case "fence-storage": {
      const facts = factsFor(context.state, step.vm);
      facts.joinedFor = null;
      if (samePlacement(facts.begun?.placement, step.record.placement))
        refuseArrival(context.state, facts, error);
      return;
    }
    case "announce-copy":
      factsFor(context.state, step.vm).unannounced = true;
      return;
    case "pause-copy":
    case "resume-copy":
    case "shutdown-copy":
    case "destroy-copy":
    case "inspect-copies":
    case "cancel-migration":
      context.state.instancesStale = true;
      return;
    case "reset-storage":
      // The gate is open although it should have expired, so it was opened without an end for a record that has since
      // been lost.
      if (error.code === "GATE_OPEN" && isGateClosed(factsFor(context.state, step.vm), context.nowUs))
        factsFor(context.state, step.vm).openUntilUs = ENDLESS_US;
      return;
    case "inspect-gates":
    case "renew-gates":
    case "shut-gates":
    case "save-records":
    case "join-storage":
    case "probe-guest":
    case "adopt-watchdog":
    case "arm-watchdog":
    case "disarm-watchdog":
      return;
    case "feed-watchdog":
      // A watchdog that cannot be fed may have been lost. Adopting it again finds that out.
      context.state.watchdog = null;
      context.state.watchdogChecked = false;
      return;
    default:
      assertNever(step);
  }
}

function fail(context: VmContext, vm: VmId, error: StepError, state: "ended" | "running"): void {
  const facts = factsFor(context.state, vm);
  if (facts.instance === null) return;
  const { placement } = facts.instance;
  // Only the source of a live migration keeps running after a failure.
  const move = state === "running" ? facts.migrationTried : null;
  const isMove = move !== null || facts.instance.state === "incoming";
  const hint = isMove ? { hint: error.hint } : {};
  if (placement !== null)
    facts.failure = { vm, placement, move, code: error.code, message: error.message, ...hint };
  setInstance(context, vm, state);
  if (state === "running") context.state.instancesStale = true;
}

function applyInstancesSeen(
  context: VmContext,
  operation: VmOperation,
  { copies, ends }: Outcome<"copies-seen">,
): void {
  const { state, nowUs } = context;
  state.instancesSeenAtUs = nowUs;
  const seen = new Map(copies.map((instance) => [instance.vm, instance]));
  for (const vm of new Set([...Object.keys(state.vms), ...seen.keys()].sort())) {
    const facts = factsFor(context.state, vm);
    // The outcome of an operation in flight on this instance is more reliable than the inspection.
    if (state.operations[`copy:${vm}`] !== undefined) continue;
    const observed = seen.get(vm);
    if ((facts.instance?.sinceUs ?? 0) > operation.startedAtUs) state.instancesStale = true;
    else if (observed === undefined) noteEnd(context, facts, ends?.[vm] ?? "died");
    else takeSeen(context, facts, observed);
  }
}

const END_TEXTS = {
  "shut-down": "was shut down, by its guest or by virsh shutdown",
  destroyed: "was killed outside Quorate, for example by virsh destroy",
  saved: "was saved to a file and ended; it is started from its disk, without the saved state",
  died: "ended unexpectedly: its QEMU process crashed or was killed",
  panicked: "crashed: its guest panicked",
  hung: "hung, and was ended by its guest's <watchdog>",
  "host-shutdown": "was shut down with its host",
} as const;

/** Handles an instance that has disappeared. A VM that should run is started again, unless its guest may stay off. */
function noteEnd(context: VmContext, facts: VmFacts, how: InstanceEnd): void {
  const { vm, instance } = facts;
  if (instance === null || instance.state === "ended" || instance.state === "moved-out") return;
  // The target's instance appears only when the source begins to send.
  if (instance.state === "incoming") return;
  if (isUnmanaged(context.state, facts)) return setInstance(context, vm, "ended");
  if (how === "shut-down" && staysOff(context, facts)) return setInstance(context, vm, "ended");
  const isDeliberate = how === "shut-down" || how === "destroyed" || how === "saved";
  const remedy = isDeliberate ? ` To keep it off: quorate vm stop ${quotedForShell(vm)}` : "";
  const message = `${vm} ${END_TEXTS[how]}.`;
  context.recordReason("VM_ENDED", message + remedy, { vm, how });
  // A host that is shutting down shuts its guests down first, so only the other kinds of end suggest a restart on this
  // host.
  const code =
    how === "shut-down" || how === "host-shutdown" || how === "saved" ? "VM_SHUT_DOWN" : "VM_ENDED";
  if (instance.placement !== null)
    facts.failure = { vm, placement: instance.placement, code, message: `It ${END_TEXTS[how]}.` };
  setInstance(context, vm, "ended");
}

/** Applies `on_shutdown: stay-off` like a `vm stop`, unless Quorate may have asked for the shutdown. */
function staysOff(context: VmContext, facts: VmFacts): boolean {
  const { config, orders, leaving } = context.state;
  const { vm, record, instance } = facts;
  if (rulesOf(config.rules, vm)?.onShutdown !== "stay-off" || record?.wanted !== "running") return false;
  const kind = orders[vm]?.order.kind;
  if (leaving !== null || (kind !== "run" && kind !== "migrate")) return false;
  if (!samePlacement(instance?.placement, record.placement)) return false;
  facts.record = { ...record, wanted: "stopped", revision: record.revision + 1 };
  const message = `${vm} ${END_TEXTS["shut-down"]}, and stays off (on_shutdown). To start it: quorate vm start ${quotedForShell(vm)}`;
  context.recordReason("VM_STAYS_OFF", message, { vm });
  return true;
}

function takeSeen(context: VmContext, facts: VmFacts, observed: SeenInstance): void {
  takeState(context, facts, observed);
  takeGuestFault(context, facts, observed);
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
  const message = `${vm} ${what}.${isRestarted ? "" : ` To restart it: virsh destroy ${quotedForShell(vm)}`}`;
  context.recordReason("VM_GUEST_FAILED", message, { vm, pausedBy });
}

function takeState(
  context: VmContext,
  facts: VmFacts,
  { state: seen, held: isHeld, pausedBy }: SeenInstance,
): void {
  const { nowUs } = context;
  const { vm, instance, record } = facts;
  if (instance === null) {
    const ours = record !== null && record.released === null;
    // A pause by an earlier incarnation is not held, so this one resumes it. The same goes for the record of an older
    // version, which lacks `suspended` and treated every pause as its own.
    const held = ours && isHeld === true && record.suspended === false;
    facts.instance = { state: seen, placement: ours ? record.placement : null, sinceUs: nowUs, held };
    facts.destroyed = false;
    // The instance's history before this incarnation is unknown. Finding its gate still open clears this flag.
    facts.wasOut = true;
    if (!ours) context.recordReason("VM_FOREIGN", `${vm} runs here, but Quorate did not start it.`, { vm });
    return;
  }
  // An instance that ended and has reappeared was started outside Quorate.
  if (instance.state === "ended" && !isUnmanaged(context.state, facts)) {
    if (seen === "running" || seen === "paused") facts.destroyed = false;
    return;
  }
  if (instance.state === seen) return;
  const stopped = instance.state === "running" && seen === "paused";
  // libvirt may carry out this host's own pause long after the request was given up.
  const held = stopped && isHeld === true && record?.suspended !== true;
  if (stopped && isHeld !== true && pausedBy === undefined) noteRelapse(context, facts);
  if (pausedBy === undefined && (held || instance.held === true)) notePause(context, facts, held);
  facts.instance = { ...instance, state: seen, sinceUs: nowUs, held };
  markStorageDirty(facts);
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

const LONGEST_LEASE_US = 86_400_000_000;

/**
 * Adopts gates that are still open after a restart. Their lease has not lapsed, so the master's confirmation still
 * holds.
 */
function applyGatesSeen(context: VmContext, outcome: Outcome<"gates-seen">): void {
  const { state, nowUs } = context;
  state.gatesSeen = true;
  for (const { vm, network, storage, remainingUs } of outcome.open) {
    const facts = factsFor(context.state, vm);
    if (remainingUs <= 0 || facts.storage !== "dirty" || facts.open.storage) continue;
    // An earlier incarnation with a longer token may have opened the gate for longer than the current token.
    facts.openUntilUs = Math.max(facts.openUntilUs, nowUs + remainingUs);
    facts.wasFoundOpen = storage;
    const { record } = facts;
    // An endless opening proves nothing about a lease.
    if (facts.openUntilUs === ENDLESS_US) {
      if (!isUnprotected(facts) || !storage) continue;
      facts.open = { network, storage };
      facts.storage = "in-use";
      facts.isEndless = remainingUs > LONGEST_LEASE_US;
      continue;
    }
    if (record === null || record.released !== null || leaseVerdict(state, nowUs) !== "yes") continue;
    facts.open = { network, storage };
    facts.renewedUntilUs = nowUs + remainingUs;
    facts.storage = storage ? "in-use" : "dirty";
    facts.confirmed = storage ? record.placement : null;
    if (storage) facts.wasOut = false;
    count(context, "gates_adopted");
  }
}
