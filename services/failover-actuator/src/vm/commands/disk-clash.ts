import { posix } from "node:path";
import type { NodeId } from "@quorate/contracts";
import type { DiskImage, VmDefinition, VmDisk } from "@quorate/host";

/** A VM's definition, and the host on which it runs or would run. */
export interface Writer {
  readonly node: NodeId;
  readonly parsed: VmDefinition;
}

/** A conflict between two VMs' disks, with the details for an error message. */
export interface DiskClash {
  /** The image that both VMs use. */
  readonly source: string;
  /** The target name of the first VM's disk, such as `vda`. */
  readonly target: string;
  /**
   * Which VM uses the image only as a backing file, or null if both write to it. Writing to a backing file corrupts the
   * overlay.
   */
  readonly above: "one" | "other" | null;
}

/**
 * Returns the first shared image whose use by both VMs would corrupt data, or null. It cannot detect one device under
 * two names, one server under two addresses, or a backing file that only an image's header names.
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

function writtenBy({ parsed }: Writer): readonly VmDisk[] {
  return parsed.disks.filter(({ writing }) => writing !== "none");
}

function isSame(left: DiskImage, right: DiskImage, oneHost: boolean): boolean {
  const [leftId, rightId] = [left.storage?.imageId, right.storage?.imageId];
  if (leftId !== undefined && rightId !== undefined) return leftId === rightId;
  if (left.kind === "network" || right.kind === "network") {
    if (left.kind !== right.kind || left.source !== right.source) return false;
    // Two monitor lists of one Ceph cluster need only overlap. If both are empty, both mean the host's configured
    // cluster.
    if (left.endpoints.length === 0 || right.endpoints.length === 0)
      return left.endpoints.length === right.endpoints.length;
    const names = new Set(left.endpoints.map(({ address, port }) => `${address} ${port}`));
    return right.endpoints.some(({ address, port }) => names.has(`${address} ${port}`));
  }
  if (left.source === "?" || posix.normalize(left.source) !== posix.normalize(right.source)) return false;
  return oneHost || (left.kind === "shared-mount" && right.kind === "shared-mount");
}
