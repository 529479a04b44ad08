import { assertNever, type VmId } from "@quorate/contracts";
import { clearFailure, completeOperation, noteFailure, type StepError } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { takeBackup } from "./backups.ts";
import { killKey, takeKilled } from "./blocked.ts";
import { endDoubts, noteDoubts } from "./disk-doubts.ts";
import { takeCleanUp } from "./disk-moves.ts";
import { applyClose, applyGatesSeen, applyRenewed } from "./gate-outcomes.ts";
import { notePauseEnd, takeClock } from "./guest-clock.ts";
import { noteBoot, takeProbe } from "./guest-health.ts";
import { takeAsked } from "./guest-stop.ts";
import { cancellationOf } from "./migration.ts";
import { applyInstancesSeen, keepPaused, setGone, setInstance } from "./observe.ts";
import type { VmOperation, VmOutcome } from "./operations.ts";
import { isGateClosed, isHold, setSuspended, type VmFacts } from "./facts.ts";
import { ENDLESS_US, factsFor, type VmContext } from "./state.ts";
import { JOIN_KEY, refuseArrival, takeFenced, takeJoined } from "./storage-fence.ts";
import { forgetWatchdogFailures } from "./watchdog.ts";

/** Applies the outcome of one step. The outcome of a step that is no longer in flight is ignored. */
export function takeVmOutcome(context: VmContext, id: number, outcome: VmOutcome): void {
  const { state } = context;
  const completed = completeOperation(state, id);
  if (completed === null) return;
  const { key, operation } = completed;
  if (key === JOIN_KEY) return takeJoined(context, operation, outcome);
  // A failed look is no problem of its own: the move that follows shows whether libvirt works.
  if (operation.step.kind === "check-backup")
    return takeBackup(context, operation.step.vm, outcome.kind === "backup-seen" ? outcome.sign : undefined);
  if (operation.step.kind === "shutdown-instance")
    return takeAsked(context, factsFor(state, operation.step.vm), outcome);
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
      return applyDone(context, operation);
    case "not-started":
      return setGone(context, factsFor(state, outcome.vm));
    case "disks-in-doubt":
      noteDoubts(factsFor(state, outcome.vm), outcome.definition, outcome.disks);
      return setGone(context, factsFor(state, outcome.vm));
    case "instances-seen":
      return applyInstancesSeen(context, operation, outcome);
    case "gates-seen":
      return applyGatesSeen(context, operation, outcome);
    case "renewed":
      return applyRenewed(context, operation, outcome.leaseEndUs);
    case "joined":
    case "backup-seen":
      return;
    case "clock-set":
      return takeClock(context, operation, outcome.failure);
    case "probed":
      return takeProbe(context, operation, outcome);
    case "armed":
      context.state.watchdogChecked = true;
      forgetWatchdogFailures(context);
      // The start of the operation is a safe lower bound for when the watchdog was fed.
      context.state.watchdog = {
        timeoutUs: outcome.timeoutUs,
        isOnTime: outcome.isOnTime,
        fedAtUs: operation.startedAtUs,
      };
      if (operation.step.kind === "arm-watchdog") context.state.coversWatchdog = true;
      return;
    default:
      assertNever(outcome);
  }
}

function applyDone(context: VmContext, operation: VmOperation): void {
  const { step } = operation;
  switch (step.kind) {
    case "inspect-instances":
    case "inspect-gates":
    case "renew-gates":
    case "receive-instance":
    case "cancel-migration":
    case "announce-instance":
    case "arm-watchdog":
    case "join-storage":
    case "probe-guest":
    case "check-backup":
    case "shutdown-instance":
      // A plain "done" changes nothing for these steps. The end of a migration comes with the outcome of
      // `migrate-instance`.
      return;
    case "set-clock":
      return takeClock(context, operation, null);
    case "reboot-in-place":
      factsFor(context.state, step.vm).rebootsInPlace = step.placement;
      return;
    case "settle-arrival":
    case "delete-images":
      return takeCleanUp(context, step);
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
      context.state.savedArrivals = step.arrivals ?? [];
      context.state.savedDiskArrivals = step.diskArrivals ?? [];
      context.state.savedRecords = [...step.records];
      for (const facts of Object.values(context.state.vms)) facts.saved = null;
      for (const record of step.records) (context.state.vms[record.vm] as VmFacts).saved = record;
      return;
    case "reset-storage": {
      const facts = factsFor(context.state, step.vm);
      // If the gate was opened meanwhile, the VM may have connections again, so the reset proves nothing.
      if (facts.storage === "dirty" && context.nowUs >= facts.openUntilUs) facts.storage = "clean";
      if (step.ended && facts.storage === "clean")
        Object.assign(facts, { hasLeftovers: false, wasFoundOpen: false });
      return;
    }
    case "start-instance": {
      const facts = factsFor(context.state, step.vm);
      facts.unannounced = true;
      if (!isHold(facts)) {
        noteBoot(context, facts, "start");
        endDoubts(facts);
      }
      // A reset during the start may have paused the guest, and inspections ignored it.
      if (context.nowUs < (facts.reconnectsUntilUs ?? 0)) context.state.instancesStale = true;
      return setInstance(context, step.vm, "running");
    }
    case "resume-instance":
      notePauseEnd(context, factsFor(context.state, step.vm));
      factsFor(context.state, step.vm).unannounced = true;
      setSuspended(factsFor(context.state, step.vm), false);
      // A disk error may have paused the VM again already, and inspections ignored it while the resume was in flight.
      context.state.instancesStale = true;
      setInstance(context, step.vm, "running");
      return step.pausesAgain === true ? keepPaused(context, factsFor(context.state, step.vm)) : undefined;
    case "pause-instance":
      return setInstance(context, step.vm, "paused");
    case "destroy-instance": {
      const facts = factsFor(context.state, step.vm);
      if (facts.instance === null) return;
      setInstance(context, step.vm, "ended");
      facts.destroyed = true;
      return;
    }
    case "migrate-instance": {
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

function applyFailed(context: VmContext, operation: VmOperation, error: StepError): void {
  const { step } = operation;
  switch (step.kind) {
    case "start-instance":
    case "receive-instance":
      // Whatever the attempt left behind is destroyed. The placement is over, and the master decides on the next one.
      return fail(context, step.vm, error, "ended");
    case "migrate-instance":
      factsFor(context.state, step.vm).migration = null;
      fail(context, step.vm, error, "running");
      return keepPaused(context, factsFor(context.state, step.vm));
    case "fence-storage": {
      const facts = factsFor(context.state, step.vm);
      facts.joinedFor = null;
      if (samePlacement(facts.begun?.placement, step.record.placement))
        refuseArrival(context.state, facts, error);
      return;
    }
    case "announce-instance":
      factsFor(context.state, step.vm).unannounced = true;
      return;
    case "pause-instance":
    case "resume-instance":
    case "shutdown-instance":
    case "destroy-instance":
    case "inspect-instances":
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
    case "settle-arrival":
    case "delete-images":
    case "join-storage":
    case "probe-guest":
    case "check-backup":
    case "set-clock":
    case "reboot-in-place":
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
