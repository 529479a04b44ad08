import {
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  refuseInDoubt,
  type VmId,
} from "@quorate/contracts";
import { domainStateOf, afterCommand, afterCreation, lastRunIn, type StoredRecord } from "@quorate/core-vm";
import { renameDefinition } from "@quorate/host";
import { definitionDigest } from "@quorate/host/resources";
import { type DecideDeps, isShuttingDown, refuseTaken } from "./cluster-define.ts";
import { type Definitions, settingsOfDefinition } from "../inventory/definitions.ts";
import { canMoveVariables } from "../firmware/commands.ts";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { type OtherVmsDeps, readOtherVms } from "./other-vms.ts";
import {
  basisOf,
  type CommitDeps,
  confirmation,
  recordCommand,
  type ReplicaDeps,
  replicaIfNeeded,
} from "./record-command.ts";
import { unknownVm } from "./desired-state.ts";

export type RenameDeps = DecideDeps &
  OtherVmsDeps &
  CommitDeps &
  ReplicaDeps & {
    readonly records: Pick<ClusterRecords, "prepare">;
    readonly definitions: Pick<Definitions, "read">;
    readonly firmware: FirmwareSync;
    readonly otherNodes: () => NodeId[];
  };

/** Forgets the old name and defines the new one in a single commit, so that no interruption leaves both or neither. */
export async function renameVm(deps: RenameDeps, request: { vm: VmId; to: VmId; by?: Issuer | undefined }) {
  const { vm, to, by = null } = request;
  await deps.records.prepare();
  const replica = await replicaIfNeeded(deps);
  const isGone = (name: VmId) =>
    (basisOf(deps, name, replica).current?.record.wanted ?? "undefined") === "undefined";
  const earlier = basisOf(deps, to, replica).desired;
  if (earlier?.renamedFrom === vm && isGone(vm) && !isGone(to))
    return { recorded: await confirmation(deps, earlier), isRepeated: true };
  const [entry] = await recordCommand(deps, "definition", async () => {
    const others = await readOtherVms(deps, replica);
    const old = basisOf(deps, vm, replica);
    if (old.current === undefined || isGone(vm)) throw unknownVm(vm);
    const { node, record } = old.current;
    refuseRunning(deps, old.current);
    refuseInDoubt(record);
    const before = await deps.definitions.get(record.definition, [node, ...deps.otherNodes()]);
    const movesVariables = await canMoveVariables(deps.firmware, before.xml);
    const xml = renameDefinition(before.xml, to, { movesVariables });
    const parsed = deps.definitions.read(xml, `the definition of ${to}`);
    if (domainStateOf(deps.vmLoop.host, to) !== null && isGone(to))
      throw new QuorateError(
        "MACHINE_EXISTS",
        `A VM with the name ${to} runs on this host.`,
        "Choose another name.",
      );
    const replaces = [vm, ...refuseTaken(deps, parsed, node, others, vm)];
    const { prio, move, relocateAfterMs, mayBeStale, chosenImages, overlayDirectories } = record;
    const derived = settingsOfDefinition({ digest: definitionDigest(xml), xml, parsed });
    const kept = { prio, move, relocateAfterMs, lastRun: lastRunIn(old.current) };
    const images = { mayBeStale, chosenImages, overlayDirectories };
    const settings = { vm: to, ...derived, wanted: "stopped" as const, ...kept, ...images };
    const { stored, desired } = basisOf(deps, to, replica);
    return [
      { desired: afterCreation(stored, desired, { by, settings, node, replaces, renamedFrom: vm }), xml },
      {
        desired: afterCommand(old.stored, old.desired, { by, settings: { wanted: "undefined" } }),
        xml: null,
      },
    ];
  });
  return { recorded: await confirmation(deps, entry), isRepeated: false };
}

function refuseRunning(deps: DecideDeps, stored: StoredRecord): void {
  const { vm, wanted } = stored.record;
  const name = quotedForShell(vm);
  if (wanted === "running")
    throw new QuorateError("MACHINE_BUSY", `${vm} is not stopped.`, `Stop it first: quorate vm stop ${name}`);
  if (isShuttingDown(deps, stored))
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is still shutting down.`,
      `Try again when it has: quorate vm show ${name}`,
    );
  const stray = deps.inventory.reports.find(({ copies }) =>
    copies.some((instance) => instance.vm === vm && instance.placement === null),
  );
  if (stray === undefined) return;
  const message = `${vm} runs on node ${stray.node}, where somebody started it without Quorate.`;
  throw new QuorateError("MACHINE_BUSY", message, `Shut it down there first: virsh shutdown ${name}`);
}
