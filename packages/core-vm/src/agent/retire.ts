/** Removes an instance and its storage connections, and then releases its placement. */
import { isAdoptedProcess, type Reason, runningDefinition, type VmRecord } from "@quorate/contracts";
import { clearFailure, hasFailed, orderStep, wakeAt } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { hasStep, killIfBlocked, killKey } from "./blocked.ts";
import { markedForRelease } from "./disk-doubts.ts";
import { lastRunAtRelease } from "./host-memory.ts";
import { cancelMigration } from "./migration.ts";
import { releasedMark } from "./move-mark.ts";
import { instanceKey } from "./operations.ts";
import { isGateClosed, isToBegin, type VmFacts } from "./facts.ts";
import type { VmContext, VmHostState } from "./state.ts";
import { orderInterruption } from "./interrupt.ts";
import { isNameTaken } from "./unmanaged.ts";

export function resetStorage(context: VmContext, facts: VmFacts): void {
  // A reset proves nothing while the gate may still pass traffic.
  if (!isGateClosed(facts, context.nowUs)) return wakeAt(context, facts.openUntilUs);
  const ended = facts.instance === null || facts.destroyed;
  const idle = mayKeepIdle(context.state, facts) && { keepsIdle: true as const };
  orderStep(context, `storage:${facts.vm}`, { kind: "reset-storage", vm: facts.vm, ended, ...idle });
}

/**
 * QEMU reconnects to an image only after a request has failed, and a merge or a live migration fails with that request.
 * But a step may be waiting for an answer that never comes, and only a reset ends that wait.
 */
function mayKeepIdle(state: VmHostState, facts: VmFacts): boolean {
  const isAtRest = ["running", "paused", "incoming-complete"].includes(facts.instance?.state ?? "");
  return isAtRest && !hasStep(state, facts) && !hasFailed(state, instanceKey(facts.vm), "pause-instance");
}

/**
 * Removes an instance for good: it closes the gate, destroys the instance and resets its connections. Each stage waits
 * until the previous one is certain. `why` follows "because" in the log.
 */
export function retire(context: VmContext, facts: VmFacts, why: string): void {
  if (facts.instance === null) return;
  if (samePlacement(facts.confirmed, facts.instance.placement)) facts.confirmed = null;
  facts.runsOnUnder = null;
  if (!isGateClosed(facts, context.nowUs)) return wakeAt(context, facts.openUntilUs);
  if (facts.instance.state === "migrating") {
    cancelMigration(context, facts);
    // A migration that is blocked on a silent storage ignores the cancellation until that connection is reset.
    if (facts.storage === "dirty" && context.state.unserved[facts.vm] !== undefined)
      resetStorage(context, facts);
  }
  if (context.state.operations[instanceKey(facts.vm)] !== undefined)
    return killIfBlocked(context, facts, reasonToDestroy(facts, why));
  if (context.state.operations[killKey(facts.vm)] !== undefined) return;
  if (!facts.destroyed) {
    const hasNamesake = isNameTaken(context.state, facts.vm);
    const gone = (facts.instance.isGone === true || hasNamesake) && {
      isGone: true as const,
    };
    const aside = hasNamesake ? ". The other domain of that name is left alone" : "";
    const reason = reasonToDestroy(facts, why + aside);
    orderInterruption(context, instanceKey(facts.vm), {
      kind: "destroy-instance",
      vm: facts.vm,
      reason,
      ...gone,
      ...(facts.movedTo !== null && { hasMoved: true }),
    });
    return;
  }
  if (facts.storage !== "clean" || facts.hasLeftovers) return resetStorage(context, facts);
  if (!isQuiet(context, facts)) return;
  facts.instance = null;
  facts.destroyed = false;
  facts.wasOut = false;
  if (facts.record?.released !== null) facts.movedTo = null;
  // Nothing repeats these steps now, so their failures are no longer a problem.
  for (const kind of ["pause-instance", "resume-instance"] as const)
    clearFailure(context.state, instanceKey(facts.vm), kind);
  clearFailure(context.state, instanceKey(facts.vm), "migrate-instance");
  clearFailure(context.state, `reboot:${facts.vm}`, "reboot-in-place");
}

