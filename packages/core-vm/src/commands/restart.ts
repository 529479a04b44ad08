/** `vm restart`. The master carries it out and the wanted state stays, so no interruption leaves the VM off. */
import {
  type PlacementName,
  type PlanSentences,
  QuorateError,
  quotedForShell,
  type VmCommandOf,
  type VmId,
} from "@quorate/contracts";
import type { RelocatorInput } from "../master/inputs.ts";
import type { MasterReader } from "../readers/master-reader.ts";
import {
  type ClusterStatus,
  FORCED_OFF,
  refuseForceOnOlderHosts,
  statusesOf,
  type VmStatus,
} from "./status.ts";
import { unknownVm } from "./view.ts";

type Master = Pick<MasterReader, "stateOf" | "whyNotRestarted">;

/** It names the instance, so that a repeated order restarts nothing twice. */
export interface RestartOrder {
  readonly vm: VmId;
  readonly placement: PlacementName;
}

export interface RestartPlan extends PlanSentences {
  readonly order: RestartOrder;
  /** The guest is being shut down already, and is only to be forced off. The master would refuse the order for now. */
  readonly isUnderWay: boolean;
}

/** `master` is null on any other host. The master then makes its own checks when it gets the order. */
export function planRestart(
  status: ClusterStatus,
  master: Master | null,
  { vm, later = [], force = false, placement }: Omit<VmCommandOf<"restart">, "kind">,
): RestartPlan {
  const own = status.vms.get(vm);
  if (own === undefined) throw unknownVm(vm);
  const running = requireRunning(own);
  const order = { vm, placement: placement ?? running };
  const others = statusesOf(status, later);
  for (const other of others) requireRunning(other);
  if (force) refuseForceOnOlderHosts([own, ...others]);
  const isUnderWay = force && own.isStopping;
  if (master !== null && !isUnderWay) restartInput(master, order);
  return {
    effects: [
      `${vm} is shut down, and starts again with its current definition.`,
      ...(force ? [FORCED_OFF] : []),
    ],
    obstacles: [],
    outcome: [`Restarting ${vm}.`],
    notes: force ? [] : [...own.shutdownLimitNotes],
    order,
    isUnderWay,
  };
}

function requireRunning({ vm, state, stateText, wanted, isStopping, placement }: VmStatus): PlacementName {
  if (wanted === "running" && (state === "running" || isStopping) && placement !== null) return placement;
  const [why, hint] =
    wanted === "running"
      ? [`its state is ${stateText}`, "See: quorate vm show"]
      : ["its wanted state is stopped", "To start it: quorate vm start"];
  throw new QuorateError(
    "MACHINE_NOT_RUNNING",
    `${vm} is not restarted: ${why}.`,
    `${hint} ${quotedForShell(vm)}`,
  );
}

/** The master's part. Returns the input that begins the restart, or null if that has begun. Throws QuorateError. */
export function restartInput(master: Master, order: RestartOrder): RelocatorInput | null {
  const { vm, placement } = order;
  const state = master.stateOf(vm);
  if (state?.name === "restarting") return null;
  const why = master.whyNotRestarted(vm, placement);
  if (why === null && state?.name === "placed")
    return { kind: "move", ...order, to: state.owner, isRestart: true };
  throw new QuorateError(
    "UNSAFE",
    `${vm} is not restarted: ${why}.`,
    `See: quorate vm show ${quotedForShell(vm)}`,
  );
}
