import { type Issuer, QuorateError, quotedForShell, type VmId, type VmRecord } from "@quorate/contracts";
import { afterCommand } from "@quorate/core-vm";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import type { VmComponents } from "../components.ts";
import { basisOf, confirmation, recordCommand, replicaIfNeeded } from "./record-command.ts";

interface VmChanges {
  readonly wanted: VmRecord["wanted"] | null;
  readonly prio: number | null;
  readonly move: VmRecord["move"] | null;
  readonly relocateAfterMs?: VmRecord["relocateAfterMs"];
  readonly by?: Issuer | undefined;
}

/**
 * Starts, stops or forgets a VM, or sets its policies. Without the cluster's records, this works only on the VM's own
 * host.
 */
export async function changeDesiredState(components: VmComponents, vm: VmId, changes: VmChanges) {
  const { wanted, prio, move, relocateAfterMs, by = null } = changes;
  const settings = {
    ...(wanted === null ? {} : { wanted }),
    ...(prio === null ? {} : { prio }),
    ...(move === null ? {} : { move }),
    ...(relocateAfterMs === undefined ? {} : { relocateAfterMs }),
  };
  if (!(await components.records.prepare())) {
    const {
      placement: _placement,
      revision: _revision,
      released: _released,
      ...stored
    } = ownRecord(components, vm);
    refuseSecondInstance(components, stored, wanted);
    components.vmLoop.toHost({ kind: "define", record: { ...stored, ...settings }, by });
    return {};
  }
  const replica = await replicaIfNeeded(components);
  const [entry] = await recordCommand(components, "command", async () => {
    const { stored, desired: before, current } = basisOf(components, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    refuseSecondInstance(components, current.record, wanted);
    const desired = afterCommand(stored, before, { by, settings });
    return [{ desired, xml: (await missingText(components, desired)) ?? null }] as const;
  });
  return { recorded: await confirmation(components, entry) };
}

export function unknownVm(vm: VmId): QuorateError {
  return new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
}

function ownRecord({ inventory, vmLoop: { host } }: VmComponents, vm: VmId): VmRecord {
  const found = inventory.find(vm);
  const record = host.vms[vm]?.record ?? null;
  if (found === undefined || found.record.wanted === "undefined") throw unknownVm(vm);
  if (record !== null && found.node === host.config.node) return record;
  const message = `${vm} belongs to node ${found.node}, not to this one.`;
  throw new QuorateError("MACHINE_UNKNOWN", message, "See: quorate vm list");
}

function refuseSecondInstance(
  components: VmComponents,
  record: Pick<VmRecord, "vm" | "wanted">,
  wanted: VmChanges["wanted"],
): void {
  const { vm } = record;
  const past = components.inventory.reports.find(({ copies }) =>
    copies.some((instance) => instance.vm === vm && instance.placement === null),
  );
  if (past === undefined || wanted !== "running" || record.wanted !== "stopped") return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs on node ${past.node}, but was not started by Quorate, which therefore cannot cut it off.`,
    `Shut it down there (virsh shutdown ${quotedForShell(vm)}), then start it: quorate vm start ${quotedForShell(vm)}`,
  );
}
