/** `on_shutdown: stay-off`: a guest that switches itself off counts as stopped by an operator. */
import { quotedForShell, rulesOf } from "@quorate/contracts";
import { orderStep } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { hasStep } from "./blocked.ts";
import type { VmContext, VmFacts } from "./state.ts";

function hasRule({ state }: VmContext, { vm }: VmFacts): boolean {
  return rulesOf(state.config.rules, vm)?.onShutdown === "stay-off";
}

/**
 * With `<on_reboot>destroy</on_reboot>`, libvirt reports a reboot, and so a panic that ends in one, as a power-off. Such an
 * instance is therefore made to reboot in its process.
 */
export function planRebootAction(context: VmContext, facts: VmFacts): void {
  const { vm, instance } = facts;
  if (instance?.state !== "running" || instance.placement === null || instance.condition !== undefined)
    return;
  if (samePlacement(facts.rebootsInPlace, instance.placement) || !hasRule(context, facts)) return;
  if (!hasStep(context.state, facts))
    orderStep(context, `reboot:${vm}`, { kind: "reboot-in-place", vm, placement: instance.placement });
}

/** Applies the rule like a `vm stop`, unless Quorate may have asked for the shutdown, or it may have been a reboot. */
export function staysOff(context: VmContext, facts: VmFacts): boolean {
  const { orders, leaving } = context.state;
  const { vm, record, instance } = facts;
  if (!hasRule(context, facts) || record?.wanted !== "running") return false;
  const kind = orders[vm]?.order.kind;
  if (leaving !== null || (kind !== "run" && kind !== "migrate")) return false;
  if (!samePlacement(instance?.placement, record.placement)) return false;
  if (!samePlacement(facts.rebootsInPlace, record.placement)) return false;
  facts.record = { ...record, wanted: "stopped", revision: record.revision + 1 };
  const message = `${vm} was shut down, by its guest or by virsh shutdown, and stays off (on_shutdown). To start it: quorate vm start ${quotedForShell(vm)}`;
  context.recordReason("VM_STAYS_OFF", message, { vm });
  return true;
}
