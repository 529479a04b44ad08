import { type Issuer, type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import type { Inventory, VmsLoop } from "@quorate/core-vm";
import { masterTerm } from "./confirm-off.ts";
import { unknownVm } from "./desired-state.ts";

interface MoveDeps {
  readonly vmLoop: Pick<VmsLoop, "master" | "toMaster">;
  readonly inventory: Pick<Inventory, "reports">;
}

/** Answers the request `machine-move`, on the master. Throws QuorateError. */
export function move(
  deps: MoveDeps,
  request: { vm: string; to: NodeId; bandwidthMibPerS?: number | undefined; by?: Issuer | undefined },
) {
  const { vm, to } = request;
  const term = masterTerm(deps);
  const state = deps.vmLoop.master.stateOf(vm);
  if (state === undefined) throw unknownVm(vm);
  if (state.name !== "migrating" && state.owner === to) {
    throw new QuorateError("MACHINE_BUSY", `${vm} is on node ${to} already.`, "There is nothing to do.");
  }
  if (state.name === "migrating") {
    const message = `${vm} is being moved to node ${state.migration.to}.`;
    throw new QuorateError(
      "MACHINE_BUSY",
      message,
      `Wait until that is finished, or cancel it: quorate vm cancel ${quotedForShell(vm)}`,
    );
  }
  if (!deps.inventory.reports.some(({ node }) => node === to)) {
    throw new QuorateError("NODE_UNKNOWN", `Node ${to} has not reported its VMs yet.`, "See: quorate nodes");
  }
  deps.vmLoop.toMaster({ kind: "move", ...request });
  return { term };
}
