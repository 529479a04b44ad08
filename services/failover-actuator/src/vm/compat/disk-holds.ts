import { type FeatureInUse, quotedForShell } from "@quorate/contracts";
import type { Inventory } from "@quorate/core-vm";

/** An older version would start the VM beside the command that has its disks. */
export function holdsInUse(inventory: Pick<Inventory, "all">): FeatureInUse[] {
  const held = inventory.all().filter(({ record }) => (record.hold ?? record.started?.hold) !== undefined);
  return held.map(({ node, record: { vm, hold } }) => ({
    feature: "disk-holds",
    message: `The disks of ${vm} may be held.`,
    remedy:
      hold === undefined
        ? `Bring node ${node} back, so that it ends the hold.`
        : `Wait for that command, or kill it: quorate vm hold --end ${quotedForShell(vm)}`,
  }));
}
