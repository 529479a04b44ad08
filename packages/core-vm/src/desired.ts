/**
 * A quorum stores what the operator wants of a VM (an entry, `DesiredVm`), and the owner's record describes what runs.
 * These functions merge the two, and determine what each must adopt from the other (ADR 51).
 */
import {
  comparePlacements,
  compareRecords,
  type DesiredVm,
  isSameJson,
  type Issuer,
  type NodeId,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { FIRST_PLACEMENT, isFencedByLease, isGivenUp, samePlacement, startedFrom } from "./placement.ts";
import type { DesiredVms, StoredRecord } from "./cluster/cluster-vms.ts";

/** The fields of a record that commands set. An undefined value resets a policy. */
export type VmSettings = Omit<VmRecord, "placement" | "revision" | "released" | "started" | "applied">;

/** The fields that a command can set without a new definition. */
const POLICIES: ReadonlySet<string> = new Set([
  "wanted",
  "prio",
  "move",
  "relocateAfterMs",
  "hold",
  "onlyByTool",
  "mayHaveBooted",
  "handedBack",
  "soleHost",
]);

/** Returns the entry with that name. It checks for an own property, because a VM may be called `constructor`. */
export function desiredOf(desired: DesiredVms, vm: VmId): DesiredVm | undefined {
  return Object.hasOwn(desired, vm) ? desired[vm] : undefined;
}

/** The serial of the last command that has set the VM's definition. */
export function definitionSerial(desired: DesiredVm | undefined): number {
  return desired?.setBy["definition"] ?? desired?.setEarlierBy?.["definition"] ?? 0;
}

export function lacksCommands(record: VmRecord, desired: DesiredVm): boolean {
  if ((record.applied ?? 0) >= desired.serial) return false;
  // A record without `applied` dates from before the cluster had records. It wins if it is at least as new as a
  // confirmed entry.
  if (record.applied !== undefined) return true;
  return !desired.isConfirmed || compareRecords(record, desired.record) < 0;
}

/** Whether all commands have been carried out: the entry is confirmed, or the hosts' newest record contains them. */
export function isDone(stored: StoredRecord | undefined, desired: DesiredVm): boolean {
  return desired.isConfirmed || (stored !== undefined && !lacksCommands(stored.record, desired));
}

/** Whether the record belongs to a forgotten VM whose name was later given to the desired one. */
export function isOfPredecessor(record: VmRecord, desired: DesiredVm): boolean {
  if (!lacksCommands(record, desired) || (record.applied ?? 0) >= desired.createdBy) return false;
  return comparePlacements(record.placement, desired.record.placement) <= 0;
}

/** Returns the fields that were set by commands with a serial above a record's `applied`. */
export function settingsAfter(
  applied: number | undefined,
  { setBy, setEarlierBy, record }: DesiredVm,
): Partial<VmSettings> {
  const marks = applied === undefined ? setBy : { ...setEarlierBy, ...setBy };
  const fields = Object.keys(marks).filter((field) => (marks[field] ?? 0) > (applied ?? 0));
  return Object.fromEntries(fields.map((field) => [field, record[field as keyof VmRecord]]));
}

/**
 * Returns the hosts' newest record with all commands applied, or the entry's own record if the hosts have none as new.
 */
export function withDesired(stored: StoredRecord | undefined, desired: DesiredVm): StoredRecord {
  if (stored === undefined || compareRecords(stored.record, desired.record) < 0)
    return { node: desired.node, record: desired.record };
  const { node, record } = stored;
  if (!lacksCommands(record, desired)) return stored;
  const settings = settingsAfter(record.applied, desired);
  // The VM was restarted before its release was committed. That instance needs a lease, so it is shut down, not cut off.
  if (settings.handedBack?.process != null && !samePlacement(record.placement, desired.record.placement))
    settings.handedBack = { process: null };
  const isNewVm = isOfPredecessor(record, desired);
  const snapshot = record.snapshot ?? null;
  // The guest has written to a snapshot that the new definition lacks. Only its host can merge the two.
  if (!isNewVm && "definition" in settings && snapshot !== null && snapshot !== settings.snapshot) {
    const policies = Object.entries(settings).filter(([field]) => POLICIES.has(field));
    return { node, record: { ...record, ...Object.fromEntries(policies) } };
  }
  // An instance that may still run is fenced according to the definition that it was started from.
  const started = record.started ?? startedFrom(record);
  const runs = record.released === null && "definition" in settings ? { started } : {};
  const next = { ...record, ...settings, ...runs, applied: desired.serial };
  // The result names the old host for as long as the VM can start only after proof that this host is off.
  const isMoved =
    isNewVm && (record.released !== null || isFencedByLease(record) || next.storage === "local");
  if (!isMoved || node === desired.node) return { node, record: next };
  const { watchdogUs: _ofTheOldHost, ...moved } = next;
  return { node: desired.node, record: moved };
}

/** A libvirt tool cannot warn that its edit ends failover. `vm define` does, and so counts as consent (ADR 92). */
export function failoverAfterDefinition(
  before: VmRecord,
  { gated, isEdit }: { gated: boolean; isEdit: boolean },
): Pick<VmSettings, "failoverEnded"> {
  if (gated) return {};
  if (isEdit) return before.gated ? { failoverEnded: true } : {};
  return before.failoverEnded === true ? { failoverEnded: undefined } : {};
}

interface EntryChange {
  readonly by: Issuer | null;
  readonly settings: Partial<VmSettings>;
}

export interface VmCreation extends EntryChange {
  readonly settings: VmSettings;
  readonly node: NodeId;
  readonly replaces: readonly VmId[];
  readonly renamedFrom?: VmId;
}

/** Returns the entry after a command for an existing VM. `stored` is the hosts' newest record. */
export function afterCommand(
  stored: StoredRecord | undefined,
  before: DesiredVm | undefined,
  command: EntryChange,
): DesiredVm {
  const current = before === undefined ? stored : withDesired(stored, before);
  if (current === undefined) throw new Error("a command for a VM that has no record");
  const serial = Math.max(before?.serial ?? 0, current.record.applied ?? 0) + 1;
  const open = before === undefined || isDone(stored, before) ? undefined : before;
  const { returns: _returns, suspended: _suspended, ...record } = current.record;
  const isBehind = before !== undefined && stored !== undefined && lacksCommands(stored.record, before);
  const earlier = isBehind ? settingsAfter(stored.record.applied, before) : {};
  const endsToolStart = "wanted" in command.settings && record.onlyByTool === true;
  // Another host may be given the VM before its own hears of this, and a later command may make the disk local again.
  const endsSoleHost = record.storage === "local" && command.settings.storage === "shared";
  const settings = {
    ...(endsToolStart && { onlyByTool: undefined }),
    ...command.settings,
    ...(endsSoleHost && { soleHost: undefined }),
  };
  const marks = Object.fromEntries(Object.keys(settings).map((field) => [field, serial]));
  return {
    ...before,
    record: { ...record, ...earlier, ...settings, applied: serial },
    node: open !== undefined && open.createdBy > 0 ? open.node : current.node,
    serial,
    setBy: { ...open?.setBy, ...marks },
    setEarlierBy: open === undefined ? { ...before?.setEarlierBy, ...before?.setBy } : open.setEarlierBy,
    createdBy: open?.createdBy ?? 0,
    isConfirmed: false,
    by: command.by ?? undefined,
  };
}

/** Returns the entry of a new VM, which may reuse the name of a forgotten one. */
export function afterCreation(
  stored: StoredRecord | undefined,
  before: DesiredVm | undefined,
  creation: VmCreation,
): DesiredVm {
  const { node, replaces, renamedFrom, by } = creation;
  const wasHandedBack = (before?.record.handedBack ?? stored?.record.handedBack) !== undefined;
  const reset = {
    move: undefined,
    relocateAfterMs: undefined,
    ...((before ?? stored)?.record.failoverEnded === true && { failoverEnded: undefined }),
    ...((before ?? stored) !== undefined && { lastRun: { node, withMib: 0 } }),
    ...(wasHandedBack && { handedBack: undefined }),
  };
  // A silent host may run a VM that had this name, or that this one was.
  const isFirst =
    (before ?? stored) === undefined && (renamedFrom === undefined || creation.settings.soleHost === node);
  const sole = creation.settings.storage === "local" && { soleHost: isFirst ? node : undefined };
  const settings = { ...reset, ...creation.settings, ...sole };
  const unplaced = { ...settings, placement: FIRST_PLACEMENT, revision: 0, released: { to: null } };
  const start = stored ?? (before === undefined ? { node, record: unplaced } : undefined);
  const entry = afterCommand(start, before, { by, settings });
  // The earlier VM of this name may have written to the disks of one that it replaced, which must therefore never resume.
  const replaced = new Set([...(before?.replaces ?? []), ...replaces]);
  return { ...entry, node, createdBy: entry.serial, replaces: [...replaced], renamedFrom };
}

/** Returns the fields of a record whose change justifies a commit. The placement is not among them. */
function lasting(record: VmRecord) {
  const {
    placement: _p,
    revision: _r,
    released: _e,
    suspended: _s,
    returns: _t,
    applied: _a,
    mayHaveBooted: _b,
    mayBeStale: _m,
    lastRun: _l,
    started,
    ...rest
  } = record;
  // The master's own records have not been through JSON, which drops the fields that a command has set to undefined.
  const defined = Object.entries(rest).filter(([, value]) => value !== undefined);
  return { ...Object.fromEntries(defined), isGated: started?.gated !== false && record.gated };
}

/**
 * Returns the entry updated from the hosts' newest record, or null if it needs no update. One is needed for a VM that
 * predates the cluster's records, after a command is done, and after the definition was changed to match the running
 * VM. `mayRun` tells whether a replaced VM may still run.
 */
export function followingRecord(
  stored: StoredRecord,
  before: DesiredVm | undefined,
  mayRun: (vm: VmId) => boolean,
): DesiredVm | null {
  const replaces = before?.replaces?.filter(mayRun);
  const { returns: _returns, suspended: _suspended, ...record } = stored.record;
  if (before === undefined) {
    if (isGivenUp(record)) return null;
  } else {
    if (lacksCommands(record, before) || compareRecords(record, before.record) < 0) return null;
    const isCurrent = before.isConfirmed && replaces?.length === before.replaces?.length;
    if (isCurrent && isSameJson(lasting(record), lasting(before.record))) return null;
  }
  const serial = Math.max(before?.serial ?? 0, record.applied ?? 0);
  const setBy = before?.setBy ?? {};
  return { ...before, record, node: stored.node, serial, setBy, createdBy: 0, isConfirmed: true, replaces };
}

/** The facts about this host that decide whether it may write a VM's record. */
export interface Writer {
  readonly node: NodeId;
  readonly nodes: readonly NodeId[];
  readonly isMaster: boolean;
}

/**
 * Returns the change that this host must make to its record, or null if the commands are done or are another host's
 * job. A non-null `after` means that this host takes the record over, as the successor of that one. `stored` is the
 * newest record of all hosts, including this one.
 */
export function recordChange(
  stored: StoredRecord | undefined,
  desired: DesiredVm,
  writer: Writer,
): { record: VmSettings & { applied: number }; after: VmRecord | null } | null {
  const isBehind = stored === undefined || compareRecords(stored.record, desired.record) < 0;
  if (!isBehind && !lacksCommands(stored.record, desired)) return null;
  const current = withDesired(stored, desired);
  const base = isBehind ? desired.record : stored.record;
  const { placement: _p, revision: _r, released: _e, started: _s, ...settings } = base;
  const record = { ...settings, ...settingsAfter(base.applied, desired), applied: desired.serial };
  const isNewVm = !isBehind && isOfPredecessor(base, desired);
  // The forgotten VM must end first, under its own record.
  if (isNewVm && base.released === null) return null;
  if (current.node === writer.node && stored?.node === writer.node) {
    const isSamePlacement = comparePlacements(stored.record.placement, base.placement) === 0;
    if (isSamePlacement) return { record, after: null };
  }
  // A host is removed from the node list only after it is fenced, so its gated VMs are cut off.
  const isOrphan = !writer.nodes.includes(current.node);
  const isOver = base.released?.to === null || (isOrphan && base.released === null && isFencedByLease(base));
  const isIdle =
    record.wanted === "undefined" || (record.wanted === "stopped" && record.storage === "shared");
  const takesOver = isOrphan ? writer.isMaster && isIdle : current.node === writer.node;
  if (!isOver || !takesOver) return null;
  const { unprotected: _u, suspended: _d, returns: _t, ...inherited } = record;
  return { record: inherited, after: { ...base, wanted: "undefined", released: { to: null } } };
}
