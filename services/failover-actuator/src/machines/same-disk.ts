import { posix } from "node:path";
import type { NodeId } from "@quorate/contracts";
import type { DiskImage, VmDefinition, VmDisk } from "@quorate/host";

/** Where a machine is, or would be, with what it writes on. */
export interface Writer {
  readonly node: NodeId;
  readonly meaning: VmDefinition;
}

/** Two disks that do not go together, as messages have them. */
export interface DiskClash {
  /** The image that both have. */
  readonly source: string;
  /** That of the one machine, by its name in the guest. */
  readonly target: string;
  /** Who only stands on it, with a snapshot's file or another of its own on top: that is destroyed all the same. */
  readonly above: "one" | "other" | null;
}

/**
 * The first image that both have, where that destroys what is on it or above it; null: none. What cannot be recognised is
 * no reason: one device by two names, one server by two addresses, an image that only a file's header names.
 */
export function diskOfBoth(one: Writer, other: Writer): DiskClash | null {
  const oneHost = one.node === other.node;
  for (const { target, images, writing } of writtenBy(one)) {
    for (const their of writtenBy(other)) {
      const isBelow = (image: DiskImage, [, ...below]: readonly DiskImage[]) =>
        below.some((each) => isSame(image, each, oneHost));
      const [mine, theirs] = [images[0], their.images[0]];
      if (mine === undefined || theirs === undefined) continue;
      const isShared = writing === "shareable" && their.writing === "shareable";
      if (!isShared && isSame(mine, theirs, oneHost)) return { source: mine.source, target, above: null };
      if (isBelow(mine, their.images)) return { source: mine.source, target, above: "other" };
      if (isBelow(theirs, images)) return { source: theirs.source, target, above: "one" };
    }
  }
  return null;
}

function writtenBy({ meaning }: Writer): readonly VmDisk[] {
  return meaning.disks.filter(({ writing }) => writing !== "none");
}

function isSame(left: DiskImage, right: DiskImage, oneHost: boolean): boolean {
  if (left.kind === "network" || right.kind === "network") {
    if (left.kind !== right.kind || left.source !== right.source) return false;
    // Two lists of one cluster's monitors need not be equal. Without any, both mean what the host has configured.
    if (left.endpoints.length === 0 || right.endpoints.length === 0)
      return left.endpoints.length === right.endpoints.length;
    const names = new Set(left.endpoints.map(({ address, port }) => `${address} ${port}`));
    return right.endpoints.some(({ address, port }) => names.has(`${address} ${port}`));
  }
  if (left.source === "?" || posix.normalize(left.source) !== posix.normalize(right.source)) return false;
  return oneHost || (left.kind === "shared-mount" && right.kind === "shared-mount");
}
