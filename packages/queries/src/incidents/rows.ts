/** Classifies decisions by their part in an incident. No other file lists reason codes for this purpose. */
import type { Decision, NodeId, ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { linkStateOf } from "./facts.ts";

function codes(...listed: ReasonCode[]): ReadonlySet<string> {
  return new Set(listed);
}

export function numberFact(row: JournalRow, name: string): number | null {
  const value = row.facts[name];
  return typeof value === "number" ? value : null;
}

export function textFact(row: JournalRow, name: string): string | null {
  const value = row.facts[name];
  return typeof value === "string" ? value : null;
}

/** The other node that a decision is about. */
export function peerOf(row: JournalRow): NodeId | null {
  return numberFact(row, "peer") ?? numberFact(row, "node");
}

/** Every new master waits a moment for each VM, so that wait says nothing about a VM. */
export function vmOf(row: JournalRow): string | null {
  return row.code === "VM_WAITS_FOR_ANSWER" ? null : textFact(row, "vm");
}

/** Returns how long a stall or silence had lasted when it was recorded. Its cause is that much older than the row. */
export function durationUs(row: JournalRow): number {
  const ms = numberFact(row, "lateMs") ?? numberFact(row, "pauseMs") ?? numberFact(row, "silentMs") ?? 0;
  return ms * 1000;
}

export function isElection({ event, new: now }: JournalRow): boolean {
  return event === "quorum.role_changed" && now === "master";
}

/** The host has found a quorum. */
export function isJoining({ event, new: now }: JournalRow): boolean {
  return event === "quorum.role_changed" && now !== "suspended";
}

export function isPeerState({ event }: JournalRow): boolean {
  return event === "membership.peer_state_changed";
}

/** A host that has not been heard since this one started is not lost. */
export function isSilence(row: JournalRow): boolean {
  return isPeerState(row) && row.new === "failed" && row.code !== "never-heard";
}

export function isRemoval({ event }: JournalRow): boolean {
  return event === "quorum.node_removed";
}

export function isAdmission({ event }: JournalRow): boolean {
  return event === "quorum.node_admitted";
}

/** The journal records the end of the previous boot, and the supervisor the start. Either may come first. */
export function isStart({ event, code }: Pick<Decision, "event" | "code">): boolean {
  return event === "node.node_started" || code === "HOST_WENT_DOWN";
}

export function isStop({ event }: JournalRow): boolean {
  return event === "node.node_stopped";
}

/** A stopping host leaves the cluster once its VMs are gone, which may be minutes after the stop began. */
export function isStopOrLeave(row: JournalRow): boolean {
  return isStop(row) || row.event === "quorum.drain_requested";
}

/** The master records the progress of the run under the same code. */
export function isRebootOrder({ code, facts }: JournalRow): boolean {
  return code === "ROLLING_REBOOT" && facts["step"] === "ordered";
}

/** Faults from outside. Nothing that Quorate decided can have caused them. */
const FAULTS = codes(
  "process_exit",
  "CRASHED",
  "TABLES_LOST",
  "CHANGED_BY_OTHERS",
  "CLOCK_STEPPED",
  "DISK_REFUSED",
  "DISK_FULL",
  "DISK_NEARLY_FULL",
  "CARRIER",
  "ADDRESS_IN_USE",
  "ROUTE_FAILED",
);
/** Faults that often follow from another one, so they begin an incident only when nothing else is going on. */
const SYMPTOMS = codes(
  "PROCESS_FROZEN",
  "PROCESS_STARVED",
  "HOST_WAS_SUSPENDED",
  "SUPERVISOR_GONE",
  "BUS_AWAY",
  "DISK_SLOW",
  "MEMORY_LOW",
  "CPU_SHORT",
  "ADDRESS_MISSING",
  "NOT_REACHED",
  "network-parted",
  "link-lossy",
  "duplicate-node-id",
  "SERVICE_FAILED",
  "STORAGE_GONE",
);

/** The kind of incident that a decision about hosts begins, if the decision does not belong to the current incident. */
export type Beginning = "loss" | "start" | "command" | "handover" | "fault" | "symptom" | "routine";

export function beginningOf(row: JournalRow): Beginning {
  const { event, code } = row;
  if (isSilence(row) || isRemoval(row)) return "loss";
  if (isStart(row)) return "start";
  // Every host that stores the revision records its reason again, even days later.
  if (event === "config.config_proposed" && code.startsWith("operator_")) return "command";
  if (event === "quorum.handover_started" || code === "MOVE_ORDERED" || code === "HOST_LEAVING")
    return "handover";
  if (event === "failover.problem_gone" || linkStateOf(row) === "up") return "routine";
  return FAULTS.has(code) ? "fault" : SYMPTOMS.has(code) ? "symptom" : "routine";
}

const GUEST_FAILURES = codes("VM_GUEST_FAILED", "VM_GUEST_RESET", "VM_GUEST_RESTARTED");

/**
 * How a VM has failed on a host that works: its process has `ended`, its `guest` has hung or panicked, or it is in a
 * crash `loop`. Null for any other decision.
 */
export function vmFailureOf(row: JournalRow): "ended" | "guest" | "loop" | null {
  const { code } = row;
  if (code === "VM_CRASH_LOOP") return "loop";
  if (GUEST_FAILURES.has(code)) return "guest";
  // A guest that shuts down or is saved does so because somebody told it to.
  const isWanted = ["shut-down", "saved"].includes(textFact(row, "how") ?? "");
  return code === "VM_STRANDED" || (code === "VM_ENDED" && !isWanted) ? "ended" : null;
}

const OTHER_VM_FAULTS = codes("VM_ENDED", "VM_PROBE_FAILED", "VM_STORAGE_FULL");

/** A fault inside a VM is a separate incident, even during an incident of the hosts. */
export function isVmFault(row: JournalRow): boolean {
  return vmFailureOf(row) !== null || OTHER_VM_FAULTS.has(row.code);
}

/** Somebody's decision about a VM, which nothing before it has caused. Only a healthy VM is rebalanced or fails back. */
export function isVmOrder(row: JournalRow): boolean {
  const { code, facts } = row;
  if (code === "VM_ORDERED" || code === "VM_STAYS_OFF" || code === "VM_RESTARTED_BY_TOOL") return true;
  return (facts["by"] != null && !isVmStep(row)) || (code === "VM_MOVING" && facts["cause"] != null);
}

/** These only ever follow from something else, and explain nothing. */
const CONSEQUENCES = codes(
  "VM_PLACED",
  "VM_STORAGE_FENCED",
  "VM_START_QUEUED",
  "VM_STARTED",
  "VM_REACHABLE",
  "VM_LEASE_REGAINED",
  "VM_BOOTING",
  "VM_READY",
  "VM_RECOGNISED",
  "VM_MOVED",
  "VM_MOVE_WAITS",
  "VM_WAITS_FOR_BACKUP",
  "VM_MOVE_TAKEN_OVER",
  "VM_CLOCK_SET",
  "VM_CLOCK_BEHIND",
  "VM_ORDER_REFUSED",
  "VM_STORAGE_FREED",
  "STORAGE_BACK",
  "COPY_RESYNCING",
  "DISKS_REPLICATED",
);
/** These follow from something else too, but explain a delay or a failure. */
const OBSTACLES = codes(
  "VM_WAITS_FOR_ORDER",
  "VM_ORDER_TIMEOUT",
  "VM_SHUTDOWN_WAITS",
  "VM_SHUTTING_DOWN",
  "VM_ENDED_HARD",
  "VM_RESTART_HELD",
  "VM_NO_ROOM",
  "VM_NOT_MIGRATABLE",
  "VM_FAILED",
  "VM_MOVE_FAILED",
);
const RECOVERIES = codes(
  "VM_REACHABLE",
  "VM_LEASE_REGAINED",
  "VM_READY",
  "VM_PAUSED",
  "VM_STORAGE_FREED",
  "STORAGE_BACK",
  "DISKS_REPLICATED",
);

/** These follow a decision that is the real cause, on a host that returns even days later, or change nothing for the guest. */
const HOUSEKEEPING = codes(
  "VM_DESTROYED",
  "VM_DEFINITION_TAKEN_OVER",
  "VM_DISKS_MOVED",
  "VM_DISKS_DISCARDED",
  "VM_DOMAIN_REMOVED",
  "VM_SNAPSHOTS_STORED",
  "COPY_REMOVED",
);

/** Whether the row can be the cause, a step or the outcome of an incident. */
export function isSignificant({ weight, code }: JournalRow): boolean {
  return weight !== "detail" && !HOUSEKEEPING.has(code);
}

export function isConsequence({ code, facts }: JournalRow): boolean {
  return CONSEQUENCES.has(code) || (code === "VM_PAUSED" && facts["held"] === false);
}

/** A step belongs to what the VM is going through, however long ago that began. */
export function isVmStep(row: JournalRow): boolean {
  return isConsequence(row) || OBSTACLES.has(row.code);
}

export function isRecovery(row: JournalRow): boolean {
  return isConsequence(row) && RECOVERIES.has(row.code);
}

/** After these nothing more is to be expected. Without a probe, nothing records that a guest is back after a reset. */
const LAST_STEPS = codes("VM_MOVED", "VM_MOVE_FAILED", "VM_GUEST_RESET", "VM_CLOCK_SET", "VM_CLOCK_BEHIND");

export function isLastStep(row: JournalRow): boolean {
  return isRecovery(row) || LAST_STEPS.has(row.code);
}

const HOST_LOSSES = codes("VM_RUNS_ON", "VM_LEASE_LAPSED", "VM_OWNER_NOT_FENCED", "VM_WAITS_FOR_HOST");

/** The first that is recorded about a VM whose host is lost. */
export function isHostLoss({ code }: JournalRow): boolean {
  return HOST_LOSSES.has(code);
}

const WAITS = codes(
  "VM_LOCAL_STORAGE",
  "VM_HOST_NETWORK",
  "VM_NEEDS_HUMAN",
  "VM_NO_ROOM",
  "VM_NO_CURRENT_COPY",
  "VM_DISK_IN_USE",
  "VM_DISK_IN_DOUBT",
  "VM_STORAGE_GONE",
  "VM_BOOT_GRACE",
  "VM_FAILED",
);

/** The VM should run, and does not. */
export function isWait(row: JournalRow): boolean {
  if (isConsequence(row)) return false;
  return isHostLoss(row) || WAITS.has(row.code) || row.code.startsWith("VM_WAITS_");
}
