import { QuorateError, type SnapshotCatalog } from "@quorate/contracts";
import {
  hasErrorDefaults,
  withoutAnyErrorDefaults,
  withoutLeftPolicies,
} from "../definition/error-defaults.ts";
import { parseDomain } from "../definition/parse-domain.ts";
import { pausesOnIoError } from "../definition/prepare-definition.ts";
import { disksOf } from "../definition/running-disks.ts";
import { withBackingImages } from "../storage/backing-images.ts";
import { restoreDisks } from "../storage/kinds.ts";
import type { BackingImages } from "../storage/storage-kind.ts";
import { isOnlyNewChain } from "./compare-definitions.ts";
import type { DiskPresence } from "./disk-presence.ts";
import { droppedFiles, isInternalRevert } from "./external-snapshots.ts";
import { editedDefinition, SOURCE } from "./persistent-definition.ts";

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
  const edited = withBackingImages(editedDefinition(withOwnPolicies(after, before)), overlays);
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

/** A tool may have removed some of the error defaults. A shared disk never gets QEMU's policy from Quorate. */
function withOwnPolicies(after: string, before: string): string {
  if (!hasErrorDefaults(before)) return after;
  const disks = [...disksOf(parseDomain(restoreDisks(before), SOURCE))];
  const shared = disks.flatMap(([target, disk]) => (pausesOnIoError(disk) ? target : []));
  return withoutLeftPolicies(withoutAnyErrorDefaults(after, shared), before, shared);
}
