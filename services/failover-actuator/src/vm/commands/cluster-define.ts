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
  type StoredRecord,
} from "@quorate/core-vm";
import type { VmDefinition } from "@quorate/host";
import type { DesiredWrite } from "../inventory/cluster-records.ts";
import { type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import type { VmComponents } from "../components.ts";
import { basisOf, isInView, recordCommand } from "./record-command.ts";
import { refuseCommon, refuseOthers, refuseUnmanaged } from "./clashes.ts";
import { diskOfBoth } from "./disk-clash.ts";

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
  components: VmComponents,
  request: DefinitionCommand,
  known: KnownDefinition,
  replica: readonly StoredRecord[],
): Promise<DesiredWrite> {
  const { xml, parsed } = known;
  const { name: vm } = parsed;
  const { stored, desired, current } = basisOf(components, vm, replica);
  const { prio, wanted, restored, by = null } = request;
  const node = request.node ?? components.vmLoop.host.config.node;
  if (current === undefined || current.record.wanted === "undefined") {
    const replaces = await refuseTaken(components, parsed, node, replica);
    const policies = { prio: prio ?? 0, wanted: wanted ?? ("running" as const), ...restored };
    const firstNode = request.anywhere === true ? undefined : node;
    const settings = { vm, ...settingsOfDefinition(known), ...policies, firstNode };
    return { desired: afterCreation(stored, desired, { by, settings, node, replaces }), xml };
  }
  if (restored !== undefined)
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages ${vm} already.`, "It was left as it is.");
  refuseUnmanaged(components, vm);
  if (current.node !== node) await refuseAnotherVm(components, request.xml, parsed, current);
  const replaces = await refuseResources(components, parsed, current.node, replica);
  const settings = {
    ...settingsOfDefinition(known),
    ...(prio === null ? {} : { prio }),
    ...(wanted === null ? {} : { wanted }),
  };
  const entry = afterCommand(stored, desired, { by, settings });
  return { desired: { ...entry, replaces: [...new Set([...(entry.replaces ?? []), ...replaces])] }, xml };
}

/** Commits to a quorum the record that this host has just written for an adopted, running VM. Throws QuorateError. */
export async function recordAdopted(components: VmComponents, vm: VmId): Promise<void> {
  try {
    await recordCommand(components, "definition", async () => {
      const { stored, desired: before } = basisOf(components, vm, []);
      const desired = (stored === undefined ? null : followingRecord(stored, before, () => true)) ?? before;
      if (desired === undefined)
        throw new QuorateError("DISK_FULL", "This host has not written its record.", "");
      return [{ desired, xml: (await missingText(components, desired)) ?? null }];
    });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const message = `This host manages ${vm} now, but no quorum has confirmed that yet (${error.code}).`;
    // Any other code would tell the command that nothing has changed.
    throw new QuorateError(
      "REQUEST_TIMEOUT",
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
  components: VmComponents,
  parsed: VmDefinition,
  node: NodeId,
  replica: readonly StoredRecord[],
  renamed?: VmId,
): Promise<VmId[]> {
  const { name: vm } = parsed;
  refuseUnmanaged(components, vm);
  const { current } = basisOf(components, vm, replica);
  if (current !== undefined && current.record.wanted !== "undefined") {
    const hint = "Choose another name: quorate vm list";
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages a VM ${vm} already.`, hint);
  }
  if (current !== undefined && isShuttingDown(components, current)) {
    const message = `${vm} is being removed from node ${current.node}, which has not finished yet.`;
    throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
  }
  const successors = current === undefined ? [] : waitingSuccessors(current, components.records.desired);
  const successor = successors.find((each) => each !== renamed);
  if (successor !== undefined) {
    const message = `The earlier VM ${vm} may still run on node ${current?.node}, and ${successor} has its UUID or a disk of it.`;
    throw new QuorateError("MACHINE_BUSY", message, "Choose another name, or bring that host back first.");
  }
  return await refuseResources(components, parsed, node, replica, renamed);
}

/** Whether the VM's host is in the view and has not yet reported that the VM has ended. */
export function isShuttingDown(components: VmComponents, { node, record }: StoredRecord): boolean {
  return record.released?.to !== null && isInView(components, node);
}

/**
 * Refuses a clash with another VM, and returns the VMs to replace. A forgotten VM on an unreachable host gives up its
 * UUID and disks, because the master prevents the old and the new VM from running at the same time.
 */
async function refuseResources(
  components: VmComponents,
  parsed: VmDefinition,
  node: NodeId,
  replica: readonly StoredRecord[],
  renamed?: VmId,
): Promise<VmId[]> {
  const others = components.inventory
    .all(replica)
    .filter(({ record }) => record.vm !== parsed.name && record.vm !== renamed && !isGivenUp(record));
  const isAbandoned = (other: StoredRecord) =>
    other.record.wanted === "undefined" && !isInView(components, other.node);
  await refuseOthers(
    components,
    { node, parsed },
    others.filter((other) => !isAbandoned(other)),
  );
  const ofHosts = components.inventory.ofHosts("saved", replica).values();
  for (const other of shadowedRecords(ofHosts, components.records.desired)) {
    if (other.record.vm === parsed.name) continue;
    await refuseCommon(
      components,
      { node, parsed },
      { ...other, record: { ...other.record, wanted: "stopped" } },
    );
  }
  const replaces: VmId[] = [];
  for (const other of others.filter(isAbandoned)) {
    const asManaged = { ...other, record: { ...other.record, wanted: "stopped" as const } };
    const clashes = await refuseCommon(components, { node, parsed }, asManaged).then(
      // If its definition is unavailable, nothing proves that its disks differ, so it counts as a clash.
      () => components.definitions.peek(other.record.definition) === undefined,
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
  components: VmComponents,
  given: string,
  parsed: VmDefinition,
  { node, record }: StoredRecord,
) {
  const known = await components.definitions.get(record.definition, [node]).catch(() => null);
  if (known?.parsed.uuid === parsed.uuid) {
    if (given.toLowerCase().includes(parsed.uuid.toLowerCase())) return;
    if (
      diskOfBoth({ node: components.vmLoop.host.config.node, parsed }, { node, parsed: known.parsed }) !==
      null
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
