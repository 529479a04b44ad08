import {
  compareViews,
  type InstanceReport,
  isSameJson,
  runningDefinition,
  VM_FEATURES,
  type VmReport,
} from "@quorate/contracts";
import { instanceKey } from "./operations.ts";
import { isGateClosed, isToBegin, isUnprotected, runsUnprotected, type VmFacts } from "./facts.ts";
import { INSPECT_KEY, RELAPSE_RESET_US, type VmContext, type VmHostState } from "./state.ts";
import { hasStep, isBlockedByGate } from "./blocked.ts";
import { fullDiskReport } from "./full-disks.ts";
import { healthReport } from "./guest-health.ts";
import { stopReport } from "./guest-stop.ts";
import { goesDownTakingQuorum, staysBehind } from "./host-stop.ts";
import { isUnguarded } from "./watchdog.ts";
import { graceIn } from "../lease-grace.ts";
import { isGated, samePlacement } from "../placement.ts";
import { repeatUs, hasFailed, isEmpty, sortedKeys, waitsUntil, wakeAt } from "@quorate/core-step";
import { migrationReport } from "./migration.ts";
import { hasDisputedDomain, isNameTaken, mayRunUnplaced, unmanagedReports } from "./unmanaged.ts";
import { isReleasedUnsaved } from "./unsaved-release.ts";
import { activeVms } from "./idle.ts";

const SILENT_AFTER_US = 3_000_000;

/**
 * Reports this host's instances and records, on every change and every T/2. Nothing is sent before the first
 * inspection, because a report counts as the host's answer to the master. Records are reported as they are on disk,
 * never with unsaved changes (INV-6).
 */
export function planReport(context: VmContext): void {
  const { state, nowUs } = context;
  if (state.instancesSeenAtUs === null) return;
  const content = bodyOf(context);
  const previous = state.lastReport;
  const { piggybackUs, timerUs } = repeatUs(state.config.tokenUs);
  if (previous !== null && nowUs < previous.atUs + piggybackUs && isSameJson(previous.content, content))
    return wakeAt(context, previous.atUs + timerUs);
  state.sequence += 1;
  state.lastReport = { content, atUs: nowUs };
  wakeAt(context, nowUs + timerUs);
  const { records: _inState, ...rest } = content;
  context.effects.push({ kind: "report", report: { ...rest, sequence: state.sequence } });
}

function bodyOf(context: VmContext): Omit<VmReport, "sequence"> {
  const { state } = context;
  const all = activeVms(state);
  const instances = all.map((facts) => instanceReportOf(context, facts)).filter((each) => each !== null);
  const namesakes = sortedKeys(state.unmanagedDomains).filter((name) => isNameTaken(state, name));
  const toolStarts = all.flatMap(({ vm, toolStart }) =>
    toolStart === undefined ? [] : { vm, ...toolStart },
  );
  const unsavedReleases = all.filter(isReleasedUnsaved).map(({ vm }) => vm);
  return {
    node: state.config.node,
    incarnation: state.incarnation,
    adopted: state.adopted,
    view: state.adoptedView,
    copies: [...instances, ...unmanagedReports(state)].sort((left, right) => (left.vm < right.vm ? -1 : 1)),
    records: state.savedRecords,
    ...(unsavedReleases.length > 0 && { unsavedReleases }),
    ...(state.savedDiskArrivals.length > 0 && { diskArrivals: state.savedDiskArrivals.map(({ vm }) => vm) }),
    failures: all.map(({ failure }) => failure).filter((failure) => failure !== null),
    memoryMib: state.config.memoryMib,
    vcpus: state.config.vcpus,
    storageGone: state.storageGone,
    ...(state.network.gone.length === 0 ? {} : { networkGone: [...state.network.gone] }),
    ...(state.network.used.length === 0 ? {} : { bridges: [...state.network.used] }),
    ...(state.network.withoutRingZeroSinceUs !== undefined && { withoutRingZero: true }),
    ...(state.unmanaged?.length ? { unmanaged: [...state.unmanaged] } : {}),
    ...(namesakes.length > 0 && { namesakes }),
    ...(toolStarts.length > 0 && { toolStarts }),
    ...(state.grace.isConfirmed && { graceEpoch: state.grace.times?.epoch }),
    ...(state.forcedOff.length > 0 && { forcedOff: state.forcedOff.map(({ stop }) => stop) }),
    watchdogUs: state.config.watchdogUs,
    ...(isHypervisorSilent(context) ? { hypervisorSilent: true } : {}),
    ...(state.leaving === null ? {} : { leaving: true }),
    ...(state.leaving?.keepsLocal === true ? { keepsLocal: true } : {}),
    ...(state.leaving?.stopsCluster === true && { stopsCluster: true }),
    ...(state.leaving?.takesQuorum === true && { takesQuorum: true }),
    ...(goesDownTakingQuorum(state) && { goesDown: true }),
    features: [...VM_FEATURES],
  };
}

