/** The ends that count as a stop by an operator, under `on_shutdown: stay-off` and `libvirt_tools: follow`. */
import { quotedForShell, rulesOf } from "@quorate/contracts";
import { orderStep } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { hasStep } from "./blocked.ts";
import type { InstanceEnd } from "./operations.ts";
import type { VmFacts } from "./facts.ts";
import type { VmContext } from "./state.ts";

const STOPS: Partial<Record<InstanceEnd, string>> = {
  "shut-down": "was shut down, by its guest or by virsh shutdown, and stays off (on_shutdown)",
  destroyed: "was forced off by a libvirt tool, and stays off",
  saved: "was saved by a libvirt tool, and stays off. Only that tool restores its memory",
  reverted: "was reverted to a snapshot in which it was off, and stays off",
};

function hasRule({ state: { config } }: VmContext, { vm }: VmFacts): boolean {
  const rule = rulesOf(config.rules, vm)?.onShutdown;
  return rule === undefined ? config.followsTools === true : rule === "stay-off";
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

function isStop(context: VmContext, facts: VmFacts, how: InstanceEnd): boolean {
  const { rules, followsTools } = context.state.config;
  const { vm, instance, confirmed, failure } = facts;
  if (!hasRule(context, facts) || instance?.isToRestart === true) return false;
  // Without a lease the VM may run elsewhere by now, and ending this instance is only tidying up.
  const isCurrent = followsTools === true && samePlacement(confirmed, instance?.placement);
  // Quorate itself destroys a VM that has lost its watchdog.
  if (how !== "shut-down") return isCurrent && how in STOPS && failure?.code !== "WATCHDOG_MISSING";
  if (!samePlacement(facts.rebootsInPlace, instance?.placement)) return false;
  return isCurrent || rulesOf(rules, vm)?.onShutdown !== undefined;
}

/** Applies the end like a `vm stop`, unless Quorate may have asked for it, or it may have been a reboot. */
export function staysOff(context: VmContext, facts: VmFacts, how: InstanceEnd): boolean {
  const { orders, leaving } = context.state;
  const { vm, record, instance } = facts;
  if (!isStop(context, facts, how) || record?.wanted !== "running") return false;
  const kind = orders[vm]?.order.kind;
  if (leaving !== null || (kind !== "run" && kind !== "migrate")) return false;
  if (!samePlacement(instance?.placement, record.placement)) return false;
  facts.record = { ...record, wanted: "stopped", revision: record.revision + 1 };
  const action = how === "saved" ? "boot it without that memory" : "start it";
  const message = `${vm} ${STOPS[how]}. To ${action}: quorate vm start ${quotedForShell(vm)}`;
  context.recordReason("VM_STAYS_OFF", message, { vm });
  return true;
}
