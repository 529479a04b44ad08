import { type Issuer, QuorateError, quotedForShell, type VmId, type VmRecord } from "@quorate/contracts";
import { afterCommand } from "@quorate/core-failover";
import { missingText } from "./desired-upkeep.ts";
import type { VmParts } from "./machine-parts.ts";
import { basisOf, confirmation, recordCommand, replicaIfNeeded } from "./record-command.ts";

interface Wishes {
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
export async function wish(room: VmParts, vm: VmId, wishes: Wishes) {
  const { wanted, prio, move, relocateAfterMs, by = null } = wishes;
  const settings = {
    ...(wanted === null ? {} : { wanted }),
    ...(prio === null ? {} : { prio }),
    ...(move === null ? {} : { move }),
    ...(relocateAfterMs === undefined ? {} : { relocateAfterMs }),
  };
  if (!(await room.records.prepare())) {
    const { placement: _placement, revision: _revision, released: _released, ...kept } = ownRecord(room, vm);
    refuseSecondInstance(room, kept, wanted);
    room.machines.toHost({ kind: "define", record: { ...kept, ...settings }, by });
    return {};
  }
  const replica = await replicaIfNeeded(room);
  const [entry] = await recordCommand(room, "command", async () => {
    const { kept, desired: before, current } = basisOf(room, vm, replica);
    if (current === undefined || current.record.wanted === "undefined") throw unknownVm(vm);
    refuseSecondInstance(room, current.record, wanted);
    const desired = afterCommand(kept, before, { by, settings });
    return [{ desired, xml: (await missingText(room, desired)) ?? null }] as const;
  });
  return { recorded: await confirmation(room, entry) };
}

export function unknownVm(vm: VmId): QuorateError {
  return new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
}

function ownRecord({ inventory, machines: { host } }: VmParts, vm: VmId): VmRecord {
  const found = inventory.all().find((each) => each.record.vm === vm);
  const record = host.vms[vm]?.record ?? null;
  if (found === undefined || found.record.wanted === "undefined") throw unknownVm(vm);
  if (record !== null && found.node === host.config.node) return record;
  const message = `${vm} belongs to node ${found.node}, not to this one.`;
  throw new QuorateError("MACHINE_UNKNOWN", message, "See: quorate vm list");
}

function refuseSecondInstance(
  room: VmParts,
  record: Pick<VmRecord, "vm" | "wanted">,
  wanted: Wishes["wanted"],
): void {
  const { vm } = record;
  const past = room.inventory.reports.find(({ copies }) =>
    copies.some((copy) => copy.vm === vm && copy.placement === null),
  );
  if (past === undefined || wanted !== "running" || record.wanted !== "stopped") return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs on node ${past.node}, but was not started by Quorate, which therefore cannot cut it off.`,
    `Shut it down there (virsh shutdown ${quotedForShell(vm)}), then start it: quorate vm start ${quotedForShell(vm)}`,
  );
}
