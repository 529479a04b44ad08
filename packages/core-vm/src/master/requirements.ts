import type { VmId } from "@quorate/contracts";
import type { Plan, PlanVm } from "../planner/planner.ts";
import type { RelocatorContext, VmLack } from "./state.ts";

/** Returns what hosts lack for a start of this VM, or for a live migration of its running instance. */
export function lacksOf({ state }: RelocatorContext, vm: VmId, isLive: boolean): VmLack[] {
  const all = state.lacks?.[vm];
  // A VM may be called `constructor`.
  return Array.isArray(all) ? all.filter(({ only }) => only !== (isLive ? "start" : "live")) : [];
}

/** The field `hugepages` of this VM for the planner, if it needs any. */
export function hugepagesOf({ state }: RelocatorContext, vm: VmId): Pick<PlanVm, "hugepages"> {
  const need = state.hugepages?.needs[vm];
  // A VM may be called `constructor`.
  return typeof need === "object" ? { hugepages: need } : {};
}

/**
 * Places VMs that are down, on hosts that lack nothing where possible, and otherwise on the others too. A host's offer
 * may be wrong or outdated, and a failed start costs less than a VM that stays down for that reason.
 */
export function planWithFallback(
  { masterState }: RelocatorContext,
  vms: readonly PlanVm[],
  planFor: (vms: readonly PlanVm[]) => Plan,
): Plan {
  const first = planFor(vms);
  const needsFallback = ({ vm, lacks = [], hugepages }: PlanVm) => {
    const node = first.placed.get(vm);
    const isLimited = lacks.length > 0 || hugepages !== undefined;
    return isLimited && (node === undefined || masterState.table[vm]?.tries.includes(node) === true);
  };
  const again = new Set(vms.filter(needsFallback));
  if (again.size === 0) return first;
  const second = planFor(
    vms.flatMap((vm): PlanVm[] => {
      if (again.has(vm)) return [withoutLacks(vm)];
      const at = first.placed.get(vm.vm);
      return at === undefined ? [] : [{ ...vm, at }];
    }),
  );
  for (const { vm } of again) for (const each of [first.placed, first.left]) each.delete(vm);
  return {
    placed: new Map([...first.placed, ...second.placed]),
    left: new Map([...first.left, ...second.left]),
  };
}

/**
 * Turns lacks into a preference: such hosts rank after the healthy ones, and before those where the VM has just failed.
 */
export function withoutLacks({ lacks = [], ...vm }: PlanVm): PlanVm {
  delete vm.hugepages;
  return { ...vm, unwell: [...(vm.unwell ?? []), ...lacks.flatMap(({ nodes }) => nodes)] };
}
