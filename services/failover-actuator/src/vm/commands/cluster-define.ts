import {
  type DefinitionCopy,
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
  definitionSerial,
  failoverAfterDefinition,
  followingRecord,
  runsHandedBack,
  waitingSuccessors,
  type StoredRecord,
} from "@quorate/core-vm";
import type { VmDefinition } from "@quorate/host";
import type { ClusterRecords, DesiredWrite } from "../inventory/cluster-records.ts";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import {
  type BasisDeps,
  basisOf,
  type CommitDeps,
  isInView,
  recordCommand,
  releasedError,
  type ViewDeps,
} from "./record-command.ts";
import { type NameDeps, refuseCommon, refuseUnmanaged } from "./clashes.ts";
import { diskOfBoth, type Writer } from "./disk-clash.ts";
import { type OtherVm, type OtherVms, vmsNear } from "./other-vms.ts";
import { copyIdOf, refuseOutdatedCopy } from "./outdated-copy.ts";

export type DecideDeps = NameDeps & BasisDeps & { readonly definitions: Pick<Definitions, "get"> };
export type AdoptDeps = BasisDeps &
  CommitDeps & {
    readonly records: Pick<ClusterRecords, "hasDefinition">;
    readonly definitions: Pick<Definitions, "text">;
  };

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
  /** The command is refused unless the VM exists, and this is still its `definitionSerial`. */
  readonly basedOn?: number;
  readonly copy?: DefinitionCopy | undefined;
}

export function changedMeanwhile(vm: VmId): QuorateError {
  return new QuorateError("UNSAFE", `Another change of ${vm} came first.`, "Repeat the edit.");
}

/** Computes the cluster record for a `vm define` of a new or existing VM, issued on any host. Throws QuorateError. */
export async function decideDefinition(
  deps: DecideDeps,
  request: DefinitionCommand,
  known: KnownDefinition,
  others: OtherVms,
): Promise<DesiredWrite> {
  const { xml, parsed } = known;
  const { name: vm } = parsed;
  const { stored, desired, current } = basisOf(deps, vm, others.replica);
  const { prio, wanted, restored, copy, by = null } = request;
  const definedFrom = copy === undefined ? undefined : { source: copy.source, definition: copyIdOf(known) };
  const node = request.node ?? deps.vmLoop.host.config.node;
  const isNew = current === undefined || current.record.wanted === "undefined";
  if (request.basedOn !== undefined && (isNew || request.basedOn !== definitionSerial(desired)))
    throw changedMeanwhile(vm);
  if (isNew) {
    const replaces = refuseTaken(deps, parsed, node, others);
    const policies = { prio: prio ?? 0, wanted: wanted ?? ("running" as const), ...restored };
    const firstNode = request.anywhere === true ? undefined : node;
    const settings = { vm, ...settingsOfDefinition(known), ...policies, firstNode };
    return {
      desired: { ...afterCreation(stored, desired, { by, settings, node, replaces }), definedFrom },
      xml,
    };
  }
  if (restored !== undefined)
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages ${vm} already.`, "It was left as it is.");
  refuseUnmanaged(deps, vm);
  if (current.node !== node) await refuseAnotherVm(deps, request.xml, parsed, current);
  await refuseOutdatedCopy(deps.definitions, { xml, copy }, current, desired?.definedFrom);
  const replaces = refuseResources(deps, { node: current.node, parsed }, others);
  const derived = settingsOfDefinition(known);
  const settings = {
    ...derived,
    ...failoverAfterDefinition(current.record, { ...derived, isEdit: request.basedOn !== undefined }),
    ...(prio === null ? {} : { prio }),
    ...(wanted === null ? {} : { wanted }),
  };
  const entry = afterCommand(stored, desired, { by, settings });
  return {
    desired: { ...entry, definedFrom, replaces: [...new Set([...(entry.replaces ?? []), ...replaces])] },
    xml,
  };
}

/** Commits to a quorum the record that this host has just written for an adopted, running VM. Throws QuorateError. */
export async function recordAdopted(deps: AdoptDeps, vm: VmId): Promise<void> {
  try {
    await recordCommand(deps, "definition", async () => {
      const { stored, desired: before } = basisOf(deps, vm, []);
      const desired = (stored === undefined ? null : followingRecord(stored, before, () => true)) ?? before;
      if (desired === undefined)
        throw new QuorateError("DISK_FULL", "This host has not written its record.", "");
      return [{ desired, xml: (await missingText(deps, desired)) ?? null }];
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
export function refuseTaken(
  deps: DecideDeps,
  parsed: VmDefinition,
  node: NodeId,
  others: OtherVms,
  renamed?: VmId,
): VmId[] {
  const { name: vm } = parsed;
  refuseUnmanaged(deps, vm);
  const { current } = basisOf(deps, vm, others.replica);
  if (current !== undefined && current.record.wanted !== "undefined") {
    const hint = "Choose another name: quorate vm list";
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages a VM ${vm} already.`, hint);
  }
  if (current !== undefined && runsReleased(deps, current)) throw releasedError(current);
  if (current !== undefined && isShuttingDown(deps, current)) {
    const message = `${vm} is being removed from node ${current.node}, which has not finished yet.`;
    throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
  }
  const successors = current === undefined ? [] : waitingSuccessors(current, deps.records.desired);
  const successor = successors.find((each) => each !== renamed);
  if (successor !== undefined) {
    const message = `The earlier VM ${vm} may still run on node ${current?.node}, and ${successor} has its UUID or a disk of it.`;
    throw new QuorateError("MACHINE_BUSY", message, "Choose another name, or bring that host back first.");
  }
  return refuseResources(deps, { node, parsed }, others, renamed);
}

