import { doubtsRemedy, type FeatureInUse } from "@quorate/contracts";
import type { Inventory } from "@quorate/core-vm";

/** An older version drops the doubts, and would start the VM from the stored image (ADR 109). */
export function doubtsInUse(inventory: Pick<Inventory, "all">): FeatureInUse[] {
  return inventory
    .all()
    .filter(({ record }) => record.diskDoubts !== undefined && record.wanted !== "undefined")
    .map(({ record }) => ({
      feature: "safe-defaults",
      message: `It is in doubt which image has the newest data of ${record.vm}.`,
      remedy: `${record.released === null ? "If it runs, let its block job end. Otherwise choose. " : ""}${doubtsRemedy(record)}`,
    }));
}
