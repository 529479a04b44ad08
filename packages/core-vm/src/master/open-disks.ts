/** Finds the VMs, managed or not, that have an image open or may open it again without a new placement (ADR 67). */
import {
  comparePlacements,
  type ImageUse,
  isConflict,
  isSameImage,
  type NodeId,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { desiredOf } from "../desired.ts";
import { samePlacement } from "../placement.ts";
import { holdsNone, isFenced, isFencedFor, isRemoved, newestRecord, possibleHolders } from "./queries.ts";
import { hasGraceEnded } from "./lease-grace.ts";
import { entryNamed } from "./readiness.ts";
import type { RelocatorContext } from "./state.ts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { unmanagedByHost } from "./unmanaged-disks.ts";

/** Where a set of images comes from. Whether they are open is decided by `openOn`, because a step changes that. */
export type DiskUser =
  | { kind: "unmanaged"; name: string; node: NodeId }
  /** The instance that a record describes, or the next one, which has the record's definition. */
  | { kind: "instance" | "next-start"; name: VmId; node: NodeId; record: VmRecord; digest: string };

export interface Overlap {
  mine: ImageUse;
  theirs: ImageUse;
  user: DiskUser;
}

/** An overlap with a user that has the image open on `node`. */
export type OpenOverlap = Overlap & { node: NodeId };

interface DiskIndex {
  /** By id and by path. Backing images are apart, because thousands of VMs may share one. */
  written: Map<string, { theirs: ImageUse; user: DiskUser }[]>;
  backing: DiskIndex["written"];
  /** The unmanaged domains and changed instances whose images are not known. */
  unread: DiskUser[];
}

/** The reports, the records and the definitions do not change during a step. Most steps need no index. */
const INDEXES = new WeakMap<RelocatorContext, DiskIndex>();

export function imagesOf({ state }: RelocatorContext, digest: string): readonly ImageUse[] | undefined {
  return state.images !== undefined && Object.hasOwn(state.images, digest) ? state.images[digest] : undefined;
}

/** Returns the digests of the definitions whose disks the record's instance may have open. */
export function runningDigests({ definition, started, released }: VmRecord): string[] {
  if (released !== null) return released.to === null ? [] : [released.ranWith ?? definition];
  if (started == null) return [definition];
  return [started.definition, ...(started.arrivedWith === undefined ? [] : [started.arrivedWith])];
}

function indexOf(context: RelocatorContext): DiskIndex {
  const cached = INDEXES.get(context);
  if (cached !== undefined) return cached;
  const index: DiskIndex = { written: new Map(), backing: new Map(), unread: [] };
  const add = (user: DiskUser, images: readonly ImageUse[] | undefined) => {
    if (images === undefined && (user.kind === "unmanaged" || user.digest !== user.record.definition))
      index.unread.push(user);
    for (const theirs of images ?? []) {
      const byKey = theirs.access === "backing" ? index.backing : index.written;
      for (const key of keysOf(theirs)) {
        if (!byKey.has(key)) byKey.set(key, []);
        byKey.get(key)?.push({ theirs, user });
      }
    }
  };
  const newest = [...context.known.newest.values()];
  for (const { node, record } of [...newest, ...recordsOfFencedHosts(context)])
    for (const digest of runningDigests(record))
      add({ kind: "instance", name: record.vm, node, record, digest }, imagesOf(context, digest));
  for (const { node, record } of newest) {
    const { vm: name, definition: digest } = record;
    add({ kind: "next-start", name, node, record, digest }, imagesOf(context, digest));
  }
  for (const [node, unmanaged] of unmanagedByHost(context.state))
    for (const { domain, images } of unmanaged) add({ kind: "unmanaged", name: domain, node }, images);
  INDEXES.set(context, index);
  return index;
}

/** Their instances may have been replaced, but the last writes can still be in transit. */
function recordsOfFencedHosts(context: RelocatorContext): StoredRecord[] {
  const { reports, replica } = context.state.cluster;
  const fenced = context.nodes.filter((node) => isFenced(context, node));
  return [
    ...fenced.flatMap((node) => (reports[node]?.records ?? []).map((record) => ({ node, record }))),
    ...replica.filter(({ node }) => fenced.includes(node)),
  ].filter(
    ({ record }) => !samePlacement(record.placement, newestRecord(context, record.vm)?.record.placement),
  );
}

function keysOf({ ids, path }: ImageUse): string[] {
  return path === undefined ? ids : [...ids, path];
}

/** Returns every other user, past or present, of the images of one of the VM's definitions. */
export function overlapsOf(context: RelocatorContext, stored: StoredRecord, digest: string): Overlap[] {
  const images = imagesOf(context, digest) ?? [];
  if (images.length === 0) return [];
  const { written, backing } = indexOf(context);
  return images.flatMap((mine) =>
    keysOf(mine)
      .flatMap((key) => [
        ...(written.get(key) ?? []),
        ...(mine.access === "backing" ? [] : (backing.get(key) ?? [])),
      ])
      .filter(({ user, theirs }) => user.name !== stored.record.vm && isConflict(mine, theirs))
      .filter(({ user, theirs }) => {
        // Only `vm define` finds out whether a path is on shared storage, so any other may be.
        const mayBeShared = mine.isShared === true && !isInDefinition(context, user, theirs);
        // A lock keeps other VMs from the files below a replicated disk.
        const isLocked = mine.isReplicated === true || theirs.isReplicated === true;
        return isSameImage(mine, theirs, !isLocked && (user.node === stored.node || mayBeShared));
      })
      .map((found) => ({ mine, ...found })),
  );
}

/** Whether the user would open the image again at its next start. */
export function isInDefinition(context: RelocatorContext, user: DiskUser, image: ImageUse): boolean {
  if (user.kind === "unmanaged") return false;
  return imagesOf(context, user.record.definition)?.some((each) => isSameImage(each, image, true)) === true;
}

/** Returns the overlaps with users that have the image open. For `isForecast`, see `openOn`. */
export function openOverlapsOf(
  context: RelocatorContext,
  stored: StoredRecord,
  digest: string,
  isForecast = false,
): OpenOverlap[] {
  const replaces = desiredOf(context.state.cluster.desired?.vms ?? {}, stored.record.vm)?.replaces ?? [];
  return overlapsOf(context, stored, digest).flatMap((overlap) => {
    const { user, theirs } = overlap;
    const node = openOn(context, user, isForecast);
    if (node === null) return [];
    if (user.kind === "unmanaged") return { ...overlap, node };
    // `waitsForDesired` and `disownReplaced` deal with a forgotten VM that this one replaces.
    if (user.record.wanted === "undefined" && replaces.includes(user.name)) return [];
    // `vm define` accepts a new VM on the base of a snapshot whose host is lost.
    const isLostSnapshot = theirs.access === "backing" && isFenced(context, node);
    return isLostSnapshot && isInDefinition(context, user, theirs) ? [] : { ...overlap, node };
  });
}

/** Returns the running domains whose images are still being read. Those of a fenced host may never be known. */
export function unreadUsers(context: RelocatorContext): DiskUser[] {
  const isLost = ({ node, name }: DiskUser) => isFenced(context, node) && hasGraceEnded(context, node, name);
  return indexOf(context).unread.filter((user) => !isLost(user) && openOn(context, user, false) !== null);
}

/**
 * Returns the host on which the user has its images open, or null. A fence is not enough: it does not stop an unmanaged
 * domain, and a managed one is resumed when its host returns, unless another host has stored a later placement. A forecast
 * takes that as done once the placement is made.
 */
function openOn(context: RelocatorContext, user: DiskUser, isForecast: boolean): NodeId | null {
  const { name, node } = user;
  const isOff = (host: NodeId) => context.masterState.proofs[host] !== undefined;
  if (user.kind === "unmanaged") {
    // Since an earlier master's proof, the host may have booted unheard, and libvirt may have started the domain.
    const isEnded = isOff(node) && context.masterState.proofs[node]?.isInherited !== true;
    return isEnded || isRemoved(context, node) ? null : node;
  }
  const { record } = user;
  const entry = entryNamed(context, name);
  const owner = entry?.state.owner ?? null;
  const isPlacedAnew =
    entry !== undefined && owner !== null && comparePlacements(entry.placement, record.placement) > 0;
  if (user.kind === "next-start") return isPlacedAnew && !isOff(owner) ? owner : null;
  if (!samePlacement(record.placement, newestRecord(context, name)?.record.placement)) return null;
  if (isForecast && isPlacedAnew && isFenced(context, node)) return null;
  const isDisowned = record.wanted === "undefined" && entry !== undefined && owner === null;
  if (isDisowned && possibleHolders(context, name, record).length === 0) return null;
  const mayRunOn = (host: NodeId) =>
    !holdsNone(context, host, name) &&
    !isOff(host) &&
    !(isRemoved(context, host) && isFencedFor(context, host, record));
  // The record of a live migration's source does not name the target's host.
  return (record.released === null ? [node] : context.nodes).find(mayRunOn) ?? null;
}
