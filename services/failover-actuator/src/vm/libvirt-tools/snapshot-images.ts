import type { VmDefinition } from "@quorate/host";
import { type StartRequest, withImagesOf } from "@quorate/host/resources";
import { type Definitions, type KnownDefinition, storagesOf } from "../inventory/definitions.ts";

export type Startable = Pick<KnownDefinition, "xml" | "parsed">;

interface Deps {
  readonly definitions: Pick<Definitions, "read">;
  isSuspect(vm: string): boolean;
  otherUserOf(parsed: VmDefinition): Promise<string | undefined>;
}

/** The hook cannot tell a revert from a boot, so it gives this purpose to each start of a VM that has snapshots. */
function mayBeSnapshotRevert({ purpose }: StartRequest): boolean {
  return purpose === "unknown";
}

/**
 * Returns the definition for a start that a libvirt tool has requested. A revert to an external snapshot gives the VM new
 * images. They replace those of the stored definition, provided that no other VM uses them and that they are on storages
 * which the stored definition uses too.
 */
export async function definitionToStart(
  deps: Deps,
  request: StartRequest,
  stored: Startable,
): Promise<Startable> {
  // A VM is suspect after a failed revert. Its request then names the snapshot's own image, which must not be written.
  if (!mayBeSnapshotRevert(request) || deps.isSuspect(request.vm)) return stored;
  const xml = withImagesOf(request.xml, stored.xml);
  if (xml === null) return stored;
  const parsed = deps.definitions.read(xml, request.vm);
  const servers = parsed.disks.flatMap(({ endpoints }) =>
    endpoints.map(({ address, port }) => `${address}:${port}`),
  );
  const covered = new Set([...storagesOf(stored.parsed), ...servers]);
  // A file that needs no preparation is listed by its path. It is accepted even if the VM then loses its failover,
  // as when a snapshot of a running VM is taken.
  const isCovered = storagesOf(parsed).every((name) => name.startsWith("/") || covered.has(name));
  return isCovered && (await deps.otherUserOf(parsed)) === undefined ? { xml, parsed } : stored;
}
