import { type Issuer, QuorateError, quotedForShell, type VmId, type VmRecord } from "@quorate/contracts";
import { afterCommand, type Inventory, type VmsLoop } from "@quorate/core-vm";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  confirmation,
  recordCommand,
  type ReplicaDeps,
  replicaIfNeeded,
} from "./record-command.ts";

type CommandDeps = BasisDeps &
  ReplicaDeps &
  CommitDeps & {
    readonly vmLoop: Pick<VmsLoop, "host">;
    readonly inventory: Pick<Inventory, "reports">;
    readonly records: Pick<ClusterRecords, "prepare" | "hasDefinition">;
    readonly definitions: Pick<Definitions, "text">;
  };

/** The body of the request `machine-wish`. Null leaves a field as it is. */
interface Command {
  readonly wanted: VmRecord["wanted"] | null;
  readonly prio: number | null;
  readonly move: VmRecord["move"] | null;
  readonly relocateAfterMs?: VmRecord["relocateAfterMs"];
  readonly firstNode?: VmRecord["firstNode"];
  /** Missing unless the start is a libvirt tool's. */
  readonly onlyByTool?: boolean;
  readonly by?: Issuer | undefined;
}

/** Stores a command that starts, stops or forgets a VM, or sets its policies. */
export async function acceptCommand(deps: CommandDeps, vm: VmId, command: Command) {
  const { wanted, prio, move, relocateAfterMs, firstNode, by = null } = command;
  const mayBoot = wanted === "running" && command.onlyByTool === undefined;
  const settings = {
    ...(wanted === null ? {} : { wanted }),
    ...(prio === null ? {} : { prio }),
    ...(move === null ? {} : { move }),
    ...(relocateAfterMs === undefined ? {} : { relocateAfterMs }),
    ...(firstNode === undefined ? {} : { firstNode }),
    ...(command.onlyByTool === true && { onlyByTool: command.onlyByTool }),
    ...(mayBoot && deps.vmLoop.host.config.followsTools === true && { mayHaveBooted: true as const }),
  };
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  const [entry] = await recordCommand(deps, "command", async () => {
    const { stored, desired: before, current } = basisOf(deps, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    refuseSecondInstance(deps, current.record, wanted);
    const desired = afterCommand(stored, before, { by, settings });
    return [{ desired, xml: (await missingText(deps, desired)) ?? null }] as const;
  });
  return { recorded: await confirmation(deps, entry) };
}

export function unknownVm(vm: VmId): QuorateError {
  return new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
}

function refuseSecondInstance(
  deps: CommandDeps,
  record: Pick<VmRecord, "vm" | "wanted">,
  wanted: Command["wanted"],
): void {
  const { vm } = record;
  const past = deps.inventory.reports.find(({ copies }) =>
    copies.some((instance) => instance.vm === vm && instance.placement === null),
  );
  if (past === undefined || wanted !== "running" || record.wanted !== "stopped") return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs on node ${past.node}, but was not started by Quorate, which therefore cannot cut it off.`,
    `Shut it down there (virsh shutdown ${quotedForShell(vm)}), then start it: quorate vm start ${quotedForShell(vm)}`,
  );
}
