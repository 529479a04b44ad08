import type { VmRecord } from "@quorate/contracts";
import type { VmHostState } from "../agent/state.ts";
import { samePlacement } from "../placement.ts";

/** The records of the VMs that run on this host under the placement that their record names. */
export function runningRecords({ vms }: Pick<VmHostState, "vms">): Map<string, VmRecord> {
  const found = new Map<string, VmRecord>();
  for (const { vm, record, instance } of Object.values(vms)) {
    if (record === null || record.released !== null || record.started?.hold !== undefined) continue;
    if (instance?.state !== "running" && instance?.state !== "paused") continue;
    if (samePlacement(instance.placement, record.placement)) found.set(vm, record);
  }
  return found;
}

/** Selects from the names of the running domains those that Quorate has not started. */
export function unmanagedNames({ vms }: Pick<VmHostState, "vms">, names: readonly string[]): string[] {
  const isOurs = (name: string) => {
    const facts = Object.hasOwn(vms, name) ? vms[name] : undefined;
    return facts?.instance == null ? facts?.record?.released === null : facts.instance.placement !== null;
  };
  return names.filter((name) => !isOurs(name)).sort();
}
