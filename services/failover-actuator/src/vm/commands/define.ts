import {
  type DefinitionChange,
  type DesiredVm,
  type FirmwareContent,
  hostNetworksText,
  keptNetworksOf,
  leaveNetworkHint,
  printable,
} from "@quorate/contracts";
import { coalesced, poll, serialQueue } from "@quorate/contracts/jobs";
import { commandView, desiredOf, networkDefault } from "@quorate/core-vm";
import {
  hasReplicableDisks,
  type Hypervisor,
  migrationWarnings,
  ownUserWarnings,
  type VmDefinition,
} from "@quorate/host";
import { refuseRejected } from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import { refuseRival } from "./clashes.ts";
import { type AdoptDeps, decideDefinition, type DefinitionCommand, recordAdopted } from "./cluster-define.ts";
import { defineLocally, type LocalDeps } from "./define-locally.ts";
import {
  gateAcceptedVms,
  refuseForInstance,
  refusePacemakerVm,
  restoringAutostart,
  undoIfRefused,
} from "./define-on-host.ts";
import { type BatchDeps, DefinitionBatches } from "./definition-batches.ts";
import { changesOf, type DefinitionContext } from "./definition-changes.ts";
import { readOtherVms } from "./other-vms.ts";
import { confirmation, type ReplicaDeps, replicaIfNeeded } from "./record-command.ts";
import {
  definitionStager,
  knownRecord,
  replacedParts,
  type Staged,
  type StageDeps,
} from "./stage-definition.ts";
import { relocatabilityOf } from "../inventory/definitions.ts";

/** How long a definition waits for this host to finish with an unmanaged domain that has just ended. */
const ENDED_WAIT = { everyMs: 20, limitMs: 3000 };
/** How long an adoption waits for its record to reach this host's disk, because only a saved record is committed. */
const SAVED_WAIT = { everyMs: 20, limitMs: 3000 };
/** How long a batch waits for the definitions that have arrived and are still being completed. */
const GATHER_WAIT = { everyMs: 20, limitMs: 1000 };

export type DefineDeps = StageDeps &
  BatchDeps &
  LocalDeps &
  AdoptDeps &
  ReplicaDeps & {
    readonly records: Pick<ClusterRecords, "prepare">;
    readonly hypervisor: Pick<Hypervisor, "autostarting">;
  };

interface DefineRequest extends DefinitionCommand {
  readonly running?: boolean | undefined;
  readonly firmware?: readonly FirmwareContent[] | undefined;
  /** Called with the entry and the definition that a quorum has stored. */
  readonly committed?: (entry: DesiredVm, xml: string) => void;
}

/**
 * Handles `vm define`. Only the check for clashes and the resulting write are serialised. The waits for the disk,
 * libvirt and other processes overlap, so that many commands can run at once.
 */
export class Definer {
  readonly #deps: DefineDeps;
  readonly #stage: ReturnType<typeof definitionStager>;
  /** Two definitions that were checked at the same time would not be checked against each other. */
  readonly #commitQueue = serialQueue();
  readonly #batches: DefinitionBatches;
  readonly #prepare: () => Promise<void>;
  readonly #prefetch: () => Promise<DefinitionContext>;
  /** The number of requests that may yet join the next batch. */
  #arriving = 0;

