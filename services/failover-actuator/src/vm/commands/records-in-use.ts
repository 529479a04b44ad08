import type { FeatureInUse } from "@quorate/contracts";
import { type ClusterReader, type Inventory, withDesired } from "@quorate/core-vm";

/**
 * Lists what prevents a downgrade. An earlier version reads only the hosts' own records, so it would lose the commands
 * that they lack. A command that is applied but unconfirmed would be applied again after the next upgrade, and
 * overwrite later changes.
 */
export function recordsInUse(
  { nodes, desired: records }: Pick<ClusterReader, "nodes" | "desired">,
  inventory: Pick<Inventory, "ofHosts">,
): FeatureInUse[] {
  const all = inventory.ofHosts("saved");
  const open = Object.entries(records?.vms ?? {}).flatMap(([vm, desired]) => {
    const stored = all.get(vm);
    // A host that was removed never confirms anything, and an earlier version does not start the VMs that it alone can run.
    const isWaiting = !desired.isConfirmed && nodes.includes(withDesired(stored, desired).node);
    return isWaiting ? [vm] : [];
  });
  if (open.length === 0) return [];
  const names =
    open.length > 5 ? `${open.slice(0, 5).join(", ")} and ${open.length - 5} more` : open.join(", ");
  const message = `Commands for ${names} are recorded, but not yet confirmed, and an earlier version would lose or repeat them.`;
  return [{ feature: "cluster-records", message, remedy: "Bring all hosts back. See: quorate vm list" }];
}
