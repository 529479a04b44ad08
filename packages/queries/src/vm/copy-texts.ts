/** The words for the copies of replicated disks. The console's page bundles this file, so it imports only types. */
import type { CopyState, ReceivedReason } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

export type ReplicationLine = NonNullable<VmLine["replication"]>;
export type CopyLine = ReplicationLine["copies"][number];
type CopyProgress = Pick<CopyLine, "state" | "percent" | "remainingMs">;

const STATE_TEXTS: Readonly<Record<string, string | undefined>> = {
  "awaiting-restart": "not in use yet",
  switching: "waiting for the running VM to be switched to it",
  preparing: "being set up",
  current: "current",
  resyncing: "resyncing",
  incomplete: "incomplete",
  outdated: "out of date",
  unverified: "not known to be current",
  failed: "failed",
  lost: "lost",
} satisfies Record<CopyState, string>;

/** A state of a later version is shown as it is reported. */
export function copyStateText({ state, percent, remainingMs }: CopyProgress): string {
  if (state === null) return "unknown";
  const text = STATE_TEXTS[state] ?? state;
  // Rounding up would show 100 % for a copy that is not complete.
  return percent === undefined ? text : `${text} (${Math.floor(percent)} %${timeLeftText(remainingMs)})`;
}

/** Follows a percentage. It is no more precise than the estimate. */
export function timeLeftText(remainingMs: number | undefined): string {
  if (remainingMs === undefined) return "";
  const [seconds, minutes] = [Math.ceil(remainingMs / 1000), Math.round(remainingMs / 60_000)];
  if (seconds < 90) return `, about ${seconds} s left`;
  return `, about ${minutes < 60 ? "" : `${Math.floor(minutes / 60)} h `}${minutes % 60} min left`;
}

export function currentCopies({ copies }: Pick<ReplicationLine, "copies">): CopyLine[] {
  return copies.filter(({ state }) => state === "current");
}

export function sizeText(bytes: number): string {
  const mib = bytes / 1024 ** 2;
  return mib < 1024 ? `${Math.ceil(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}

/** Returns words that follow "the copy". */
export function copyPredicate(copy: CopyProgress): string {
  return copy.state === "failed" ? "has failed" : `is ${copyStateText(copy)}`;
}

/** Says where the data of a replicated VM stays when it is forgotten. */
export function keptCopiesNotes({ replication, node, keeper }: VmLine): string[] {
  if (replication === undefined) return [];
  const complete = replication.copies.filter(
    ({ state }) => state === "current" || state === "awaiting-restart" || state === "switching",
  );
  const kept = complete.find((copy) => copy.node === (node ?? keeper)) ?? complete[0];
  const where = (copy: CopyLine) => `on node ${copy.node} (${copy.paths.join(", ")})`;
  if (kept === undefined)
    return [
      "Replication ends, and no copy is known to be current.",
      ...replication.copies.map((copy) => `The copy ${where(copy)} ${copyPredicate(copy)}.`),
    ];
  return [
    `Replication ends. The current copy is ${where(kept)}.`,
    ...replication.copies.flatMap((copy) =>
      copy === kept
        ? []
        : `The copy ${where(copy)} ${copyPredicate(copy)}. It is not deleted, and is no longer kept up to date.`,
    ),
  ];
}

/** Follows "replication", for a running VM that could not be switched to its replicated disks. */
export const BEGINS_LATER =
  "begins with a brief pause once that obstacle has gone, or at the VM's next start";

/** Leaves out the VMs of which the list of problems says the same in more detail. */
export function notListedAsDegraded<Entry extends { vm: string; lacksCopy?: true | undefined }>(
  notRelocatable: readonly Entry[],
  degraded: readonly ReceivedReason[],
): Entry[] {
  const listed = new Set(degraded.map(({ code, facts }) => code === "replication_degraded" && facts?.["vm"]));
  return notRelocatable.filter(({ vm, lacksCopy }) => lacksCopy !== true || !listed.has(vm));
}