function instanceReportOf(context: VmContext, facts: VmFacts): InstanceReport | null {
  const { state, nowUs } = context;
  const { vm, instance, saved, wasOut, relapses } = facts;
  // A master of any version hands a migrated VM over only when its source reports no instance.
  if (facts.movedTo !== null && samePlacement(saved?.released?.to, facts.movedTo)) return null;
  if (instance === null) {
    if (mayRunUnplaced(state, vm)) return null;
    // An earlier incarnation may have prepared the storage for a live migration, and that client still reaches the server.
    if (saved === null || saved.released !== null || isReleasedUnsaved(facts))
      return facts.wasFoundOpen ? { vm, state: "ended", placement: null, confirmed: false, wasOut } : null;
    const { placement } = saved;
    // The instance is gone, but its writes may still be in transit, or the release is not yet on disk.
    if (!isToBegin(facts, placement)) return { vm, state: "ended", placement, confirmed: false, wasOut };
    // The gate opens before the start, and from then on any new master must see an instance here.
    if (isGateClosed(facts, nowUs)) return null;
    const queued = facts.isQueued === true ? { queued: true } : {};
    return { vm, state: "starting", placement, confirmed: false, wasOut, ...queued };
  }
  const confirmed = samePlacement(facts.confirmed, instance.placement) && isReceptive(context, facts);
  const report: InstanceReport = {
    vm,
    state: instance.state,
    placement: instance.placement,
    confirmed,
    wasOut,
  };
  const cutOff = state.network.cutOff[vm] ?? [];
  if (wasOut && facts.outInTerm !== null) report.outInTerm = facts.outInTerm;
  if (facts.runsOnUnder !== null) report.runsOn = true;
  if (isUnguarded(context, facts)) report.unguarded = true;
  if (saved?.watchdogUs !== undefined && state.watchdog?.isOnTime === true) report.watchdogOnTime = true;
  if (instance.held === true) report.held = true;
  if (instance.pausedBy !== undefined) report.pausedBy = instance.pausedBy;
  if (instance.condition !== undefined) report.condition = instance.condition;
  if (typeof facts.backup?.sign === "string") report.backup = facts.backup.sign;
  if (cutOff.length > 0) report.cutOff = [...cutOff];
  const cutOffAs = cutOff.length > 0 ? state.network.cutOffAs?.[vm] : undefined;
  if (cutOffAs !== undefined) report.cutOffAs = cutOffAs;
  if (isUnserved(state, facts)) report.unserved = true;
  if (report.unserved === true && isOutOfPatience(context, facts)) report.stranded = true;
  if (staysBehind(state, facts)) report.stays = true;
  if (runsUnprotected(facts)) report.unprotected = true;
  if (
    relapses !== null &&
    relapses.times >= 2 &&
    relapses.isExpected !== true &&
    nowUs < relapses.atUs + RELAPSE_RESET_US
  )
    report.relapses = relapses.times;
  return Object.assign(
    report,
    fullDiskReport(facts),
    healthReport(context, facts),
    migrationReport(facts),
    stopReport(context, facts),
  );
}

/** Whether the inspection of instances fails or is slow. Any order to the hypervisor would be just as slow. */
function isHypervisorSilent(context: VmContext): boolean {
  if (waitsUntil(context, context.state.toolStartUntilUs ?? 0)) return false;
  if (hasFailed(context.state, INSPECT_KEY, "inspect-instances")) return true;
  const operation = context.state.operations[INSPECT_KEY];
  return operation !== undefined && !waitsUntil(context, operation.startedAtUs + SILENT_AFTER_US);
}

