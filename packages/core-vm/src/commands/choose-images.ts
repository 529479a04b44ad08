/** `vm start --image` (ADR 109). */
import { type DiskDoubt, QuorateError, quotedForShell, switchedBy, type VmId } from "@quorate/contracts";
import type { StoredRecord } from "../cluster/cluster-vms.ts";
import { type CommandView, isShuttingDown, requireManaged } from "./view.ts";

/** Returns the VM, and the disks for which its definition must name the other image. Throws QuorateError. */
export function planImageChoice(
  view: CommandView,
  vm: VmId,
  images: string[],
): { current: StoredRecord; switched: readonly DiskDoubt[] } {
  const current = requireManaged(view, vm);
  const switched = switchedBy(current.record, images);
  if (!isShuttingDown(view, current)) return { current, switched };
  const message = `${vm} is still on node ${current.node}, which follows its disks. Nothing was changed.`;
  throw new QuorateError("MACHINE_BUSY", message, `See: quorate vm show ${quotedForShell(vm)}`);
}
