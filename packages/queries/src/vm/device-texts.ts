/** The words for a VM's disks and NICs. The console's page bundles this file, so it imports only types. */
import type { StorageFencing, VmDiskLine, VmNicLine } from "@quorate/contracts";
import { currentCopies } from "./copy-texts.ts";
import type { VmLine } from "./schema.ts";

/** How a device is kept from being used on two hosts, and whether that is enough for an automatic failover. */
export interface Protection {
  isEnough: boolean;
  text: string;
}

export const STORAGE_PROTECTIONS: Readonly<Record<StorageFencing, Protection>> = {
  lease: { isEnough: true, text: "a failed host's access ends with its lease" },
  storage: { isEnough: true, text: "the storage refuses a failed host, by reservations" },
  proof: { isEnough: false, text: "a failed host is not cut off, so a failover needs proof that it is off" },
  local: { isEnough: false, text: "on one host only, so there is no failover" },
};

const UNPROTECTED: Protection = { isEnough: false, text: "not cut off, because the VM is unprotected" };

type Owner = Pick<VmLine, "unprotected" | "replication">;

export function diskProtection(
  { kind, fencing }: VmDiskLine,
  { unprotected, replication }: Owner,
): Protection {
  if (fencing === "local") return STORAGE_PROTECTIONS.local;
  if (unprotected) return UNPROTECTED;
  if (kind !== "replicated") return STORAGE_PROTECTIONS[fencing];
  if (replication === undefined) return { isEnough: false, text: "replicated; its copies are not known" };
  const { length } = currentCopies(replication);
  return { isEnough: length === 2, text: `replicated; ${length} of 2 copies are known to be current` };
}

export function nicProtection({ isGated }: VmNicLine, { unprotected }: Owner): Protection {
  if (unprotected) return UNPROTECTED;
  return STORAGE_PROTECTIONS[isGated ? "lease" : "proof"];
}

/** `bridge vmbr0`, or `network default (bridge virbr0)`. */
export function nicAttachment({ kind, source, network }: VmNicLine): string {
  const own = `${kind} ${source}`.trim();
  return network === undefined || network === source ? own : `network ${network} (${own})`;
}

export const DIFFER_AT_NEXT_START = "its definition has other disks or NICs, which it gets at its next start";
