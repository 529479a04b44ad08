/** Remembers the images that a running VM has left by a merge or a block copy, so that older XML cannot bring them back. */
import { createHash } from "node:crypto";
import type { VmRecord } from "@quorate/contracts";
import type { VmDisk } from "@quorate/host";

type FormerImages = VmRecord["formerImages"];
type Image = VmDisk["images"][number];

/** Every report carries the record, so the lists are short and hold digests. */
const KEPT = 16;
const ID_LENGTH = 12;

/** Adds the images that the disks have lost between two definitions. Returns undefined if there has never been one. */
export function withFormerImages(
  known: FormerImages,
  before: readonly VmDisk[],
  after: readonly VmDisk[],
): FormerImages {
  const used = idsOf(after);
  const chains = writtenDisks(before).map(({ images }) => images.map(idOf));
  const latest = (left: string[], earlier: readonly string[] = []) =>
    [...new Set([...left, ...earlier]).difference(used)].slice(0, KEPT);
  const bases = latest(
    chains.flatMap((chain) => chain.slice(-1)),
    known?.bases,
  );
  const overlays = latest(
    chains.flatMap((chain) => chain.slice(0, -1)),
    known?.overlays,
  );
  return known === undefined && bases.length + overlays.length === 0 ? undefined : { bases, overlays };
}

/** Describes each former image to which the guest would write again under the `next` definition. */
export function formerImageWarnings(
  former: FormerImages,
  current: readonly VmDisk[],
  next: readonly VmDisk[],
): string[] {
  const stale = new Set([...(former?.bases ?? []), ...(former?.overlays ?? [])]).difference(idsOf(current));
  return writtenDisks(next)
    .filter(({ images: [top] }) => top !== undefined && stale.has(idOf(top)))
    .map(
      ({ source }) =>
        `${source} has old data, unless it has been replaced: a merge or a block copy has moved the VM to another image`,
    );
}

function writtenDisks(disks: readonly VmDisk[]): VmDisk[] {
  return disks.filter(({ writing }) => writing !== "none");
}

function idsOf(disks: readonly VmDisk[]): Set<string> {
  return new Set(disks.flatMap(({ images }) => images.map(idOf)));
}

/** A network image's name is unique only on its server. */
function idOf({ kind, source, endpoints }: Image): string {
  const servers = kind === "network" ? endpoints.map(({ address, port }) => `${address} ${port}`) : [];
  return createHash("sha256")
    .update([source, ...servers.toSorted()].join("\n"))
    .digest("hex")
    .slice(0, ID_LENGTH);
}
