/** What the views say about a VM's line: whether it could fail over, and what it waits for. */
import { hostNetworksText, leaveNetworkHint, type NodeId } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";
import { isUnconfirmed, lackedEverywhere } from "./offers.ts";
import { lacksCopyElsewhere } from "./copy-problems.ts";

/** Returns the RELOCATABLE column, which shows before any failure whether the VM could fail over. */
export function relocatable(line: VmLine) {
  const { storage, snapshot, obstacles, hasDevice, watchdogS } = line;
  if (line.unprotected) return "no: unprotected";
  if (line.diskInUse === true) return "no: disk in use";
  if (snapshot !== null) return "no: snapshot";
  if (storage === "local") return "no: local disk";
  if (line.hostNetworks !== undefined) return "no: local network";
  if (typeof line.noOtherHost === "string" && lacksCopyElsewhere(line)) return "no: no second copy";
  const [lack] = lackedEverywhere(line);
  if (lack !== undefined) return `no: ${lack.kind} missing` as const;
  if (typeof line.noOtherHost === "string") return "no: no other host";
  if (obstacles.length === 0)
    return isUnconfirmed(line) || line.noOtherHost === undefined ? "unknown" : "yes";
  if (hasDevice) return "by power device";
  return watchdogS === null ? "not by lease" : "by watchdog";
}

/**
 * Describes the proof of fencing that the VM needs before it can start elsewhere. Returns null if the lease is enough,
 * or if the VM cannot be relocated at all.
 */
export function proofNeeded(line: VmLine): string | null {
  const { storage, obstacles, hasDevice, watchdogS, node, keeper } = line;
  if (storage === "local" || line.hostNetworks !== undefined || obstacles.length === 0) return null;
  const host = node ?? keeper;
  const silent = `when node ${host} is silent`;
  if (hasDevice && !line.unprotected) return `${silent}, its power device switches it off first`;
  if (watchdogS !== null && !line.unprotected)
    return `${silent}, it waits until the watchdog has certainly reset that host: a token and ${3 * (watchdogS + 1)} s, or twice that with iTCO_wdt or wdat_wdt`;
  return `${silent}, it waits until you switch that host off and confirm it: quorate node confirm-off ${host}`;
}

export function hostNetworkNotes({ vm, hostNetworks }: Pick<VmLine, "vm" | "hostNetworks">): string[] {
  return hostNetworks === undefined ? [] : [`${hostNetworksText(hostNetworks)}. ${leaveNetworkHint(vm)}`];
}

export function pendingNote({ keeper }: Pick<VmLine, "keeper">): string {
  return `the last command is recorded, not yet done: node ${keeper} has not confirmed it`;
}

export function forgottenNote({ vm, node }: { vm: string; node: NodeId }): string {
  return `${vm}: vm forget is recorded, not yet done: node ${node} has not confirmed it`;
}

/** Empty if the notes on its copies or on what hosts lack already explain it, or if the VM is blocked and shows that reason. */
export function noOtherHostNotes(line: VmLine): string[] {
  const isExplained =
    line.blocked !== null ||
    line.diskInUse === true ||
    lackedEverywhere(line).length > 0 ||
    lacksCopyElsewhere(line);
  return typeof line.noOtherHost !== "string" || isExplained ? [] : [noOtherHostText(line)];
}

export function noOtherHostText({ noOtherHost, roomRemedy }: VmLine): string {
  return `no other host could start it now (${noOtherHost})${roomRemedy === undefined ? "" : `. ${roomRemedy}`}`;
}
