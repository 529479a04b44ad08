import { QuorateError, type SnapshotCatalog } from "@quorate/contracts";
import { withBackingImages } from "../storage/backing-images.ts";
import { restoreDisks } from "../storage/kinds.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import { isOnlyNewChain } from "./compare-definitions.ts";
import type { DiskPresence } from "./disk-presence.ts";
import { droppedFiles, isInternalRevert } from "./external-snapshots.ts";
import { editedDefinition } from "./persistent-definition.ts";

interface Edit {
  readonly vm: string;
  /** libvirt's persistent definition before and after it. */
  readonly before: string;
  readonly after: string;
  /** The XML of the running VM. */
  readonly live: string | undefined;
  /** libvirt names no backing image for the first overlay of a stopped VM. */
  readonly overlays: BackingImages;
  catalog(): Promise<SnapshotCatalog>;
}

/** Returns an edit as `vm define` takes it, or null if the record follows it by itself. Throws QuorateError to refuse it. */
export async function editToStore(
  { vm, before, after, live, overlays, catalog }: Edit,
  presence: Pick<DiskPresence, "keepExistingSnapshots" | "noteDropped">,
): Promise<string | null> {
  if (live !== undefined && isOnlyNewChain(before, after, live)) return null;
  const edited = withBackingImages(editedDefinition(after), overlays);
  const dropped = droppedFiles(after, before).flatMap((each) => each.dropped);
  // The record follows the images that the running VM has.
  if (live !== undefined && dropped.some((path) => live.includes(path))) return edited;
  if ((await presence.keepExistingSnapshots(edited, restoreDisks(before))) === null) return edited;
  if (isInternalRevert(after, before, await catalog())) {
    presence.noteDropped(vm, before, after);
    return edited;
  }
  if (live !== undefined) return edited;
  // Nothing shows that the snapshot was merged, and `vm define` would silently put it back on top.
  const message =
    "It drops an external snapshot of a stopped VM. Its overlay may still have data. If that is merged, delete it and repeat the edit. If the image below is no file, forget the VM and define it again instead.";
  throw new QuorateError("UNSAFE", message, "");
}
