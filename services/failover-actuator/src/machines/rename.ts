import { type Issuer, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import { afterCommand, afterCreation } from "@quorate/core-failover";
import { renameDefinition } from "@quorate/host";
import { isShuttingDown, refuseTaken } from "./cluster-define.ts";
import { settingsOfDefinition } from "./definitions.ts";
import { canMoveVariables } from "./firmware/commands.ts";
import type { KeptRecord } from "./inventory.ts";
import type { VmParts } from "./machine-parts.ts";
import { basisOf, confirmation, recordCommand, replicaIfNeeded, requireRecords } from "./record-command.ts";
import { definitionDigest } from "./record-store.ts";
import { unknownVm } from "./wish.ts";

/** Forgets the old name and defines the new one in a single commit, so that no interruption leaves both or neither. */
export async function renameVm(room: VmParts, asked: { vm: VmId; to: VmId; by?: Issuer | undefined }) {
  const { vm, to, by = null } = asked;
  requireRecords(await room.records.prepare());
  const replica = await replicaIfNeeded(room);
  const isGone = (name: VmId) =>
    (basisOf(room, name, replica).current?.record.wanted ?? "undefined") === "undefined";
  const earlier = basisOf(room, to, replica).desired;
  if (earlier?.renamedFrom === vm && isGone(vm) && !isGone(to))
    return { recorded: await confirmation(room, earlier), isRepeated: true };
  const [entry] = await recordCommand(room, "definition", async () => {
    const old = basisOf(room, vm, replica);
    if (old.current === undefined || isGone(vm)) throw unknownVm(vm);
    const { node, record } = old.current;
    refuseRunning(room, old.current);
    const before = await room.definitions.get(record.definition, [node, ...room.otherNodes()]);
    const movesVariables = await canMoveVariables(room.firmware, before.xml);
    const xml = renameDefinition(before.xml, to, { movesVariables });
    const meaning = room.definitions.read(xml, `the definition of ${to}`);
    if ((room.machines.host.vms[to]?.copy ?? null) !== null && isGone(to))
      throw new QuorateError(
        "MACHINE_EXISTS",
        `A VM with the name ${to} runs on this host.`,
        "Choose another name.",
      );
    const replaces = [vm, ...(await refuseTaken(room, meaning, node, replica, vm))];
    const { prio, move, relocateAfterMs } = record;
    const derived = settingsOfDefinition({ digest: definitionDigest(xml), xml, meaning });
    const settings = { vm: to, ...derived, wanted: "stopped" as const, prio, move, relocateAfterMs };
    const { kept, desired } = basisOf(room, to, replica);
    return [
      { desired: afterCreation(kept, desired, { by, settings, node, replaces, renamedFrom: vm }), xml },
      { desired: afterCommand(old.kept, old.desired, { by, settings: { wanted: "undefined" } }), xml: null },
    ];
  });
  return { recorded: await confirmation(room, entry), isRepeated: false };
}

function refuseRunning(room: VmParts, kept: KeptRecord): void {
  const { vm, wanted } = kept.record;
  const name = quotedForShell(vm);
  if (wanted === "running")
    throw new QuorateError("MACHINE_BUSY", `${vm} is not stopped.`, `Stop it first: quorate vm stop ${name}`);
  if (isShuttingDown(room, kept))
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is still shutting down.`,
      `Try again when it has: quorate vm show ${name}`,
    );
  const stray = room.inventory.reports.find(({ copies }) =>
    copies.some((copy) => copy.vm === vm && copy.placement === null),
  );
  if (stray === undefined) return;
  const message = `${vm} runs on node ${stray.node}, where somebody started it without Quorate.`;
  throw new QuorateError("MACHINE_BUSY", message, `Shut it down there first: virsh shutdown ${name}`);
}