  constructor(deps: DefineDeps) {
    this.#deps = deps;
    this.#stage = definitionStager(deps);
    const gather = () => poll(() => this.#arriving === 0, GATHER_WAIT);
    this.#batches = new DefinitionBatches(deps, this.#commitQueue, gather);
    this.#prepare = coalesced(() => deps.records.prepare());
    this.#prefetch = coalesced(async () => {
      const [autostarting, replica] = await Promise.all([
        deps.hypervisor.autostarting(),
        replicaIfNeeded(deps),
      ]);
      return { autostarting, replica };
    });
  }

  /**
   * Resolves when a quorum has stored the definition.
   * Throws QuorateError. Unless that is REQUEST_TIMEOUT, nothing has changed then: no file is left, and the packet
   * filter and libvirt's autostart are as before.
   */
  async define(request: DefineRequest) {
    const deps = this.#deps;
    const all: Staged[] = [];
    const stage = async () => {
      const definition = await this.#stage(
        request.xml,
        request.running === true,
        request.basedOn !== undefined,
      );
      all.push(definition);
      return definition;
    };
    try {
      this.#arriving += 1;
      const { context, first, changes, doubts, ownBefore } = await this.#examine(request, stage).finally(
        () => {
          this.#arriving -= 1;
        },
      );
      const { replica } = context;
      const { name: vm } = first.parsed;
      // Adopting and restoring are only for new VMs, so they go on to their refusal.
      if (changes.length === 0 && request.running !== true && request.restored === undefined)
        return { ...answerFor(deps, first), ...(await earlierCommand(deps, vm)), changes };
      await refusePacemakerVm(deps, vm);
      const hasAutostart = context.autostarting.includes(vm);
      if (request.running !== true) {
        const submission = { request, staged: first, stageAgain: stage, hasAutostart, replica };
        const { entry, staged } = await this.#batches.commit(submission);
        request.committed?.(entry, staged.xml);
        return { ...answerFor(deps, staged, doubts), recorded: await confirmation(deps, entry), changes };
      }
      const { known, isNew } = await this.#commitLocally(request, context, () =>
        // The VM may have been redefined or snapshotted since this definition was completed, which makes it stale.
        deps.vmLoop.host.vms[vm]?.record?.definition === ownBefore ? Promise.resolve(first) : stage(),
      );
      if (isNew)
        await restoringAutostart(deps, known.parsed, hasAutostart, () => refuseRival(deps, vm, known.digest));
      all.pop()?.settle(true);
      await gateAcceptedVms(deps, [known.parsed]);
      // A running VM gets its host's record before the cluster's, or the master would take it for a stray instance.
      await poll(() => isSaved(deps, vm), SAVED_WAIT);
      await recordAdopted(deps, vm);
      return { ...answerFor(deps, known, doubts), changes };
    } finally {
      for (const each of all) each.settle(isReferenced(deps, each));
    }
  }

  /** Returns what `define` would change, and changes nothing. Throws QuorateError if the definition would be refused. */
  async check(request: DefinitionCommand) {
    const deps = this.#deps;
    await this.#prepare();
    const prefetched = await this.#prefetch();
    const known = await this.#stage(request.xml, false);
    try {
      const changes = await changesOf(deps, request, known, prefetched);
      const doubts = await askLibvirt(deps, request, known, changes);
      if (changes.length > 0) {
        await refusePacemakerVm(deps, known.parsed.name);
        await decideDefinition(deps, request, known, await readOtherVms(deps, prefetched.replica));
        await refuseForInstance(deps, known.parsed, knownRecord(deps, known.parsed.name));
      }
      const replaces = changes.includes("definition") ? await replacedParts(deps, known.parsed) : [];
      return {
        ...answerFor(deps, known, doubts),
        changes,
        replaces,
        outdated: known.outdated.map(printable),
      };
    } finally {
      known.settle(isReferenced(deps, known));
    }
  }

  /** Stages the definition, and finds out what it would change. */
  async #examine(request: DefineRequest, stage: () => Promise<Staged>) {
    const deps = this.#deps;
    await this.#prepare();
    const { vms } = deps.vmLoop.host;
    const [context, first] = await bothSettled(this.#prefetch(), stage());
    const { name: vm } = first.parsed;
    await poll(() => !hasJustEnded(deps, vm), ENDED_WAIT);
    const changes = await changesOf(deps, request, first, context);
    const doubts = await askLibvirt(deps, request, first, changes);
    return { context, first, changes, doubts, ownBefore: vms[vm]?.record?.definition };
  }

  #commitLocally(request: DefineRequest, context: DefinitionContext, current: () => Promise<Staged>) {
    return this.#commitQueue(async () => {
      const undo = new AsyncDisposableStack();
      try {
        const known = await current();
        return { known, isNew: await defineLocally(this.#deps, request, known, { ...context, undo }) };
      } catch (error) {
        await undoIfRefused(this.#deps, undo, error);
        throw error;
      }
    });
  }
}

/** An edit and a running VM come from libvirt, and a backup is restored whatever this host can run. */
async function askLibvirt(
  deps: DefineDeps,
  request: DefineRequest,
  known: Staged,
  changes: DefinitionChange[],
) {
  const isExempt =
    request.basedOn !== undefined || request.running === true || request.restored !== undefined;
  if (isExempt || !(changes.includes("new") || changes.includes("definition"))) return [];
  return await refuseRejected(deps.hypervisor.resources, known.parsed.name, known.xml);
}

/** A repeated command reports the outcome of the first one, which the VM's host may still not have confirmed. */
async function earlierCommand(deps: DefineDeps, vm: string) {
  const desired = desiredOf(deps.records.desired, vm);
  return desired === undefined ? {} : { recorded: await confirmation(deps, desired) };
}

function answerFor(
  deps: DefineDeps,
  { xml, parsed, warnings: ofStorage }: Pick<Staged, "xml" | "parsed" | "warnings">,
  doubts: string[] = [],
) {
  const warnings = [
    ...doubts,
    ...ofStorage.map(printable),
    ...ownUserWarnings(xml),
    ...migrationWarnings(xml),
    ...networkWarnings(deps, parsed),
  ];
  return {
    vm: parsed.name,
    obstacles: [...parsed.obstacles],
    ...(parsed.obstacles.length > 0 && { replicable: hasReplicableDisks(parsed.disks) }),
    elsewhere: [...parsed.elsewhere],
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}

function networkWarnings(deps: DefineDeps, parsed: VmDefinition): string[] {
  const { name: vm } = parsed;
  const { keepsNetworks } = knownRecord(deps, vm) ?? networkDefault(commandView(deps.vmLoop, []));
  const { hostNetworks } = relocatabilityOf(parsed);
  const kept = keptNetworksOf({ vm, hostNetworks, keepsNetworks }, deps.vmLoop.host.config.rules);
  if (kept.length === 0) return [];
  return [printable(`it stays on its host, because ${hostNetworksText(kept)}. ${leaveNetworkHint(vm)}`)];
}

/**
 * Like `Promise.all`, but waits for both even if one rejects, so that nothing is written after the command has failed.
 */
async function bothSettled<First, Second>(first: Promise<First>, second: Promise<Second>) {
  await Promise.allSettled([first, second]);
  return await Promise.all([first, second]);
}

/** A definition contains its VM's name, so no other VM's record can refer to it. */
function isReferenced({ inventory }: DefineDeps, { digest, parsed }: Staged): boolean {
  const record = inventory.find(parsed.name)?.record;
  return record?.definition === digest || record?.started?.definition === digest;
}

/** The record of a forgotten VM with that name does not count. */
function isSaved({ vmLoop }: DefineDeps, vm: string): boolean {
  return (vmLoop.host.vms[vm]?.saved?.wanted ?? "undefined") !== "undefined";
}

function hasJustEnded({ vmLoop }: DefineDeps, vm: string): boolean {
  return vmLoop.host.unmanagedDomains[vm]?.state === "ended";
}
