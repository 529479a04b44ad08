import { type Issuer, type PlacementName, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import type { MasterReader, VmsLoop } from "@quorate/core-vm";
import { masterTerm } from "./confirm-off.ts";

interface RestartDeps {
  readonly vmLoop: Pick<VmsLoop, "toMaster"> & {
    readonly master: Pick<MasterReader, "term" | "stateOf" | "whyNotRestarted">;
  };
}

/** Answers `machine-restart-instance`. Throws QuorateError. */
export function restartInstance(
  deps: RestartDeps,
  { vm, placement, by }: { vm: VmId; placement: PlacementName; by?: Issuer | undefined },
) {
  masterTerm(deps);
  const { master } = deps.vmLoop;
  const state = master.stateOf(vm);
  if (state?.name === "restarting") return {};
  const why = master.whyNotRestarted(vm, placement);
  if (why !== null || state?.name !== "placed")
    throw new QuorateError(
      "UNSAFE",
      `${vm} is not restarted: ${why}.`,
      `See: quorate vm show ${quotedForShell(vm)}`,
    );
  deps.vmLoop.toMaster({ kind: "move", vm, to: state.owner, isRestart: true, placement, by });
  return {};
}
