import {
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import {
  afterCommand,
  afterCreation,
  followingRecord,
  isGivenUp,
  shadowedRecords,
  waitingSuccessors,
} from "@quorate/core-failover";
import type { VmDefinition } from "@quorate/host";
import type { DesiredWrite } from "./cluster-records.ts";
import { type KnownDefinition, settingsOfDefinition } from "./definitions.ts";
import { missingText } from "./desired-upkeep.ts";
import type { KeptRecord } from "./inventory.ts";
import type { VmParts } from "./machine-parts.ts";
import { basisOf, isInView, recordCommand } from "./record-command.ts";
import { refuseCommon, refuseOthers, refuseUnmanaged } from "./refuse-clash.ts";
import { diskOfBoth } from "./same-disk.ts";

export interface DefinitionCommand {
  /** The XML as the operator supplied it. */
  readonly xml: string;
  readonly prio: number | null;
  readonly wanted: VmRecord["wanted"] | null;
  readonly node?: NodeId | undefined;
  /** If true, the master chooses the host for the first start. */
  readonly anywhere?: boolean | undefined;
  readonly restored?: Pick<VmRecord, "move" | "relocateAfterMs"> | undefined;
  readonly by?: Issuer | undefined;
}

/** Computes the cluster record for a `vm define` of a new or existing VM, issued on any host. Throws QuorateError. */
export async function decideDefinition(
  room: VmParts,
  asked: DefinitionCommand,
  known: KnownDefinition,
  replica: readonly KeptRecord[],
): Promise<DesiredWrite> {
  const { xml, meaning } = known;
  const { name: vm } = meaning;
  const { kept, desired, current } = basisOf(room, vm, replica);
  const { prio, wanted, restored, by = null } = asked;
  const node = asked.node ?? room.machines.host.config.node;
  if (current === undefined || current.record.wanted === "undefined") {
    const replaces = await refuseTaken(room, meaning, node, replica);
    const policies = { prio: prio ?? 0, wanted: wanted ?? ("running" as const), ...restored };
    const firstNode = asked.anywhere === true ? undefined : node;
    const settings = { vm, ...settingsOfDefinition(known), ...policies, firstNode };
    return { desired: afterCreation(kept, desired, { by, settings, node, replaces }), xml };
  }
  if (restored !== undefined)
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages ${vm} already.`, "It was left as it is.");
  refuseUnmanaged(room, vm);
  if (current.node !== node) await refuseAnotherVm(room, asked.xml, meaning, current);
  const replaces = await refuseResources(room, meaning, current.node, replica);
  const settings = {
    ...settingsOfDefinition(known),
    ...(prio === null ? {} : { prio }),
    ...(wanted === null ? {} : { wanted }),
  };
  const entry = afterCommand(kept, desired, { by, settings });
  return { desired: { ...entry, replaces: [...new Set([...(entry.replaces ?? []), ...replaces])] }, xml };
}

/** Commits to a quorum the record that this host has just written for an adopted, running VM. Throws QuorateError. */
export async function recordAdopted(room: VmParts, vm: VmId): Promise<void> {
  try {
    await recordCommand(room, "definition", async () => {
      const { kept, desired: before } = basisOf(room, vm, []);
      const desired = (kept === undefined ? null : followingRecord(kept, before, () => true)) ?? before;
      if (desired === undefined)
        throw new QuorateError("DISK_FULL", "This host has not written its record.", "");
      return [{ desired, xml: (await missingText(room, desired)) ?? null }];
    });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const message = `This host manages ${vm} now, but no quorum has confirmed that yet (${error.code}).`;
    throw new QuorateError(
      error.code,
      message,
      "It is stored automatically. See: quorate status; quorate vm list",
    );
  }
}

/**
 * Refuses a new VM whose name, UUID, MAC address or disk is in use. Returns the forgotten VMs that it replaces. For a
 * rename, `renamed` is the VM's old name.
 */
export async function refuseTaken(
  room: VmParts,
  meaning: VmDefinition,
  node: NodeId,
  replica: readonly KeptRecord[],
  renamed?: VmId,
): Promise<VmId[]> {
  const { name: vm } = meaning;
  refuseUnmanaged(room, vm);
  const { current } = basisOf(room, vm, replica);
  if (current !== undefined && current.record.wanted !== "undefined") {
    const hint = "Choose another name: quorate vm list";
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages a VM ${vm} already.`, hint);
  }
  if (current !== undefined && isShuttingDown(room, current)) {
    const message = `${vm} is being removed from node ${current.node}, which has not finished yet.`;
    throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
  }
  const successors = current === undefined ? [] : waitingSuccessors(current, room.records.desired);
  const successor = successors.find((each) => each !== renamed);
  if (successor !== undefined) {
    const message = `The earlier VM ${vm} may still run on node ${current?.node}, and ${successor} has its UUID or a disk of it.`;
    throw new QuorateError("MACHINE_BUSY", message, "Choose another name, or bring that host back first.");
  }
  return await refuseResources(room, meaning, node, replica, renamed);
}

