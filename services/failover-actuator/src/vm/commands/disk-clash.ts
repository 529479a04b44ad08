import { isConflict, isSameImage, type NodeId } from "@quorate/contracts";
import { imageUsesOf, type VmDefinition } from "@quorate/host";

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

/** Returns the first image whose use by both VMs would corrupt data, or null. */
export function diskOfBoth(one: Writer, other: Writer): DiskClash | null {
  const others = imageUsesOf(other.parsed.disks);
  for (const mine of imageUsesOf(one.parsed.disks)) {
    const theirs = others.find(
      (each) => isConflict(mine, each) && isSameImage(mine, each, one.node === other.node),
    );
    if (theirs === undefined) continue;
    if (mine.access === "backing") return { source: theirs.source, target: mine.target, above: "one" };
    return { source: mine.source, target: mine.target, above: theirs.access === "backing" ? "other" : null };
  }
  return null;
}
