import {
  type DefinitionCopy,
  NOTHING_CHANGED,
  printable,
  QuorateError,
  quotedForShell,
  type VmId,
} from "@quorate/contracts";
import {
  commandView,
  type DefineRequest,
  desiredOf,
  findManaged,
  followingRecord,
  planDefine,
  type StoredRecord,
  type VmsLoop,
} from "@quorate/core-vm";
import type { VmDefinition } from "@quorate/host";
import type { ClusterRecords, DesiredWrite } from "../inventory/cluster-records.ts";
import { type Definitions, type KnownDefinition, settingsOfDefinition } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import { type BasisDeps, basisOf, type CommitDeps, recordCommand } from "./record-command.ts";
import { compareWith } from "./clashes.ts";
import { diskOfBoth } from "./disk-clash.ts";
import type { OtherVms } from "./other-vms.ts";
import { copyIdOf, refuseOutdatedCopy } from "./outdated-copy.ts";
import type { Staged } from "./stage-definition.ts";

export interface DecideDeps {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster" | "inventory">;
  readonly definitions: Pick<Definitions, "get">;
}

export type AdoptDeps = BasisDeps &
  CommitDeps & {
    readonly records: Pick<ClusterRecords, "hasDefinition">;
    readonly definitions: Pick<Definitions, "text">;
  };

export interface DefinitionCommand extends DefineRequest {
  /** The XML as the operator supplied it. */
  readonly xml: string;
  readonly copy?: DefinitionCopy | undefined;
  /** The XML may name a disk with old data. */
  readonly force?: boolean | undefined;
}

/** Gathers what the XML shows, and returns the write that `planDefine` decides on. Throws QuorateError. */
export async function decideDefinition(
  deps: DecideDeps,
  request: DefinitionCommand,
  known: KnownDefinition & Pick<Staged, "outdated">,
  others: OtherVms,
): Promise<DesiredWrite> {
  const { xml, parsed } = known;
  const { name: vm } = parsed;
  const { copy } = request;
  const view = commandView(deps.vmLoop, others.replica);
  const node = request.node ?? view.node;
  const current = findManaged(view, vm);
  let objection: QuorateError | null = null;
  try {
    if (current !== undefined && current.node !== node)
      await refuseAnotherVm(deps, request.xml, parsed, current);
    const last = desiredOf(view.desired, vm)?.definedFrom;
    if (current !== undefined) await refuseOutdatedCopy(deps.definitions, { xml, copy }, current, last);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    objection = error;
  }
  const facts = {
    vm,
    derived: settingsOfDefinition(known),
    others: compareWith(deps, { node: current?.node ?? node, parsed }, others),
    objection,
    definedFrom: copy === undefined ? undefined : { source: copy.source, definition: copyIdOf(known) },
  };
  const desired = planDefine(view, facts, request);
  refuseOldData(request, vm, known.outdated, current !== undefined);
  return { desired, xml };
}

/**
 * An edit is exempt, because libvirt's definition also changes when a block job returns to an image. A VM from a backup
 * only gets the warning, because it is restored as stopped.
 */
function refuseOldData(
  { force, basedOn, restored }: DefinitionCommand,
  vm: VmId,
  outdated: readonly string[],
  isManaged: boolean,
): void {
  if (outdated.length === 0 || force === true || basedOn !== undefined || restored !== undefined) return;
  const name = quotedForShell(vm);
  // `vm adopt` and the console get this refusal too, and have no --force.
  const forced = "If the image has the data that you want, run quorate vm define with --force";
  const hint = isManaged
    ? `Copy the <disk> element from: quorate vm dumpxml ${name}. ${forced}.`
    : `Name the current copy in the XML. ${forced}. For a domain of libvirt, run on its host: quorate vm define --force --stopped --domain ${name}`;
  throw new QuorateError(
    "UNSAFE",
    `${vm} would start from a stale image. ${outdated.map(printable).join(". ")}. ${NOTHING_CHANGED}`,
    hint,
  );
}

/** Commits to a quorum the record that this host has just written for an adopted, running VM. Throws QuorateError. */
export async function recordAdopted(deps: AdoptDeps, vm: VmId): Promise<void> {
  try {
    await recordCommand(deps, "definition", async () => {
      const { stored, desired: before } = basisOf(deps, vm, []);
      const desired = (stored === undefined ? null : followingRecord(stored, before, () => true)) ?? before;
      if (desired === undefined || desired.record.wanted === "undefined")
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
