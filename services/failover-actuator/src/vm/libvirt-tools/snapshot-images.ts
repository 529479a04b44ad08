import type { VmDefinition } from "@quorate/host";
import { type StartRequest, withImagesOf } from "@quorate/host/resources";
import { type Definitions, type KnownDefinition, storagesOf } from "../inventory/definitions.ts";

export type Startable = Pick<KnownDefinition, "xml" | "parsed">;

interface Deps {
  readonly definitions: Pick<Definitions, "read">;
  isSuspect(vm: string): boolean;
  otherUserOf(parsed: VmDefinition): Promise<string | undefined>;
}

/** Gives the stored definition the images of an external snapshot, if its placement covers their storages. */
export async function definitionToStart(
  deps: Deps,
  request: StartRequest,
  stored: Startable,
): Promise<Startable> {
  // After a failed revert, libvirt would boot from the snapshot's image itself.
  if (request.purpose !== "unknown" || deps.isSuspect(request.vm)) return stored;
  const xml = withImagesOf(request.xml, stored.xml);
  if (xml === null) return stored;
  const parsed = deps.definitions.read(xml, request.vm);
  const servers = parsed.disks.flatMap(({ endpoints }) =>
    endpoints.map(({ address, port }) => `${address}:${port}`),
  );
  const covered = new Set([...storagesOf(stored.parsed), ...servers]);
  // A file that needs no preparation is listed by its path. It may end the failover, as it does in a running VM's snapshot.
  const isCovered = storagesOf(parsed).every((name) => name.startsWith("/") || covered.has(name));
  return isCovered && (await deps.otherUserOf(parsed)) === undefined ? { xml, parsed } : stored;
}