/** Whether the VM's host is in the view and has not yet reported that the VM has ended. */
export function isShuttingDown(room: VmParts, { node, record }: KeptRecord): boolean {
  return record.released?.to !== null && isInView(room, node);
}

/**
 * Refuses a clash with another VM, and returns the VMs to replace. A forgotten VM on an unreachable host gives up its
 * UUID and disks, because the master prevents the old and the new VM from running at the same time.
 */
async function refuseResources(
  room: VmParts,
  meaning: VmDefinition,
  node: NodeId,
  replica: readonly KeptRecord[],
  renamed?: VmId,
): Promise<VmId[]> {
  const others = room.inventory
    .all(replica)
    .filter(({ record }) => record.vm !== meaning.name && record.vm !== renamed && !isGivenUp(record));
  const isAbandoned = (other: KeptRecord) =>
    other.record.wanted === "undefined" && !isInView(room, other.node);
  await refuseOthers(
    room,
    { node, meaning },
    others.filter((other) => !isAbandoned(other)),
  );
  const ofHosts = room.inventory.ofHosts("saved", replica).values();
  for (const other of shadowedRecords(ofHosts, room.records.desired)) {
    if (other.record.vm === meaning.name) continue;
    await refuseCommon(room, { node, meaning }, { ...other, record: { ...other.record, wanted: "stopped" } });
  }
  const replaces: VmId[] = [];
  for (const other of others.filter(isAbandoned)) {
    const asManaged = { ...other, record: { ...other.record, wanted: "stopped" as const } };
    const clashes = await refuseCommon(room, { node, meaning }, asManaged).then(
      // If its definition is unavailable, nothing proves that its disks differ, so it counts as a clash.
      () => room.definitions.peek(other.record.definition) === undefined,
      (error: unknown) => {
        if (error instanceof QuorateError) return true;
        throw error;
      },
    );
    if (clashes) replaces.push(other.record.vm);
  }
  return replaces;
}

/**
 * Guards against a name collision. On a host other than the owner, a definition changes an existing VM only if it has
 * that VM's UUID or one of its disks.
 */
async function refuseAnotherVm(
  room: VmParts,
  given: string,
  meaning: VmDefinition,
  { node, record }: KeptRecord,
) {
  const known = await room.definitions.get(record.definition, [node]).catch(() => null);
  if (known?.meaning.uuid === meaning.uuid) {
    if (given.toLowerCase().includes(meaning.uuid.toLowerCase())) return;
    if (
      diskOfBoth({ node: room.machines.host.config.node, meaning }, { node, meaning: known.meaning }) !== null
    )
      return;
  }
  const name = quotedForShell(record.vm);
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${record.vm} belongs to node ${node} already, and this definition does not look like the same VM's.`,
    `To change it, edit what quorate vm dumpxml ${name} prints, or add --node ${node}. A different VM needs its own name and UUID.`,
  );
}
