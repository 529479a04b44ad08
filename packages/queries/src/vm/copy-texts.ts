/** The words for the copies of replicated disks. The console's page bundles this file, so it imports only types. */
import type { CopyState } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

export type ReplicationLine = NonNullable<VmLine["replication"]>;
export type CopyLine = ReplicationLine["copies"][number];

const STATE_TEXTS: Readonly<Record<string, string | undefined>> = {
  "awaiting-restart": "waiting for the VM's restart",
  preparing: "being set up",
  current: "current",
  resyncing: "resyncing",
  outdated: "out of date",
  unverified: "not known to be current",
  failed: "failed",
  lost: "lost",
} satisfies Record<CopyState, string>;

/** Returns words that follow "the copy is". A state of a later version is shown as it is reported. */
export function copyStateText({ state, percent }: Pick<CopyLine, "state" | "percent">): string {
  if (state === null) return "unknown";
  const text = STATE_TEXTS[state] ?? state;
  // Rounding up would show 100 % for a copy that is not complete.
  return percent === undefined ? text : `${text} (${Math.floor(percent)} %)`;
}

export function currentCopies({ copies }: Pick<ReplicationLine, "copies">): CopyLine[] {
  return copies.filter(({ state }) => state === "current");
}

export function sizeText(bytes: number): string {
  const mib = bytes / 1024 ** 2;
  return mib < 1024 ? `${Math.ceil(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}
