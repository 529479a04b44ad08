/** What `vm hold` refuses (ADR 79). */
import {
  type NodeId,
  QuorateError,
  quotedForShell,
  replicationOfStorage,
  type VmRecord,
} from "@quorate/contracts";

export interface HoldFacts {
  /** The host on which the command would run. */
  readonly node: NodeId;
  readonly replications: ReadonlyMap<string, { readonly copies: readonly { readonly node: NodeId }[] }>;
  readonly isFirmwareUnsaved: boolean;
}

/** Throws QuorateError while a command has the VM's disks. */
export function refuseHeld({ vm, hold }: Pick<VmRecord, "vm" | "hold">): void {
  if (hold === undefined) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `The disks of ${vm} are held for a command on node ${hold.node}.`,
    `Wait for it, or kill it: quorate vm hold --end ${quotedForShell(vm)}`,
  );
}

/** Without an id, any hold is ended. With one, a command that ends late leaves the next command's hold alone. */
export function endsHold({ hold }: VmRecord, id: string | null): boolean {
  return hold !== undefined && (id === null || hold.id === id);
}

/** Throws QuorateError unless a hold may begin. `node` has the VM's record. */
export function refuseToHold({ node, record }: { node: NodeId; record: VmRecord }, facts: HoldFacts): void {
  const { vm } = record;
  refuseHeld(record);
  if (record.wanted === "running")
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is not stopped.`,
      `Stop it: quorate vm stop --wait ${quotedForShell(vm)}`,
    );
  refuseUnsavedFirmware(vm, node, facts.isFirmwareUnsaved);
  const copies = record.storages.flatMap(
    (storage) => facts.replications.get(replicationOfStorage(storage) ?? "")?.copies ?? [],
  );
  const hosts = record.storage === "local" ? [node] : copies.map((copy) => copy.node);
  if (hosts.length > 0 && !hosts.includes(facts.node))
    throw new QuorateError(
      "USAGE",
      `This host does not have the disks of ${vm}.`,
      `Run it on node ${hosts.join(" or node ")}.`,
    );
}

/** The VM's last host tries to save the firmware state only for as long as it has the VM's newest placement. */
export function refuseUnsavedFirmware(vm: string, node: NodeId, isUnsaved: boolean): void {
  if (isUnsaved)
    throw new QuorateError(
      "FIRMWARE_STATE_UNAVAILABLE",
      `The UEFI variables or TPM state of ${vm} are not saved yet.`,
      `Run quorate status on node ${node}.`,
    );
}
