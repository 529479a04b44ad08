/** Describes a decision in the past tense. Its own message is in the present tense, and may no longer be true. */
import type { ReasonCode } from "@quorate/contracts";
import { issuerNote } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { migrationPurposeOf } from "../incidents/facts.ts";
import { isStart, isStopOrLeave, peerOf, textFact } from "../incidents/rows.ts";
import { withoutStop } from "./phrases.ts";
import { CAUSE_US, isFirstOfBoot, isSameBoot, masterBefore, roleAfter } from "./rows.ts";

/** What a VM waited for. Each phrase follows the VM's name, and takes the host that the decision names. */
const VM_WAITS: Partial<Record<ReasonCode, (host: string) => string>> = {
  VM_OWNER_NOT_FENCED: (host) => `waited for ${host} to be fenced`,
  VM_WAITS_FOR_HOST: (host) => `waited for ${host} to return`,
  VM_WAITS_FOR_RETURN: (host) => `waited for Quorate to return on ${host}`,
  VM_WAITS_FOR_ANSWER: (host) => `waited for ${host} to report its VMs`,
  VM_WAITS_FOR_DEVICE: (host) => `waited for the power device to report ${host} off`,
  VM_WAITS_FOR_RESET: (host) => `waited for the watchdog to reset ${host}`,
  VM_NEEDS_HUMAN: (host) => `waited for confirmation that ${host} was off`,
  VM_BOOT_GRACE: (host) => `waited for ${host} to boot (boot_grace)`,
  VM_LOCAL_STORAGE: (host) => `waited for ${host}, which alone had its disk`,
  VM_HOST_NETWORK: (host) => `waited for ${host}, which alone had its network`,
  VM_DISK_IN_USE: (host) => `waited for a disk that another VM had open on ${host}`,
  VM_DISK_IN_DOUBT: () => "waited for the choice between two images of a disk",
  VM_NO_CURRENT_COPY: () => "waited for a current copy of its disks",
};

const MEMBERSHIP_ENDS: Partial<Record<ReasonCode, string>> = {
  NODE_SILENT: "was declared failed",
  NODE_UNLISTED: "was removed from the node list",
};

const PEER_STATES: Readonly<Record<string, string>> = {
  failed: "lost contact with",
  suspect: "missed heartbeats of",
  "one-way": "was no longer heard by",
  left: "noticed the departure of",
  joined: "made contact with",
};

/** Returns what the VM waited for, or null if the decision is not such a wait. */
export function vmWaitText(row: JournalRow): string | null {
  const peer = peerOf(row);
  return VM_WAITS[row.code]?.(peer === null ? "its host" : `node ${peer}`) ?? null;
}

export function isSameMaster(rows: readonly JournalRow[], row: JournalRow): boolean {
  return typeof row.new === "number" && masterBefore(rows, row) === row.new;
}

/** Returns a clause without time or cause. The term is left out of summaries, where it would mean little. */
export function eventText(rows: readonly JournalRow[], row: JournalRow, withTerm: boolean): string {
  const who = `node ${row.node}`;
  const termText = (term: unknown) => (withTerm && typeof term === "number" ? ` of term ${term}` : "");
  const term = termText(row.facts["term"] ?? row.term);
  const role = roleAfter(row);
  if (role === "master") return `${who} became master${term}`;
  if (role !== null && row.old === "master") {
    const won = rows.slice(0, rows.indexOf(row)).findLast((earlier) => roleAfter(earlier) === "master");
    const what = `the master role${termText(won?.facts["term"])}`;
    return role === "slave" ? `${who} gave up ${what}` : `${who} lost ${what} and was suspended`;
  }
  if (role === "suspended" && isDuringStop(rows, row)) return `${who} left the cluster`;
  if (role !== null) return role === "slave" ? `${who} became slave` : `${who} was suspended`;
  switch (row.event) {
    case "quorum.master_changed":
      if (typeof row.new !== "number") return `${who} lost contact with the master`;
      if (isFirstOfBoot(rows, row)) return `${who} joined node ${row.new}, the master${term}`;
      return `node ${row.new} became master${term}${isSameMaster(rows, row) ? " again" : ""}`;
    case "quorum.quorum_changed":
      return `${who} ${row.new === "no" ? "lost quorum" : "gained quorum"}`;
    case "quorum.node_removed":
      // "Removed" would suggest `quorate node remove`, but the node stays in the list and returns by itself.
      return `node ${peerOf(row)} ${MEMBERSHIP_ENDS[row.code] ?? "stopped being a member"}`;
    case "membership.peer_state_changed":
      return `${who} ${PEER_STATES[String(row.new)] ?? "noticed a change of"} node ${peerOf(row)}`;
    case "quorum.handover_started":
      return `${who} began to hand over the master role${typeof row.new === "number" ? ` to node ${row.new}` : ""}`;
    case "failover.ability_changed":
      return `${who} became ${row.new === "able" ? "eligible" : "ineligible"} to be master`;
    case "node.process_restarted":
      return `Quorate restarted ${textFact(row, "process") ?? "a process"} on ${who}`;
    default:
      return vmEventText(row) ?? reportText(row);
  }
}

/** A stop may take minutes to migrate the VMs, and a suspension late in it may have another cause. */
function isDuringStop(rows: readonly JournalRow[], row: JournalRow): boolean {
  const last = rows.slice(0, rows.indexOf(row)).findLast((each) => isStart(each) || isStopOrLeave(each));
  return (
    last !== undefined && isStopOrLeave(last) && isSameBoot(last, row) && row.monoUs - last.monoUs < CAUSE_US
  );
}

function vmEventText(row: JournalRow): string | null {
  const vm = textFact(row, "vm");
  if (vm === null) return null;
  if (row.code === "VM_LEASE_LAPSED") return `${vm} was cut off on node ${row.node}, whose lease had ended`;
  if (row.code === "VM_RUNS_ON") return `${vm} ran on while node ${row.node} had no quorum`;
  if (row.code === "DISKS_ALONE")
    return `${vm} was left with only one current copy of its disks, on node ${row.node}`;
  if (row.code === "COPY_FAILED") return `the copy of ${vm} on node ${row.node} failed, or its disk was full`;
  const { from, to } = row.facts;
  if (row.code === "VM_MOVING" && from !== undefined) {
    const purpose = migrationPurposeOf(row);
    return `${vm} began a live migration from node ${from} to node ${to}${purpose === null ? "" : `, ${purpose}`}${issuerNote(row.facts)}`;
  }
  const wait = vmWaitText(row);
  return wait === null ? null : `${vm} ${wait}`;
}

/** Cites the message as reported speech, which stays true whatever its tense. */
function reportText(row: JournalRow): string {
  const crash = row.code === "CRASHED" ? `${row.service} crashed: ` : "";
  return `node ${row.node} reported: ${crash}${withoutStop(row.message)}`;
}
