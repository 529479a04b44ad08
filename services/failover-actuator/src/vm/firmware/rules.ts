/** Pure rules for the versions of a VM's UEFI variables and TPM state. */
import {
  comparePlacements,
  type FirmwareClaim,
  type FirmwareContent,
  type FirmwareFile,
  type FirmwareIndex,
  type FirmwareVersion,
  type NodeId,
  type PlacementName,
  type VmRecord,
} from "@quorate/contracts";
import { FIRST_PLACEMENT, isGivenUp, samePlacement, type VmHostState } from "@quorate/core-vm";

type Instance = VmHostState["vms"][string]["instance"];

/** A missing version is older than any other. */
export function isNewer(left: FirmwareVersion | undefined, right: FirmwareVersion | undefined): boolean {
  if (left === undefined || right === undefined) return left !== undefined;
  const order = comparePlacements(left.placement, right.placement);
  return (order || left.sequence - right.sequence || left.node - right.node) > 0;
}

/** Returns the version for files read under `placement`, or null if the VM has since run under a later placement. */
export function nextVersion(
  stored: FirmwareVersion | undefined,
  placement: PlacementName,
  node: NodeId,
): FirmwareVersion | null {
  const order = comparePlacements(placement, stored?.placement ?? FIRST_PLACEMENT);
  if (order < 0) return null;
  return { placement, sequence: order > 0 || stored === undefined ? 0 : stored.sequence + 1, node };
}

/**
 * Classifies this host's firmware files of a VM.
 * - `running`: the VM is using them.
 * - `stopped`: the VM has ended here or is migrating away, so libvirt may delete them.
 * - null: they may be left over from an earlier run, or half written by a start or an incoming migration.
 */
export function roleOfFiles(facts: {
  readonly record: VmRecord;
  readonly instance: Instance;
  /** The placement for which this host last installed or read the files. */
  readonly claimed: PlacementName | null;
  readonly stored: FirmwareVersion | undefined;
  /** Up to this placement, the host ran a version that did not save firmware state. */
  readonly unsavedUntil: PlacementName;
}): "running" | "stopped" | null {
  const { record, instance, claimed, stored, unsavedUntil } = facts;
  const { placement } = record;
  if (isGivenUp(record) || (instance !== null && !samePlacement(instance.placement, placement))) return null;
  if (instance?.state === "running" || instance?.state === "paused") return "running";
  if (instance !== null && !["migrating", "moved-out", "ended"].includes(instance.state)) return null;
  if (samePlacement(claimed, placement)) return "stopped";
  const isUnsaved = stored === undefined || comparePlacements(stored.placement, placement) < 0;
  return isUnsaved && comparePlacements(placement, unsavedUntil) <= 0 ? "stopped" : null;
}

/** Whether the VM has not run on the claimed files since its stored version was written. */
export function isSuperseded({ placement, continues }: FirmwareClaim, stored: FirmwareVersion | undefined) {
  if (stored === undefined) return false;
  return placement === null || comparePlacements(continues ?? placement, stored.placement) < 0;
}

/**
 * Finds the stored content for a file. A definition that names a different file gets none, and starts with that file as
 * it would under plain libvirt.
 */
export function contentFor<Stored extends FirmwareFile>(
  file: FirmwareFile,
  stored: readonly Stored[] = [],
): Stored | undefined {
  return stored.find(
    ({ kind, path, slot }) => kind === file.kind && (path === file.path || slot === file.slot),
  );
}

/** A file that is missing now keeps its stored content: libvirt deletes the TPM state of a VM that has migrated away. */
export function merged(
  stored: readonly FirmwareContent[],
  read: readonly FirmwareContent[],
): FirmwareContent[] {
  return [...stored.filter(({ kind }) => !read.some((each) => each.kind === kind)), ...read];
}

export function isMajority(count: number, hosts: readonly NodeId[]): boolean {
  return 2 * count > hosts.length;
}

/** A host's index, for lookups by UUID. */
export interface KnownIndex {
  readonly revision: string;
  readonly versions: ReadonlyMap<string, FirmwareVersion>;
  readonly failing: ReadonlySet<string>;
}

export function knownIndex({ revision, entries, failing }: FirmwareIndex): KnownIndex {
  const versions = new Map(entries.map(({ uuid, version }) => [uuid, version]));
  return { revision, versions, failing: new Set(failing) };
}

/** The newest version that a host has, and the hosts that have it. */
export function newestOf(uuid: string, indexes: ReadonlyMap<NodeId, KnownIndex>) {
  let newest: FirmwareVersion | undefined;
  for (const { versions } of indexes.values())
    if (isNewer(versions.get(uuid), newest)) newest = versions.get(uuid);
  const holders = [...indexes].flatMap(([node, { versions }]) =>
    versions.has(uuid) && !isNewer(newest, versions.get(uuid)) ? [node] : [],
  );
  return { newest, holders };
}

/**
 * Whether another host would start the VM with its current state: a majority has the newest version, and that version
 * is from the current run. `indexes` has an entry for each host whose index is known.
 */
export function isSaved(
  { uuid, node, record }: { readonly uuid: string; readonly node: NodeId; readonly record: VmRecord },
  indexes: ReadonlyMap<NodeId, KnownIndex>,
  hosts: readonly NodeId[],
): boolean {
  if (indexes.get(node)?.failing.has(uuid) === true) return false;
  const { newest, holders } = newestOf(uuid, indexes);
  const isRunning = record.released === null && record.started?.hold === undefined;
  // A VM that has never run has no files yet.
  if (newest === undefined) return !isRunning && indexes.has(node);
  if (isRunning && comparePlacements(newest.placement, record.placement) < 0) return false;
  return isMajority(holders.length, hosts);
}