/**
 * Whether the VM's disk has stalled here. This excludes VMs that are not gated or are unprotected, and a VM that was
 * redefined while running, whose record does not list the storages that it uses.
 */
function isUnserved({ storageGone, unserved }: VmHostState, { vm, record }: VmFacts): boolean {
  if (record === null || unserved[vm] === undefined) return false;
  if (!isGated(record) || record.unprotected !== undefined) return false;
  if (runningDefinition(record) !== record.definition) return false;
  return record.storages.some((storage) => storageGone.includes(storage));
}

/** Whether it has stalled for so long that a restart elsewhere is worth the loss of the VM's memory. */
function isOutOfPatience(context: VmContext, { vm }: VmFacts): boolean {
  const { config, unserved, withoutLeaseAtUs = 0 } = context.state;
  if (config.storageTimeoutUs === null) return false;
  // The outage that cost the lease may have cut the storage off too, which then needs a moment to answer again.
  return !waitsUntil(context, Math.max(unserved[vm] ?? 0, withoutLeaseAtUs) + config.storageTimeoutUs);
}

/** The source of a live migration may begin to send only when the target is prepared and can read its storage. */
function isReceptive({ state }: VmContext, facts: VmFacts): boolean {
  return facts.instance?.state !== "incoming" || (facts.open.storage && !hasStep(state, facts));
}

/**
 * Returns the term under which this host, while out of the view, holds nothing that the placements do not give it, or
 * null. That requires closed gates, relocated instances destroyed, retained instances paused, and old connections
 * reset. A retained instance may instead run on under its lease grace.
 */
export function cleanUnderTerm(context: VmContext): number | null {
  const { state, nowUs } = context;
  const { grant } = state;
  if (grant === null || !grant.out || state.instancesSeenAtUs === null) return null;
  // An unprotected VM is exempt: either it was given to no other host, or the master lists this host among the strays.
  const facts = Object.values(state.vms).filter((each) => !isUnprotected(each));
  if (!facts.every((each) => isGateClosed(each, nowUs) || runsOnWithConsent(state, each))) return null;
  if (state.operations["gates"] !== undefined) return null;
  // An unmanaged domain may be a VM whose record was lost, and whose gate is still open.
  if (hasDisputedDomain(state) || (!state.gatesSeen && !isEmpty(state.unmanagedDomains))) return null;
  const present = facts.filter((each) => hasStep(state, each) || each.instance !== null);
  if (present.length === 0) return grant.term;
  if (state.adopted.term !== grant.term || compareViews(state.adoptedView, grant.view) < 0) return null;
  return present.every((each) => isSafelyRetained(context, each)) ? grant.term : null;
}

/** A master that knows of no grace takes a clean host's gates for closed. */
function runsOnWithConsent({ assignment }: VmHostState, { vm, runsOnUnder }: VmFacts): boolean {
  return runsOnUnder !== null && assignment?.grace !== undefined && graceIn(assignment.grace, vm) > 0;
}

function isSafelyRetained(context: VmContext, facts: VmFacts): boolean {
  const order = context.state.orders[facts.vm]?.order;
  if (order === undefined || order.kind === "destroy" || order.kind === "incoming") return false;
  if (!samePlacement(facts.instance?.placement, order.placement)) return false;
  if (facts.runsOnUnder !== null || isPauseBlocked(context, facts)) return true;
  const isPaused = facts.instance?.state === "paused" || facts.instance?.state === "incoming-complete";
  return isPaused && facts.storage === "clean" && !hasStep(context.state, facts);
}

/**
 * The pause, or a step that precedes it, may hang for as long as the gate is closed (blocked.ts). The gate opens only after
 * the host is readmitted, so readmission cannot wait for it: the host's other VMs would be restarted elsewhere meanwhile.
 * Safety rests on the gate, which opens after the old connections are reset, as for any other VM.
 */
function isPauseBlocked(context: VmContext, facts: VmFacts): boolean {
  const isRunning = facts.instance?.state === "running";
  if (isRunning && hasFailed(context.state, instanceKey(facts.vm), "pause-instance")) return true;
  return isBlockedByGate(context, facts);
}
