import { quotedForShell } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

type Candidate = Pick<VmLine, "vm" | "obstacles" | "replication">;

/** A host reports its disks only as the sentences of these obstacles. */
const LOCAL_DISK = /^disk \S+ .*\bon this host only\b/;
const LAYERED_DISK = /^disk \S+ .*\b(?:is based on an image|is written to a snapshot file)\b/;

/** Returns the command that would give the VM failover, or null if it has no local disk that can be replicated. */
export function replicateCommand({ vm, obstacles, replication }: Candidate): string | null {
  // No disk can be added to a replication.
  if (replication !== undefined) return null;
  const fits =
    obstacles.some((text) => LOCAL_DISK.test(text)) && !obstacles.some((text) => LAYERED_DISK.test(text));
  return fits ? `quorate vm replicate ${quotedForShell(vm)}` : null;
}

export function replicateNotes(candidate: Candidate): string[] {
  const command = replicateCommand(candidate);
  return command === null ? [] : [`to keep a copy of its local disks on a second host: ${command}`];
}
