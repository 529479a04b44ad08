/** Describes what became of a VM in an incident. */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { isConsequence, isHostLoss, isRecovery } from "../incidents/rows.ts";
import { eventText } from "./event-text.ts";
import type { IncidentView } from "./journal.ts";
import { clock, duration, nodeNamed } from "./phrases.ts";

/** Describes how the incident went on after its headline. */
export function sequelOf(
  name: string,
  headline: JournalRow,
  later: readonly JournalRow[],
): Pick<IncidentView, "since" | "vm"> {
  const ends = later.filter((row) => !isConsequence(row) || isRecovery(row));
  // When the VM was back matters more than when its second copy was, or when a lost host's probe of the storage was.
  const ofVm = ends.findLast(
    ({ code }) => code !== "DISKS_REPLICATED" && !(code === "STORAGE_BACK" && isHostLoss(headline)),
  );
  const last = ofVm !== undefined && isRecovery(ofVm) ? ofVm : ends.at(-1);
  const outcome = last === undefined ? null : outcomeText(last, later, headline);
  const since = last === undefined ? "" : sinceText(name, last, outcome, headline);
  return { since, vm: { name, outcome } };
}

/** Describes how the incident ended for the VM. Returns null if its last row is not a recovery. */
function outcomeText(last: JournalRow, later: readonly JournalRow[], headline: JournalRow): string | null {
  if (!isConsequence(last)) return null;
  const where = `on node ${last.node} at ${clock(last.wallMs)}`;
  if (last.code === "STORAGE_BACK") return `had its storage back ${where}`;
  if (last.code === "DISKS_REPLICATED") return `had two current copies at ${clock(last.wallMs)}`;
  if (last.code === "VM_LEASE_REGAINED")
    return `was not paused: node ${last.node} was back in the cluster at ${clock(last.wallMs)}`;
  if (last.code === "VM_PAUSED" || last.code === "VM_STORAGE_FREED") return `was resumed ${where}`;
  const start = later.findLast(({ code }) => code === "VM_STARTED" || code === "VM_MOVED");
  const isReady = last.code === "VM_READY";
  if (start?.code === "VM_STARTED") {
    const ready = isReady ? `, and was ready ${duration(last.wallMs - start.wallMs)} later` : "";
    const has = (wanted: ReasonCode) => [headline, ...later].some(({ code }) => code === wanted);
    const order = has("VM_WAITS_FOR_ORDER") ? ", after waiting for the VMs that it needs" : "";
    const verb = has("VM_GUEST_RESTARTED") ? "restarted" : "started";
    return `was ${verb} on node ${start.node} at ${clock(start.wallMs)}${order}${ready}`;
  }
  if (isReady) return `was ready ${where}`;
  return start === undefined ? `was running ${where}` : `arrived ${where}`;
}

function sinceText(name: string, last: JournalRow, outcome: string | null, headline: JournalRow): string {
  if (outcome !== null) return `${name} ${outcome}.`;
  const after = duration(last.wallMs - headline.wallMs);
  return nodeNamed(`At ${clock(last.wallMs)}, ${after} later, ${eventText([last], last, false)}.`, last.node);
}