function reasonToDestroy({ vm, instance }: VmFacts, why: string): Reason {
  return instance?.state === "ended" || instance?.state === "moved-out"
    ? {
        code: "VM_CLEANED_UP",
        message: `What is left of the process of ${vm} is being removed here, because ${why}.`,
      }
    : { code: "VM_DESTROYED", message: `The instance of ${vm} here is being destroyed, because ${why}.` };
}

/**
 * Whether nothing that the instance sent can still be in transit, which a report of no instance also asserts. The
 * source of a live migration need not wait, because it stopped only after all its writes were acknowledged.
 */
function isQuiet(context: VmContext, facts: VmFacts): boolean {
  const atUs = facts.quietSinceUs + context.state.config.storageSettleUs;
  if (facts.movedTo !== null || context.nowUs >= atUs) return true;
  wakeAt(context, atUs);
  return false;
}

function isNothingLeft(context: VmContext, facts: VmFacts, record: VmRecord): boolean {
  if (facts.instance !== null || hasStep(context.state, facts)) return false;
  const order = context.state.orders[facts.vm]?.order;
  const isRun = order?.kind === "run" && samePlacement(order.placement, record.placement);
  // A stopping host starts nothing, and releases the placement so that another host can.
  const stillWanted = isRun && context.state.leaving === null;
  if (stillWanted && isToBegin(facts, record.placement)) return false;
  // The gate opens before a start, so it may be open although no instance has ever used it.
  if (facts.storage === "in-use") return false;
  if (record.started != null && facts.hasLeftovers && !discardLeftovers(context, facts)) return false;
  // If the instance was found gone at start-up, it may have sent something just before this process or the host
  // restarted.
  return isQuiet(context, facts);
}

/**
 * Releases the placement once nothing of the VM is left. The source of a live migration can never run again, and its guest
 * is waiting, so it only closes its gate first. The release is reported only after it is on disk.
 */
export function releaseWhatIsOver(context: VmContext, facts: VmFacts): void {
  const { record } = facts;
  if (record === null || record.released !== null || record.unprotected !== undefined) return;
  const hasMoved = facts.movedTo !== null && isGateClosed(facts, context.nowUs);
  if (!hasMoved && !isNothingLeft(context, facts, record)) return;
  // The instance takes the disks that were attached to it along.
  const ranWith = record.started?.arrivedWith ?? runningDefinition(record);
  const removed = record.started?.removed;
  // A migration gives an adopted VM a process that the gates hold, but takes every device along.
  const keepsUngated = record.started?.gated === false && !isAdoptedProcess(record);
  const differsFromRecord =
    facts.movedTo !== null && (ranWith !== record.definition || (keepsUngated && record.gated));
  const sent = facts.movedTo === null ? undefined : facts.sentDisks;
  const released = {
    to: facts.movedTo,
    ...(sent && { disks: { from: context.state.config.node, ...sent } }),
    ...(differsFromRecord ? { ranWith, ...(removed && { removed }) } : {}),
    ...(differsFromRecord && keepsUngated && { wasUngated: true as const }),
  };
  facts.record = {
    ...markedForRelease(context.state, facts, record),
    ...releasedMark(facts),
    ...lastRunAtRelease(context.state.config.node, facts),
    started: null,
    released,
  };
  if (facts.instance === null) facts.movedTo = null;
  facts.confirmed = null;
  // Without a master the order would stay, and libvirt's next process would not count as unmanaged.
  if (record.handedBack !== undefined) delete context.state.orders[facts.vm];
}

/**
 * Resets the storage of an instance that an earlier incarnation started. Returns true if that has failed behind a closed
 * gate. The placement can then be released, because the gate does not open again before a reset has succeeded.
 */
export function discardLeftovers(context: VmContext, facts: VmFacts): boolean {
  const hasTried = hasFailed(context.state, `storage:${facts.vm}`, "reset-storage");
  if (hasTried && isGateClosed(facts, context.nowUs)) return true;
  resetStorage(context, facts);
  return false;
}
