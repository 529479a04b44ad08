/**
 * A start by another libvirt tool, which waits in the start guard (ADR 77). It gets no right of its own: the VM is placed
 * as for any start, and the step `start-instance` lets libvirt continue.
 */
import { quotedForShell, type VmId } from "@quorate/contracts";
import { isHeldForMove, samePlacement } from "../placement.ts";
import { noteEnd, setGone } from "./observe.ts";
import { type InstanceEnd, instanceKey } from "./operations.ts";
import { isHold, type VmFacts } from "./facts.ts";
import { leaseVerdict, type VmContext, type VmHostState } from "./state.ts";
import { mayRunUnplaced } from "./unmanaged.ts";

/** How long a tool's start waits for its placement. libvirt lists no domain meanwhile. */
export const TOOL_START_WAIT_US = 8_000_000;

/** Says why this host takes no tool's start of the VM now, or returns null. */
export function objectionToToolStart(state: VmHostState, vm: VmId, nowUs: number): string | null {
  const { record = null, instance = null } = state.vms[vm] ?? {};
  if (state.config.followsTools !== true || record === null || record.wanted === "undefined")
    return "it does not belong to this host";
  if (isHeldForMove(record)) return "it is being moved with its disks";
  if ((record.hold ?? record.started?.hold) !== undefined) return "its disks are held by quorate vm hold";
  if (leaseVerdict(state, nowUs) !== "yes") return "this host has no quorum";
  if (state.leaving !== null) return "this host is being stopped";
  if (state.instancesSeenAtUs === null) return "Quorate is still starting on this host";
  if (mayRunUnplaced(state, vm) && state.unmanagedDomains[vm]?.state !== "ended")
    return "it was started outside Quorate, and its end has not been noticed yet";
  if (instance === null || instance.state === "ended" || instance.state === "starting") return null;
  const isAtRest =
    (instance.state === "running" || instance.state === "paused") &&
    samePlacement(instance.placement, state.vms[vm]?.confirmed) &&
    state.orders[vm]?.order.kind === "run" &&
    state.operations[instanceKey(vm)] === undefined;
  return isAtRest ? null : "it is being moved or stopped";
}

/** libvirt starts only a domain that has no process, so an instance that still counts as running has ended. */
export function takeToolStart(context: VmContext, vm: VmId, onlyByTool: boolean): void {
  const { state, nowUs } = context;
  const facts = state.vms[vm];
  if (facts?.record == null) return;
  if (objectionToToolStart(state, vm, nowUs) !== null) {
    if (facts.instance !== null) facts.instance = { ...facts.instance, isToRestart: true };
    return;
  }
  state.toolStartUntilUs = nowUs + TOOL_START_WAIT_US;
  const hasRun = facts.instance?.state === "running" || facts.instance?.state === "paused";
  facts.toolStart = { hasRun };
  // The master must not see the release without this. The command that sets it comes later.
  if (onlyByTool && facts.record.wanted === "running")
    facts.record = { ...facts.record, onlyByTool, revision: facts.record.revision + 1 };
  if (!hasRun) return;
  facts.record = { ...facts.record, firstNode: state.config.node, revision: facts.record.revision + 1 };
  facts.failure = null;
  const message = `A libvirt tool has ended ${vm} and starts it again, as for a revert to a snapshot.`;
  context.recordReason("VM_RESTARTED_BY_TOOL", message, { vm });
  setGone(context, facts);
}

export function takeToolDone({ state }: VmContext, vm: VmId): void {
  const facts = state.vms[vm];
  if (facts !== undefined) facts.toolStart = undefined;
}

/** Stops a VM that only a tool may start, once no tool does. That includes a start that an earlier incarnation had taken. */
export function withdrawToolStart(context: VmContext, facts: VmFacts): void {
  const { vm, record, instance } = facts;
  if (record?.onlyByTool !== true || facts.toolStart !== undefined) return;
  if (instance !== null && instance.state !== "ended") return;
  const revision = record.revision + 1;
  if (record.wanted === "running") {
    facts.record = { ...record, wanted: "stopped", revision };
    const message = `${vm} stays off, because a libvirt tool's start has left no process. To start it on this host: virsh start ${quotedForShell(vm)}`;
    context.recordReason("VM_STAYS_OFF", message, { vm });
  }
  // Until the release, the field keeps the placement from booting the guest.
  if (record.released === null) return;
  const { onlyByTool: _over, ...rest } = facts.record ?? record;
  facts.record = { ...rest, revision };
}

/** libvirt waits for this host with a domain that has no process, and answers no inspection meanwhile. */
export function takeToolWait(context: VmContext, vm: VmId, how: InstanceEnd): void {
  const { state, nowUs } = context;
  const facts = state.vms[vm];
  state.toolStartUntilUs = nowUs + TOOL_START_WAIT_US;
  if (mayRunUnplaced(state, vm)) state.unmanagedDomains[vm] = { name: vm, state: "ended" };
  if (facts !== undefined && !isHold(facts) && state.operations[instanceKey(vm)] === undefined)
    noteEnd(context, facts, how);
}
