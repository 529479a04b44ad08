/** The corrections that a host makes to its own records, because what a definition allows depends on the configuration. */
import { isSameJson, type VmRecord } from "@quorate/contracts";
import type { VmHostInput } from "../agent/step.ts";

type Relocatability = Pick<VmRecord, "storage" | "gated" | "fencedByStorage" | "snapshot" | "hostNetworks">;

/** Whether this host may write the record: the VM was neither forgotten nor handed over to another host. */
export function isCorrectable({ wanted, released }: VmRecord): boolean {
  return wanted !== "undefined" && (released?.to ?? null) === null;
}

/** Returns the change that makes the record agree with what its definition allows now, or null if it does. */
export function correctionOf(record: VmRecord, relocatability: Relocatability): Partial<VmRecord> | null {
  const agrees =
    relocatability.storage === record.storage &&
    relocatability.gated === record.gated &&
    isSameJson(relocatability.hostNetworks ?? [], record.hostNetworks ?? []) &&
    (relocatability.fencedByStorage !== true || record.fencedByStorage === true);
  return agrees ? null : relocatability;
}

/** Returns the input that makes the change to this host's record. */
export function correcting(record: VmRecord, change: Partial<VmRecord>): VmHostInput {
  const { placement: _placement, revision: _revision, released: _released, ...settings } = record;
  return { kind: "define", record: { ...settings, ...change } };
}