/** Such a VM runs on while its host is away, so a successor would have to destroy it. */
function runsReleased({ vmLoop }: DecideDeps, { node, record }: StoredRecord): boolean {
  return runsHandedBack(record) && vmLoop.cluster.nodes.includes(node);
}

/** Whether the VM's host is in the view and has not yet reported that the VM has ended. */
export function isShuttingDown(deps: ViewDeps, { node, record }: StoredRecord): boolean {
  return record.released?.to !== null && isInView(deps, node);
}

/**
 * Refuses a clash with another VM, and returns the VMs to replace. A forgotten VM on an unreachable host gives up its
 * UUID and disks, because the master prevents the old and the new VM from running at the same time.
 */
function refuseResources(deps: DecideDeps, candidate: Writer, others: OtherVms, renamed?: VmId): VmId[] {
  const near = vmsNear(others, candidate.parsed, renamed);
  const isAbandoned = (other: OtherVm) =>
    other.record.wanted === "undefined" && !isInView(deps, other.node) && !runsReleased(deps, other);
  for (const other of near) if (!isAbandoned(other)) refuseCommon(deps, candidate, other);
  for (const other of others.shadowed)
    if (other.record.vm !== candidate.parsed.name) refuseCommon(deps, candidate, asManaged(other));
  const clashes = (other: OtherVm) => {
    try {
      refuseCommon(deps, candidate, asManaged(other));
      // If its definition is unavailable, nothing proves that its disks differ, so it counts as a clash.
      return other.isUnknown;
    } catch (error) {
      if (error instanceof QuorateError) return true;
      throw error;
    }
  };
  return near.filter((other) => isAbandoned(other) && clashes(other)).map(({ record }) => record.vm);
}

function asManaged(other: OtherVm): OtherVm {
  return { ...other, record: { ...other.record, wanted: "stopped" } };
}

/**
 * Guards against a name collision. On a host other than the owner, a definition changes an existing VM only if it has
 * that VM's UUID or one of its disks.
 */
async function refuseAnotherVm(
  deps: DecideDeps,
  given: string,
  parsed: VmDefinition,
  { node, record }: StoredRecord,
) {
  const known = await deps.definitions.get(record.definition, [node]).catch(() => null);
  if (known?.parsed.uuid === parsed.uuid) {
    if (given.toLowerCase().includes(parsed.uuid.toLowerCase())) return;
    if (diskOfBoth({ node: deps.vmLoop.host.config.node, parsed }, { node, parsed: known.parsed }) !== null)
      return;
  }
  const name = quotedForShell(record.vm);
  throw new QuorateError(
    "MACHINE_EXISTS",
    `${record.vm} belongs to node ${node} already, and this definition does not look like the same VM's.`,
    `To change it, edit what quorate vm dumpxml ${name} prints, or add --node ${node}. A different VM needs its own name and UUID.`,
  );
}
