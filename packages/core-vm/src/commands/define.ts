/** `vm define`, for a new or an existing VM, on any host. */
import {
  type DesiredVm,
  type Issuer,
  type NodeId,
  QuorateError,
  quotedForShell,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { afterCreation, definitionSerial, failoverAfterDefinition, type VmSettings } from "../desired.ts";
import { entryWith } from "./plan.ts";
import { type Comparisons, refuseResources, refuseTaken, refuseUnmanagedElsewhere } from "./taken.ts";
import { basisIn, type CommandView, findManaged, networkDefault } from "./view.ts";

/** The fields of a record that follow from its definition. */
export type DerivedSettings = Omit<VmSettings, "vm" | "prio" | "wanted">;

export interface DefineRequest {
  /** Null leaves it as it is, or gives a new VM the default. */
  readonly prio: number | null;
  readonly wanted: VmRecord["wanted"] | null;
  /** The host for a new VM, if it is not the one on which the command was given. */
  readonly node?: NodeId | undefined;
  /** If true, the master chooses the host for the first start. */
  readonly anywhere?: boolean | undefined;
  /** The policies from a backup. The VM must be new. */
  readonly restored?: Pick<VmRecord, "move" | "relocateAfterMs"> | undefined;
  readonly by?: Issuer | undefined;
  /** The command is refused unless the VM exists, and this is still its `definitionSerial`. */
  readonly basedOn?: number;
}

/** What reading the XML has shown. */
export interface DefinitionFacts {
  readonly vm: VmId;
  readonly derived: DerivedSettings;
  readonly others: Comparisons;
  /** Why the text must not replace that of an existing VM: it describes another VM, or is an outdated copy. */
  readonly objection: QuorateError | null;
  readonly definedFrom: DesiredVm["definedFrom"];
}

/** Returns the VM's next entry. Throws QuorateError. */
export function planDefine(view: CommandView, facts: DefinitionFacts, request: DefineRequest): DesiredVm {
  const { vm, derived, others, objection, definedFrom } = facts;
  const { prio, wanted, restored, basedOn, node = view.node, by = null } = request;
  const { stored, desired } = basisIn(view, vm);
  const current = findManaged(view, vm);
  if (basedOn !== undefined && (current === undefined || basedOn !== definitionSerial(desired)))
    throw changedMeanwhile(vm);
  if (current === undefined) {
    const replaces = refuseTaken(view, vm, others);
    const policies = { prio: prio ?? 0, wanted: wanted ?? ("running" as const), ...restored };
    const firstNode = request.anywhere === true ? undefined : node;
    const settings = { vm, ...derived, ...policies, ...networkDefault(view), firstNode };
    return { ...afterCreation(stored, desired, { by, settings, node, replaces }), definedFrom };
  }
  if (restored !== undefined)
    throw new QuorateError("MACHINE_EXISTS", `Quorate manages ${vm} already.`, "It was left as it is.");
  refuseUnmanagedElsewhere(view, vm);
  refuseDuringDiskMove(view, current.record);
  if (objection !== null) throw objection;
  const replaces = refuseResources(view, others);
  const settings = {
    ...derived,
    ...failoverAfterDefinition(current.record, { gated: derived.gated, isEdit: basedOn !== undefined }),
    ...(prio === null ? {} : { prio }),
    ...(wanted === null ? {} : { wanted }),
  };
  const entry = entryWith(view, vm, settings, by);
  return { ...entry, definedFrom, replaces: [...new Set([...(entry.replaces ?? []), ...replaces])] };
}

/** The new definition would name the source's paths, at which the target may have other files. */
function refuseDuringDiskMove(
  { nodes, members = [], reports }: CommandView,
  { vm, released }: VmRecord,
): void {
  const arrival = reports.find(
    ({ node, diskArrivals }) => members.includes(node) && diskArrivals?.includes(vm),
  );
  const awaited = nodes.find((node) => node === released?.disks?.to && !members.includes(node));
  const to = arrival?.node ?? awaited;
  if (to === undefined) return;
  const hint = `Repeat the command when the move has ended. See: quorate vm show ${quotedForShell(vm)}`;
  throw new QuorateError("MACHINE_BUSY", `${vm} is moving to node ${to} with its disks.`, hint);
}

export function changedMeanwhile(vm: VmId): QuorateError {
  return new QuorateError("UNSAFE", `Another change of ${vm} came first.`, "Repeat the edit.");
}
