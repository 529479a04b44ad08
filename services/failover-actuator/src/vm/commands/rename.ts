import { type Issuer, QuorateError, quotedForShell, type VmId } from "@quorate/contracts";
import { afterCommand, afterCreation, type StoredRecord } from "@quorate/core-vm";
import { renameDefinition } from "@quorate/host";
import { isShuttingDown, refuseTaken } from "./cluster-define.ts";
import { settingsOfDefinition } from "../inventory/definitions.ts";
import { canMoveVariables } from "../firmware/commands.ts";
import type { VmComponents } from "../components.ts";
import { basisOf, confirmation, recordCommand, replicaIfNeeded, requireRecords } from "./record-command.ts";
import { definitionDigest } from "../inventory/record-store.ts";
import { unknownVm } from "./desired-state.ts";

/** Forgets the old name and defines the new one in a single commit, so that no interruption leaves both or neither. */
export async function renameVm(
  components: VmComponents,
  request: { vm: VmId; to: VmId; by?: Issuer | undefined },
) {
  const { vm, to, by = null } = request;
  requireRecords(await components.records.prepare());
  const replica = await replicaIfNeeded(components);
  const isGone = (name: VmId) =>
    (basisOf(components, name, replica).current?.record.wanted ?? "undefined") === "undefined";
  const earlier = basisOf(components, to, replica).desired;
  if (earlier?.renamedFrom === vm && isGone(vm) && !isGone(to))
    return { recorded: await confirmation(components, earlier), isRepeated: true };
  const [entry] = await recordCommand(components, "definition", async () => {
    const old = basisOf(components, vm, replica);
    if (old.current === undefined || isGone(vm)) throw unknownVm(vm);
    const { node, record } = old.current;
    refuseRunning(components, old.current);
    const before = await components.definitions.get(record.definition, [node, ...components.otherNodes()]);
    const movesVariables = await canMoveVariables(components.firmware, before.xml);
    const xml = renameDefinition(before.xml, to, { movesVariables });
    const parsed = components.definitions.read(xml, `the definition of ${to}`);
    if ((components.vmLoop.host.vms[to]?.instance ?? null) !== null && isGone(to))
      throw new QuorateError(
        "MACHINE_EXISTS",
        `A VM with the name ${to} runs on this host.`,
        "Choose another name.",
      );
    const replaces = [vm, ...(await refuseTaken(components, parsed, node, replica, vm))];
    const { prio, move, relocateAfterMs } = record;
    const derived = settingsOfDefinition({ digest: definitionDigest(xml), xml, parsed });
    const settings = { vm: to, ...derived, wanted: "stopped" as const, prio, move, relocateAfterMs };
    const { stored, desired } = basisOf(components, to, replica);
    return [
      { desired: afterCreation(stored, desired, { by, settings, node, replaces, renamedFrom: vm }), xml },
      {
        desired: afterCommand(old.stored, old.desired, { by, settings: { wanted: "undefined" } }),
        xml: null,
      },
    ];
  });
  return { recorded: await confirmation(components, entry), isRepeated: false };
}

function refuseRunning(components: VmComponents, stored: StoredRecord): void {
  const { vm, wanted } = stored.record;
  const name = quotedForShell(vm);
  if (wanted === "running")
    throw new QuorateError("MACHINE_BUSY", `${vm} is not stopped.`, `Stop it first: quorate vm stop ${name}`);
  if (isShuttingDown(components, stored))
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is still shutting down.`,
      `Try again when it has: quorate vm show ${name}`,
    );
  const stray = components.inventory.reports.find(({ copies }) =>
    copies.some((instance) => instance.vm === vm && instance.placement === null),
  );
  if (stray === undefined) return;
  const message = `${vm} runs on node ${stray.node}, where somebody started it without Quorate.`;
  throw new QuorateError("MACHINE_BUSY", message, `Shut it down there first: virsh shutdown ${name}`);
}
