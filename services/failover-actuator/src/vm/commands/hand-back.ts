/** Handles `vm release` on the VM's host (ADR 81). */
import {
  type Issuer,
  QuorateError,
  quotedForShell,
  refuseInDoubt,
  runningDefinition,
  type VmRecord,
} from "@quorate/contracts";
import {
  afterCommand,
  dependenciesAfterRelease,
  type Inventory,
  matchDomains,
  processToHandBack,
  recordToHandBack,
  refuseToHandBack,
  undoneRelease,
  type VmsLoop,
  vmsRelyingOnWatchdog,
} from "@quorate/core-vm";
import type { Hypervisor, VmDefinition } from "@quorate/host";
import { type DiskPresence, hasSavedState, processStampOf } from "@quorate/host/resources";
import type { FirmwareSync } from "../firmware/firmware-sync.ts";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { missingText } from "../inventory/desired-state-reconciler.ts";
import type { Domains } from "../domains/domains.ts";
import type { ReleasedVms } from "../libvirt-tools/released-vms.ts";
import type { ToolStarts } from "../libvirt-tools/tool-starts.ts";
import { unreplicate, type UnreplicateDeps } from "../replication/unreplicate.ts";
import { withDiskDoubts } from "../storage/with-disk-doubts.ts";
import { refuseUnsupportedHosts } from "../upgrade/unsupported-hosts.ts";
import { basisOf, confirmation, recordCommand } from "./record-command.ts";

type Deps = UnreplicateDeps & {
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly records: Pick<ClusterRecords, "hasDefinition" | "definition">;
  readonly definitions: Pick<Definitions, "text" | "peek">;
  readonly inventory: Pick<Inventory, "all">;
  readonly presence: Pick<DiskPresence, "doubtsBeforeStart">;
  readonly hypervisor: Pick<Hypervisor, "domains">;
  readonly firmware: Pick<FirmwareSync, "install">;
  readonly domains: Pick<Domains, "requireCurrent" | "prepareRelease" | "requirePlain">;
  readonly released: Pick<ReleasedVms, "hasEnded">;
  readonly toolStarts: Pick<ToolStarts, "review">;
};

interface ReleaseCommand {
  readonly vm: string;
  readonly action: "check" | "release" | "undo";
  readonly by?: Issuer | undefined;
}

/** Repeating a release completes one that was interrupted. Throws QuorateError. */
export async function answerRelease(deps: Deps, command: ReleaseCommand) {
  const { vm, action } = command;
  await deps.records.prepare();
  const record = ownRecord(deps, vm);
  const { parsed } = await deps.definitions.get(runningDefinition(record), deps.otherNodes());
  const isRunning = record.released === null;
  const answer = { isRunning, ...dependenciesAfterRelease(parsed.disks, isRunning) };
  if (action === "undo") await undo(deps, command);
  else if (record.handedBack === undefined) await refuseToRelease(deps, record, parsed);
  if (action !== "release") return answer;
  if (record.handedBack === undefined) await release(deps, command, parsed);
  deps.toolStarts.review();
  await complete(deps, parsed);
  return answer;
}

function ownRecord(deps: Deps, vm: string): VmRecord {
  return recordToHandBack(vm, basisOf(deps, vm, []).current, deps.vmLoop.host.config.node);
}

async function refuseToRelease(deps: Deps, record: VmRecord, parsed: VmDefinition): Promise<void> {
  refuseUnsupportedHosts(deps.vmLoop.cluster);
  // libvirt goes on with the block job of a VM that runs.
  if (record.released !== null) refuseInDoubt(await withDiskDoubts(deps, record));
  const peers = { nodes: deps.otherNodes(), reports: deps.vmLoop.cluster.reports };
  refuseToHandBack(record, {
    uuid: parsed.uuid,
    peers,
    hasSavedState: await hasSavedState(record.vm),
    watchdogVms: vmsRelyingOnWatchdog(deps.vmLoop.host),
    clash: matchDomains(await deps.hypervisor.domains(), [parsed]).refusals[0],
  });
  await deps.domains.requireCurrent(parsed.uuid);
}

async function release(deps: Deps, command: ReleaseCommand, { uuid }: VmDefinition): Promise<void> {
  const { vm, by } = command;
  const decide = async (record: VmRecord) =>
    ({ wanted: "undefined", handedBack: { process: await processToRelease(deps, record) } }) as const;
  // What can be refused comes before the end of the replication, which cannot be undone.
  const record = ownRecord(deps, vm);
  if ((await processToRelease(deps, record)) === null) {
    // The VM may never have run on this host.
    const { xml } = await deps.definitions.get(record.definition, deps.otherNodes());
    await deps.firmware.install(xml, record.placement);
  }
  await deps.domains.prepareRelease({ vm, uuid });
  const { isRepeated } = await unreplicate(deps, { vm, isDryRun: false, by });
  await commit(deps, command, decide).catch((error: unknown) => {
    if (isRepeated || !(error instanceof QuorateError)) throw error;
    throw unfinished(vm, `${vm} is no longer replicated, but may not be released (${error.code}).`);
  });
}

/** Returns null for a stopped VM. */
async function processToRelease({ vmLoop }: Deps, record: VmRecord): Promise<string | null> {
  return processToHandBack(record, await processStampOf(record.vm), vmLoop.host.vms[record.vm]);
}

async function complete(deps: Deps, { name: vm, uuid }: VmDefinition): Promise<void> {
  try {
    await deps.domains.requirePlain(uuid);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw unfinished(
      vm,
      `${vm} is released, but its host has not finished. ${error.message} ${error.hint}`.trim(),
    );
  }
}

/** Any other code would tell the command that nothing has changed. */
function unfinished(vm: string, message: string): QuorateError {
  return new QuorateError(
    "REQUEST_TIMEOUT",
    message,
    `Repeat the command: quorate vm release ${quotedForShell(vm)}`,
  );
}

function undo(deps: Deps, command: ReleaseCommand): Promise<void> {
  return commit(deps, command, async (record) =>
    undoneRelease(record, await deps.released.hasEnded(record.vm)),
  );
}

async function commit(
  deps: Deps,
  { vm, by }: ReleaseCommand,
  decide: (record: VmRecord) => Promise<Pick<VmRecord, "wanted" | "handedBack">>,
): Promise<void> {
  const [entry] = await recordCommand(deps, "command", async () => {
    const { stored, desired: before } = basisOf(deps, vm, []);
    const desired = afterCommand(stored, before, {
      by: by ?? null,
      settings: await decide(ownRecord(deps, vm)),
    });
    return [{ desired, xml: (await missingText(deps, desired)) ?? null }] as const;
  });
  await confirmation(deps, entry);
}
