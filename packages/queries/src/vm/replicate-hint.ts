import { quotedForShell } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

type Candidate = Pick<VmLine, "vm" | "obstacles" | "replicable" | "replication">;

/** A host of 1.1.0 reports its disks only as obstacles, in these words. */
function isReplicableByText(obstacles: readonly string[]): boolean {
  const local = /^disk \S+ .*\bon this host only\b/;
  const layered = /^disk \S+ .*\b(?:is based on an image|is written to a snapshot file)\b/;
  return obstacles.some((text) => local.test(text)) && !obstacles.some((text) => layered.test(text));
}

/** Returns the command that would give the VM failover, or null if it has no local disk that can be replicated. */
export function replicateCommand({ vm, obstacles, replicable, replication }: Candidate): string | null {
  // No disk can be added to a replication.
  if (replication !== undefined) return null;
  const fits = replicable ?? isReplicableByText(obstacles);
  return fits ? `quorate vm replicate ${quotedForShell(vm)}` : null;
}

export function replicateNotes(candidate: Candidate): string[] {
  const command = replicateCommand(candidate);
  return command === null ? [] : [`to keep a copy of its local disks on a second host: ${command}`];
}
