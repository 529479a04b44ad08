import {
  assertNever,
  comparePlacements,
  compareRecords,
  compareViews,
  type Issuer,
  type MigrationProgress,
  type StepResult,
  type UnchangedAssignment,
  type UnmanagedDisks,
  type VmAssignment,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { takeVmOutcome } from "./apply.ts";
import { takeExtensions } from "./extensions.ts";
import { setIdleVmsAside } from "./idle.ts";
import { planInspection } from "./inspection.ts";
import { withMemoryBefore } from "./host-memory.ts";
import { planInstances } from "./instances.ts";
import { confirmGrace, setGrace } from "./lease-grace.ts";
import { noteLapses, planGates } from "./gates.ts";
import type { GuestEvent } from "./guest-facts.ts";
import { planHealth, takeGuestEvent } from "./guest-health.ts";
import { type ForceRequest, takeForceRequest } from "./guest-stop.ts";
import { cleanUnderTerm, planReport } from "./report.ts";
import { type GateOpening, type InstanceEnd, type VmOutcome } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import {
  cloneHostState,
  factsFor,
  leaseVerdict,
  type VmContext,
  type VmGrant,
  type VmHostConfig,
  type VmHostEffect,
  type VmHostState,
  WATCHDOG_KEY,
} from "./state.ts";
import { beginToLeave, type LeaveRequest, endLeaving } from "./host-stop.ts";
import { type ProtectionRequest, takeProtectionRequest } from "./protection.ts";
import { followRunning, type RunningVm } from "./live-changes.ts";
import { takeToolDone, takeToolStart, takeToolWait } from "./tool-starts.ts";
import { planWatchdog } from "./watchdog.ts";
import { FIRST_PLACEMENT, isGivenUp, shorterGuarantee, samePlacement } from "../placement.ts";
import {
  type Extension,
  forgetOldFailures,
  sortedKeys,
  StepContext,
  count,
  wakeAt,
} from "@quorate/core-step";
import { retainedIncomingOrders, takeProgress } from "./migration.ts";
import { adoptDomain, mayRunUnplaced } from "./unmanaged.ts";
import { adoptAsSuccessor, isForPredecessor } from "./adoption.ts";

/**
 * A new record, or new settings for an existing one. It comes from an operator's command or from a VM found on its
 * host.
 */
interface Definition {
  record: Omit<VmRecord, "placement" | "revision" | "released" | "started">;
  /** The last record of a VM that was given up, on another host unless `running` is set. The new record succeeds it. */
  after?: VmRecord | null;
  /** What the VM runs with, if it is already running here and was started outside Quorate. */
  running?: NonNullable<VmRecord["started"]>;
  /** The operator who gave the command. Null if the operator is unknown, and absent if this is not a command. */
  by?: Issuer | null;
}

export type VmHostInput =
  | { kind: "tick" }
  | { kind: "grant"; grant: VmGrant }
  | { kind: "extended"; extensions: readonly Extension<GateOpening>[] }
  | { kind: "statement"; assignment: VmAssignment }
  | { kind: "statement-unchanged"; assignment: UnchangedAssignment }
  /** Another host needs this one's report now. */
  | { kind: "report-wanted" }
  | { kind: "done"; id: number; outcome: VmOutcome }
  /** A hint that the instances may have changed. It triggers an inspection and is not trusted by itself. */
  | { kind: "changed" }
  | ({ kind: "guest" } & GuestEvent)
  /** Another tool is starting the VM, and waits in the start guard. */
  | { kind: "tool-start"; vm: VmId; onlyByTool?: boolean }
  /** That start was refused, or its result is known. */
  | { kind: "tool-done"; vm: VmId }
  /** Another tool waits for the disks of a VM that has no process. `how` says how the last one ended. */
  | { kind: "tool-wait"; vm: VmId; how: InstanceEnd }
  | ({ kind: "define" } & Definition)
  /** Takes back a new record that lost against one which another host created at the same moment. */
  | { kind: "withdraw"; vm: VmId; definition: string }
  | ({ kind: "protection" } & ProtectionRequest)
  | ({ kind: "force-off" } & ForceRequest)
  /** A running VM was found to differ from its record. */
  | { kind: "runs"; running: RunningVm }
  | { kind: "unmanaged"; domains: readonly UnmanagedDisks[] }
  /** A sample of libvirt's statistics for an outgoing live migration. */
  | { kind: "migration"; vm: VmId; progress: MigrationProgress }
  | { kind: "storage"; gone: readonly string[] }
  /** The VMs whose own connections show that an unreachable storage does not serve them. */
  | { kind: "unserved"; vms: readonly VmId[] }
  /** The devices on which other hosts reach each other but not this one, and which of them each VM's NICs are on. */
  | ({ kind: "network" } & Pick<VmHostState["network"], "gone" | "cutOff" | "cutOffAs"> &
      Partial<Pick<VmHostState["network"], "used">> & { withoutRingZero?: boolean })
  /** This host is being stopped and has `leftUs` left to do so. The caller repeats this input throughout the stop. */
  | ({ kind: "leave" } & LeaveRequest)
  | { kind: "config"; config: VmHostConfig }
  /** The host was suspended (CLOCK_BOOTTIME advanced without CLOCK_MONOTONIC), which voids all earlier leases. */
  | { kind: "clock-jumped" };

/**
 * The core that runs on every host and carries out the master's orders for VMs. It does not modify `before`.
 *
 * Guarantees (INV-3, INV-7): a VM's gate is opened, and the VM is started or resumed, only
 * - while the node lease is valid,
 * - after a master, in a term that this incarnation accepts, has confirmed the placement since the gate last expired,
 * - for the instance of that placement,
 * - with its record on disk and all older connections to its storage reset.
 *
 * When an instance is removed, its gate is closed first. The one exception to these rules is the gate of a VM whose
 * mark is committed (see `planProtection`).
 */
export function stepVmHost(
  before: VmHostState,
  input: VmHostInput,
  nowUs: number,
): StepResult<VmHostState, VmHostEffect> {
  const active = isRoutine(input) ? before.active : sortedKeys(before.vms);
  const context: VmContext = new StepContext(cloneHostState(before, active), nowUs);
  // A lease or a gate that was extended in time has not lapsed, however late the core learns of it.
  if (input.kind !== "extended") noteLapses(context);
  take(context, input);
  noteLapses(context);
  endLeaving(context);
  planHealth(context);
  planInstances(context);
  planWatchdog(context);
  planGates(context);
  confirmGrace(context);
  planInspection(context);
  context.state.cleanUnderTerm = cleanUnderTerm(context);
  // `forgetWatchdogFailures` decides about those of the watchdog.
  forgetOldFailures(context, WATCHDOG_KEY);
  planReport(context);
  const { state } = context;
  if (state.grant === null) wakeAt(context, state.startedAtUs + state.config.tokenUs);
  setIdleVmsAside(state, nowUs);
  return context.result();
}

/** Whether the input comes several times per token, and concerns no idle VM. */
function isRoutine(input: VmHostInput): boolean {
  if (input.kind === "done") return input.outcome.kind === "renewed";
  return input.kind === "tick" || input.kind === "grant" || input.kind === "statement-unchanged";
}

function take(context: VmContext, input: VmHostInput): void {
  const { state, nowUs } = context;
  switch (input.kind) {
    case "tick":
      return;
    case "grant":
      return takeGrant(context, input.grant);
    case "extended":
      return takeExtensions(context, input.extensions);
    case "statement":
      return takeAssignment(context, input.assignment);
    case "statement-unchanged":
      // Any other number is that of a delayed message, because the master sends the body until it is acknowledged.
      if (state.assignment === null || !samePlacement(state.assignment, input.assignment)) return;
      return takeAssignment(context, { ...state.assignment, ...input.assignment });
    case "report-wanted":
      state.lastReport = null;
      return;
    case "done":
      return takeVmOutcome(context, input.id, input.outcome);
    case "changed":
      state.instancesStale = true;
      return;
    case "guest":
      return takeGuestEvent(context, input);
    case "tool-start":
      return takeToolStart(context, input.vm, input.onlyByTool === true);
    case "tool-done":
      return takeToolDone(context, input.vm);
    case "tool-wait":
      return takeToolWait(context, input.vm, input.how);
    case "define": {
      const before = state.vms[input.record.vm]?.record ?? null;
      define(context, input);
      return recordCommand(context, before, input);
    }
    case "withdraw":
      return withdraw(context, input.vm, input.definition);
    case "protection":
      return takeProtectionRequest(context, input);
    case "force-off":
      return takeForceRequest(context, input);
    case "runs":
      return followRunning(context, input.running);
    case "unmanaged":
      state.unmanaged = input.domains;
      return;
    case "migration":
      return takeProgress(context, input.vm, input.progress);
    case "storage":
      state.storageGone = [...input.gone].sort();
      // The cause of the VMs' pauses may be gone, so their back-off is reset.
      for (const facts of Object.values(state.vms)) facts.relapses = null;
      return;
    case "unserved":
      state.unserved = Object.fromEntries(input.vms.map((vm) => [vm, state.unserved[vm] ?? nowUs]));
      return;
    case "network":
      state.network = {
        gone: [...input.gone].sort(),
        cutOff: input.cutOff,
        cutOffAs: input.cutOffAs,
        used: input.used ?? [],
        ...(input.withoutRingZero === true && {
          withoutRingZeroSinceUs: state.network.withoutRingZeroSinceUs ?? nowUs,
        }),
      };
      return;
    case "leave":
      return beginToLeave(context, input);
    case "config":
      state.config = input.config;
      return;
    case "clock-jumped":
      state.voidUntilUs = nowUs;
      for (const facts of Object.values(state.vms)) {
        // After the jump it is unknown when the kernel will close the gate.
        facts.openUntilUs = Math.max(facts.openUntilUs, nowUs + state.config.tokenUs);
        facts.graceUs = 0;
        facts.endlessDueUs = nowUs + state.config.tokenUs;
      }
      return;
    default:
      assertNever(input);
  }
}

function takeGrant(context: VmContext, grant: VmGrant): void {
  const { state, nowUs, timing } = context;
  const known = state.grant;
  const stale = nowUs - grant.stampUs > timing.messageAgeLimitUs || grant.stampUs > nowUs;
  const older = known !== null && (grant.stampUs < known.stampUs || grant.term < known.term);
  if (stale || older || grant.stampUs <= state.voidUntilUs) return count(context, "grants_dropped");
  // No valid lease is longer than one token from its timestamp. The cap uses the token of this moment, as `capLease`
  // does.
  state.grant = { ...grant, nodeLeaseEndUs: Math.min(grant.nodeLeaseEndUs, grant.stampUs + timing.tokenUs) };
}

/** Accepts a master's assignment, or refuses it if it is for another incarnation or older than what this host knows. */
function takeAssignment(context: VmContext, assignment: VmAssignment): void {
  const { state, nowUs } = context;
  const objection = objectionTo(state, assignment);
  if (objection !== null) {
    count(context, "statements_refused");
    const { term, number } = assignment;
    const message = `An order from node ${assignment.from} was ignored: ${objection}.`;
    context.recordReason("VM_ORDER_REFUSED", message, { term, number, from: assignment.from });
    return;
  }
  const lease = leaseVerdict(state, nowUs) === "yes";
  state.adopted = { term: assignment.term, number: assignment.number };
  state.adoptedView = assignment.view;
  state.assignment = assignment;
  if (state.leaving !== null && assignment.clears === true)
    state.leaving = { ...state.leaving, acknowledgedAtUs: nowUs };
  if (assignment.mayMark === "all") state.departureAtUs = nowUs;
  if (lease) setGrace(context, assignment.grace ?? null);
  // An assignment without orders asks for a report, which is due even if nothing has changed.
  if (assignment.orders.length === 0) state.lastReport = null;
  const orders = retainedIncomingOrders(state);
  for (const order of assignment.orders) {
    if (isForPredecessor(state, order)) continue;
    const known = state.orders[order.vm];
    let notBeforeUs = nowUs;
    if (order.kind === "run") {
      notBeforeUs = nowUs + order.waitUs;
      const same = known?.order.kind === "run" && samePlacement(known.order.placement, order.placement);
      if (same) notBeforeUs = Math.min(notBeforeUs, known.notBeforeUs);
    }
    // The VM may have been unknown here at the last inspection.
    if (known === undefined && state.unmanagedDomains[order.vm]?.identity === "unknown")
      state.instancesStale = true;
    orders[order.vm] = { order, notBeforeUs };
    const facts = factsFor(state, order.vm);
    if (facts.isNewSuccessor === true) facts.isNewSuccessor = false;
    if (order.kind === "destroy") {
      if (order.forget && facts.instance === null && facts.record?.released !== null) facts.record = null;
      continue;
    }
    if (!lease) continue;
    facts.confirmed = order.placement;
    if (samePlacement(facts.instance?.placement, order.placement)) facts.wasOut = false;
  }
  state.orders = orders;
}

function objectionTo(state: VmHostState, assignment: VmAssignment): string | null {
  const { grant, adopted } = state;
  if (assignment.to !== state.config.node) return "it is for another host";
  if (assignment.incarnation !== state.incarnation) return "it was sent before this process was restarted";
  if (grant === null) return "this host does not know the current term yet";
  if (assignment.term < grant.term) return `it is from an earlier term than ${grant.term}, the current one`;
  if (comparePlacements(assignment, adopted) < 0) return "there is a newer one";
  if (compareViews(assignment.view, grant.view) < 0) return "it is based on an older list of members";
  if (compareViews(assignment.view, state.adoptedView) < 0) return "it is based on an older list of members";
  return null;
}

function define(context: VmContext, { record: requested, after = null, running }: Definition): void {
  const { state } = context;
  const facts = factsFor(state, requested.vm);
  const { record } = facts;
  if (after !== null && running !== undefined)
    return adoptAsSuccessor(context, { ...requested, started: running }, after);
  if (after !== null) {
    if (!maySucceed(context, facts, after)) return;
    // The record reuses the released placement, under which nothing starts again. It thus outranks the other host's
    // record, but not a placement that a master gives later. It retains the watchdog guarantee, which a host that was
    // away may still rely on for this VM name.
    facts.record = {
      ...requested,
      ...shorterGuarantee(after.watchdogUs, requested.watchdogUs),
      placement: after.placement,
      revision: after.revision + 1,
      released: after.released,
    };
    return;
  }
  if (record === null) {
    const placement = FIRST_PLACEMENT;
    const started = running === undefined ? {} : { started: running };
    facts.record = { ...requested, ...started, placement, revision: 1, released: null };
    // The instance was running before it had a placement. It belongs to the first one, which no master can have given
    // away.
    if (adoptDomain(context, requested.vm, placement)) facts.wasOut = state.grant?.out === true;
    return;
  }
  facts.record = withMemoryBefore(record, { ...record, ...requested, revision: record.revision + 1 });
  if (facts.stop !== undefined && requested.wanted === "running")
    facts.record.restartsAfter = record.placement;
}

/** Records what an operator's command changed. Nothing is recorded if the command was not applied. */
function recordCommand(
  context: VmContext,
  before: VmRecord | null,
  { record: { vm }, by }: Definition,
): void {
  const now = context.state.vms[vm]?.record ?? null;
  if (by === undefined || now === null || now === before) return;
  const isNew = before === null || (before.wanted === "undefined" && now.wanted !== "undefined");
  const orders = {
    running: `An operator requested the start of ${vm}.`,
    stopped: `An operator requested the shutdown of ${vm}.`,
    undefined: `An operator removed ${vm} from the managed VMs.`,
  };
  const facts = { vm, wanted: now.wanted };
  if (!isNew && now.wanted === before.wanted) {
    context.recordReason(
      "VM_EDITED",
      `An operator changed the definition or the policy of ${vm}.`,
      facts,
      by,
    );
  } else {
    const message = isNew ? `An operator made ${vm} a managed VM.` : orders[now.wanted];
    context.recordReason("VM_ORDERED", message, facts, by);
  }
}

/**
 * A record cannot be withdrawn once a master has placed the VM here. The master's placements then decide between the
 * two records.
 */
function withdraw({ state }: VmContext, vm: VmId, definition: string): void {
  const facts = state.vms[vm];
  const order = state.orders[vm]?.order;
  if (facts === undefined || facts.record === null || facts.record.definition !== definition) return;
  const isNew = samePlacement(facts.record.placement, FIRST_PLACEMENT) && facts.record.revision === 1;
  const isUntouched = facts.instance === null && facts.begun === null;
  if (isNew && isUntouched && (order === undefined || order.kind === "destroy")) facts.record = null;
}

/**
 * Whether this host may succeed the released record. That record will then assert for this host too that nothing runs,
 * or will run, under its placement or an older one.
 */
function maySucceed({ state }: VmContext, { vm, record, instance }: VmFacts, after: VmRecord): boolean {
  if (!isGivenUp(after) || instance !== null || mayRunUnplaced(state, vm)) return false;
  const order = state.orders[vm]?.order;
  if (order !== undefined && order.kind !== "destroy") return false;
  return record === null || (record.released !== null && compareRecords(after, record) > 0);
}
