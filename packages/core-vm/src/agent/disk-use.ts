import type { DiskUse } from "../replication/state.ts";
import { samePlacement } from "../placement.ts";
import type { VmFacts } from "./facts.ts";
import { leaseVerdict, type VmHostState } from "./state.ts";

/** What a VM's instance on this host does with its replicated disks, provided that it was started with them. */
export function diskUseOf(
  state: VmHostState,
  facts: VmFacts,
  nowUs: number,
): Exclude<DiskUse, "direct" | "switching"> {
  const { vm, instance, confirmed } = facts;
  if (instance === null || instance.state === "ended" || instance.state === "moved-out") return "none";
  if (instance.state === "incoming") return "incoming";
  // The lease is checked here too, because the VM core may not have run since this process was last frozen.
  const isConfirmed = samePlacement(confirmed, instance.placement) && leaseVerdict(state, nowUs) === "yes";
  if (!isConfirmed || state.orders[vm]?.order.kind === "incoming") return "unconfirmed";
  return instance.state === "migrating" ? "outgoing" : "owner";
}
