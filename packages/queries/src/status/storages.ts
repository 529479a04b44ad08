import type { KnownVms } from "../vm/lines.ts";
import type { LostStorage } from "./schema.ts";

/** Returns the unreachable storages, sorted by name. Nodes that have sent no report are not considered. */
export function lostStorages({ reports }: Pick<KnownVms, "reports">): LostStorage[] {
  const names = [...new Set(reports.flatMap(({ storageGone }) => storageGone))].sort();
  return names.map((storage) => {
    const without = reports.filter(({ storageGone }) => storageGone.includes(storage));
    const machines = without.flatMap(({ records }) =>
      records.flatMap(({ vm, wanted, storages }) =>
        wanted === "running" && storages.includes(storage) ? [vm] : [],
      ),
    );
    return {
      storage,
      nodes: without.map(({ node }) => node),
      everywhere: without.length === reports.length,
      machines: [...new Set(machines)].sort(),
    };
  });
}

export function lostStorageText({ storage, nodes, everywhere, machines }: LostStorage): string {
  const needed = machines.length === 0 ? "" : ` Needed there by ${machines.join(", ")}.`;
  if (everywhere && nodes.length > 1) {
    const blame = "the fault is in the storage, not in the hosts, and running VMs are left alone.";
    return `Storage ${storage} answers none of the nodes ${nodes.join(", ")}: ${blame}${needed}`;
  }
  const which = `node${nodes.length === 1 ? "" : "s"} ${nodes.join(", ")}`;
  return `Storage ${storage} does not answer ${which}: no VM that needs it is started there.${needed}`;
}
