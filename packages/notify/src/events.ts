/** Reads the journal's incidents as findings. They may be over before any status shows them. */
import type { HostNames, NodeId } from "@quorate/contracts";
import { BLACKOUT_CODE, type Finding } from "@quorate/core-notify";
import type { JournalRow } from "@quorate/journal-file";
import {
  blackoutText,
  type Incident,
  isRemoval,
  peerOf,
  vmFailureOf,
  vmOf,
} from "@quorate/queries/incidents";

export interface EventView {
  readonly hosts: HostNames;
  /** The managed VMs that each host ran when it last reported. */
  readonly lastVms: ReadonlyMap<NodeId, readonly string[]>;
}

export function hostFinding({ hosts, lastVms }: EventView, node: NodeId, text: string): Finding {
  return {
    key: `host:${node}`,
    code: "peer_away",
    text: hosts.inText(text),
    remedy: null,
    graceMs: 0,
    isCritical: true,
    vms: lastVms.get(node) ?? [],
    why: `node:${node}`,
  };
}

function idOf({ run, seq }: JournalRow): string {
  return `${run}/${seq}`;
}

/** Returns the newest event of each kind and VM or host. `isExpected` tells the hosts whose absence is no failure. */
export function eventFindings(
  view: EventView,
  rows: readonly JournalRow[],
  isExpected: (node: NodeId) => boolean,
): Finding[] {
  const newest = new Map<string, Finding>();
  for (const row of rows) {
    const finding = hostEvent(view, row, isExpected) ?? vmEvent(view, row) ?? sideEffectEvent(row);
    if (finding !== null) newest.set(finding.key, { ...finding, event: idOf(row) });
  }
  return [...newest.values()];
}

function wentDown(view: EventView, node: NodeId): Finding {
  const text = `Node ${node} went down without a clean shutdown (power loss, crash or reset).`;
  // No VMs are listed, because the VMs that the host runs now may differ from the VMs that it lost.
  return { ...hostFinding(view, node, text), code: "HOST_WENT_DOWN", vms: [], isLate: true };
}

function hostEvent(view: EventView, row: JournalRow, isExpected: (node: NodeId) => boolean): Finding | null {
  if (row.code === "HOST_WENT_DOWN") return wentDown(view, row.node);
  const peer = peerOf(row);
  if (!isRemoval(row) || row.code !== "NODE_SILENT" || peer === null || isExpected(peer)) return null;
  return {
    ...hostFinding(view, peer, `Node ${peer} stopped responding, and was declared failed.`),
    isLate: true,
  };
}

function vmEvent({ hosts }: EventView, row: JournalRow): Finding | null {
  const [failure, vm] = [vmFailureOf(row), vmOf(row)];
  // A crash loop lasts, so the status reports it.
  if (failure === null || failure === "loop" || vm === null) return null;
  return {
    key: `${failure === "guest" ? "guest" : "vm"}:${vm}`,
    code: row.code,
    text: hosts.inText(row.message),
    remedy: null,
    graceMs: 0,
    isCritical: true,
    vms: [vm],
  };
}

/** The tool or command that caused these may have reported success, or may have returned long before. */
function sideEffectEvent(row: JournalRow): Finding | null {
  const [{ code, message: text }, vm] = [row, vmOf(row)];
  if (vm === null || (code !== "VM_DOMAIN_RESTORED" && code !== "VM_ENDED_HARD")) return null;
  return { key: `${code}:${vm}`, code, text, remedy: null, graceMs: 0, isCritical: false, vms: [vm] };
}

/** The blackout comes first. Each host follows, so that its own report, however late, opens no further incident. */
export function blackoutFindings(view: EventView, { blackout, hosts, vms }: Incident): Finding[] {
  if (blackout === null) return [];
  const event = idOf(blackout.report);
  const key = `blackout:${event}`;
  return [
    {
      key,
      code: BLACKOUT_CODE,
      text: view.hosts.inText(`Blackout: ${blackoutText(blackout)}.`),
      remedy: null,
      graceMs: 0,
      isCritical: true,
      vms,
      why: new Date(blackout.backMs).toISOString(),
      event,
    },
    ...hosts.map((node) => ({ ...wentDown(view, node), cause: key, event })),
  ];
}
