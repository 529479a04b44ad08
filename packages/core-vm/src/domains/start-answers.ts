/** Decides how the start guard is answered when a libvirt tool starts a managed VM (ADR 77 and 93). */
import { isLeftUnprotected, quotedForShell, type VmId, type VmRecord } from "@quorate/contracts";
import { runsUnderPlacement } from "../agent/observe.ts";
import type { InstanceEnd } from "../agent/operations.ts";
import type { VmHostState } from "../agent/state.ts";
import { objectionToToolStart } from "../agent/tool-starts.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { belongsTo } from "./views.ts";

export interface ToolStart {
  readonly stored: StoredRecord;
  readonly purpose: "boot" | "restore" | "unknown";
  /** libvirt has a managed save of the domain. */
  readonly hasSavedState: boolean;
  /** How the instance has ended that still counts as running. */
  readonly end: InstanceEnd | null;
  /** Why the tool's XML cannot take the place of the stored definition. */
  readonly obstacle: string | null;
  /** The guest will write to other images than the record names, so no other host may start it until that has them. */
  readonly hasOtherImages: boolean;
}

export interface StartPlan {
  /** Null means that the tool waits for a placement. */
  readonly refusal: string | null;
  /** If so, Quorate never boots the VM in the tool's place. */
  readonly onlyByTool: boolean;
  readonly requestsStart: boolean;
}

const STOPS: readonly (InstanceEnd | null)[] = ["shut-down", "destroyed", "saved"];

/** With `hook`, the hook decides by its list. A `released` VM may start once its gates and storage are removed. */
export function deciderOfStart(
  host: VmHostState,
  stored: StoredRecord,
  nowUs: number,
): "node" | "hook" | "released" {
  const { node, followsTools } = host.config;
  const { vm, handedBack } = stored.record;
  if (stored.node === node && handedBack !== undefined) return "released";
  if (followsTools !== true || !belongsTo(node, stored)) return "hook";
  // The hook lets an unprotected VM pass by itself.
  return isLeftUnprotected(stored.record) && objectionToToolStart(host, vm, nowUs) !== null ? "hook" : "node";
}

export function planToolStart(host: VmHostState, start: ToolStart, nowUs: number): StartPlan {
  const { purpose, end, obstacle } = start;
  const { record } = start.stored;
  const objection = objectionToToolStart(host, record.vm, nowUs);
  const isOff = record.wanted !== "running" || STOPS.includes(end);
  const onlyByTool =
    purpose === "restore" ||
    (start.hasOtherImages && obstacle === null && objection === null) ||
    (purpose === "unknown" && (isOff || record.onlyByTool === true));
  if (objection !== null)
    return { refusal: `${objection}. ${seeVm(record.vm)}`, onlyByTool, requestsStart: false };
  const stale = runsUnderPlacement(host.vms[record.vm]) ? null : staleSaveText(record, start.hasSavedState);
  if (stale !== null) return { refusal: stale, onlyByTool: true, requestsStart: false };
  // A command also ends the wait after a crash loop.
  const needsCommand = record.wanted === "stopped" || record.released !== null || record.onlyByTool === true;
  return {
    refusal: obstacle === null ? null : obstacleText({ vm: record.vm, purpose, onlyByTool }, obstacle),
    onlyByTool,
    requestsStart: onlyByTool ? obstacle === null : needsCommand,
  };
}

/**
 * Returns why the managed save must not be restored, or null. Call it again with the record in the master's order, because
 * this host may not have known of `vm start` when the tool asked.
 */
export function staleSaveText({ vm, mayHaveBooted }: VmRecord, hasSavedState: boolean): string | null {
  if (mayHaveBooted !== true || !hasSavedState) return null;
  const why = "its saved state may be older than its disks, because Quorate has been told to start it since";
  return `${why}. To boot it without that state: quorate vm start ${quotedForShell(vm)}`;
}

type Refused = Pick<ToolStart, "purpose"> & Pick<StartPlan, "onlyByTool"> & { readonly vm: VmId };

export function obstacleText(start: Refused, obstacle: string): string {
  if (!start.onlyByTool) return `${obstacle}, so Quorate boots it itself in a moment.`;
  return `${obstacle}. ${staysOff(start)}`;
}

/** For a start that this host was not ordered to make in time. `otherHost` has been given the VM instead. */
export function notPlacedText(start: Refused, otherHost: string | null): string {
  if (otherHost !== null) return `it boots on ${otherHost} instead. ${seeVm(start.vm)}`;
  if (!start.onlyByTool) return `it cannot start yet, and will boot as soon as it can. ${seeVm(start.vm)}`;
  return `it cannot start on this host now; the master says why in quorate log. ${staysOff(start)}`;
}

function staysOff({ vm, purpose }: Refused): string {
  const command = `quorate vm start ${quotedForShell(vm)}`;
  return purpose === "restore"
    ? `It stays off, and its saved state is kept. Try again once that has changed, or boot it without that state: ${command}`
    : `It stays off. Try again once that has changed, or boot it as it is: ${command}`;
}

function seeVm(vm: VmId): string {
  return `See: quorate vm show ${quotedForShell(vm)}`;
}
