/** Which images a domain uses, in the form in which those of two domains are compared. */
import { posix } from "node:path";
import type { ImageUse } from "@quorate/contracts";
import type { VmDisk } from "../hypervisor/hypervisor.ts";
import { parseDomain } from "./parse-domain.ts";
import { readAnyDisks } from "./read-disks.ts";

/** Also reads a domain that Quorate could not manage. Throws QuorateError DEFINITION_BROKEN if the text is no domain. */
export function diskUsesOf(xml: string, sharedMounts: readonly string[]): ImageUse[] {
  return imageUsesOf(readAnyDisks(parseDomain(xml, "the domain"), sharedMounts));
}

/** Read-only disks and media are left out, and so is a backing file that only an image's header names. */
export function imageUsesOf(disks: readonly VmDisk[]): ImageUse[] {
  return disks.flatMap(({ target, writing, images }) => {
    if (writing === "none") return [];
    return images.flatMap(({ kind, source, storage, endpoints }, depth): ImageUse[] => {
      const use = { target, source, access: depth === 0 ? writing : ("backing" as const) };
      if (kind === "network") {
        // An image without a server is in the Ceph cluster that the hosts are configured for.
        const servers = endpoints.length === 0 ? [""] : endpoints.map((at) => `${at.address}:${at.port}`);
        return [{ ...use, ids: servers.map((server) => `${source}@${server}`) }];
      }
      if (source === "?") return [];
      // The path of a replicated disk names one copy, and may be another file on a host that has none.
      const isReplicated = storage?.kind === "replicated";
      const isShared = kind === "shared-mount" && !isReplicated;
      const ids = storage?.imageId === undefined ? [] : [storage.imageId];
      return [
        {
          ...use,
          ids,
          path: posix.normalize(source),
          ...(isShared ? { isShared } : {}),
          ...(isReplicated ? { isReplicated } : {}),
        },
      ];
    });
  });
}
