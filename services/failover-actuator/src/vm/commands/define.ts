import { randomUUID } from "node:crypto";
import { setImmediate as yieldToEventLoop, setTimeout as delay } from "node:timers/promises";
import {
  type FirmwareContent,
  isOutcomeUnknown,
  lostParts,
  printable,
  QuorateError,
  type VmRecord,
} from "@quorate/contracts";
import { desiredOf, outdatedDiskWarnings, type StoredRecord } from "@quorate/core-vm";
import { coalesced, keepSnapshots, restoreDisks, type VmDefinition, ownUserWarnings } from "@quorate/host";
import { resolveDefinition, restoreBootFiles } from "@quorate/host/resources";
import { decideDefinition, type DefinitionCommand, recordAdopted } from "./cluster-define.ts";
import { type StagedDefinition } from "../inventory/definitions.ts";
import type { VmComponents } from "../components.ts";
import { basisOf, confirmation, recordCommand, requireRecords } from "./record-command.ts";
import { refuseClash, refuseRival } from "./clashes.ts";
import { defineLocally, refuseAnotherUser, restoringAutostart, unmanagedError } from "./define-locally.ts";
import { changesOf } from "./definition-changes.ts";
import { partsOf } from "./export.ts";
import type { Undo } from "../firmware/firmware-sync.ts";
import { withGatedPorts } from "../gates/port-marks.ts";

/** How long a definition waits for this host to finish with an unmanaged domain that has just ended. */
const ENDED_WAIT_MS = 3000;
const ENDED_POLL_MS = 20;

interface DefineRequest extends DefinitionCommand {
  readonly running?: boolean | undefined;
  readonly firmware?: readonly FirmwareContent[] | undefined;
}

/** The data that a definition needs from libvirt and from other hosts. It is fetched before the serialised section. */
interface Prefetched {
  readonly autostarting: readonly string[];
  readonly replica: readonly StoredRecord[];
}

interface Staged extends StagedDefinition {
  /** The digest of the VM's definition from which this one took its UUID and snapshots. */
  readonly completedBy: string | undefined;
  /** What the VM's storage still needs. */
  readonly warnings: readonly string[];
  /** Those of the warnings that name a disk with old data. */
  readonly outdated: readonly string[];
}

/**
 * Handles `vm define`. Only the check for clashes and the resulting write are serialised. The waits for the disk,
 * libvirt and other processes overlap, so that many commands can run at once.
 */
export class Definer {
  readonly #components: VmComponents;
  readonly #parseQueue = serialQueue();
  readonly #commitQueue = serialQueue();
  readonly #prefetch: () => Promise<Prefetched>;

  constructor(components: VmComponents) {
    this.#components = components;
    this.#prefetch = coalesced(async () => {
      const [autostarting, replica] = await Promise.all([
        components.hypervisor.autostarting(),
        components.replicas.records(),
      ]);
      return { autostarting, replica: replica ?? [] };
    });
  }

  /**
   * Resolves when a quorum has stored the definition. Without the cluster's records, it resolves when the definition is
   * on this host's disk and has been reported to the others.
   * Throws QuorateError. Unless that is REQUEST_TIMEOUT, nothing has changed then: no file is left, and the packet
   * filter and libvirt's autostart are as before.
   */
  async define(request: DefineRequest) {
    const components = this.#components;
    const isShared = await components.records.prepare();
    if (request.node !== undefined || request.restored !== undefined) requireRecords(isShared);
    const { vms } = components.vmLoop.host;
    const staged: StagedDefinition[] = [];
    const stage = async () => {
      const definition = await this.#stage(request.xml, request.running === true);
      staged.push(definition);
      return definition;
    };
    try {
      const [prefetched, first] = await bothSettled(this.#prefetch(), stage());
      const { name: vm } = first.parsed;
      await untilEndedIsGone(components, vm);
      const changes = await changesOf(components, request, first, { ...prefetched, isShared });
      // Adopting and restoring are only for new VMs, so they go on to their refusal.
      if (changes.length === 0 && request.running !== true && request.restored === undefined)
        return { ...answerFor(first), ...(await earlierCommand(components, vm, isShared)), changes };
      if (isShared && request.running !== true)
        return { ...(await this.#record(request, prefetched, first, stage)), changes };
      const hasAutostart = prefetched.autostarting.includes(vm);
      const { digest, xml, parsed, warnings, isNew } = await this.#commit(async (undo) => {
        // The VM may have been redefined or snapshotted since this definition was completed, which makes it stale.
        const isOld = components.vmLoop.host.vms[vm]?.record?.definition !== vms[vm]?.record?.definition;
        const known = isOld ? await stage() : first;
        return { ...known, isNew: await defineLocally(components, request, known, { ...prefetched, undo }) };
      });
      if (isNew)
        await restoringAutostart(components, vm, hasAutostart, () => refuseRival(components, vm, digest));
      staged.pop()?.settle(true);
      await gateAcceptedVm(components, vm, parsed);
      // A running VM gets its host's record before the cluster's, or the master would take it for a stray instance.
      if (isShared) await recordAdopted(components, vm);
      return { ...answerFor({ xml, parsed, warnings }), changes };
    } finally {
      for (const each of staged) each.settle(isReferenced(components, each.digest));
    }
  }

  /** Returns what `define` would change, and changes nothing. Throws QuorateError if the definition would be refused. */
  async check(request: DefinitionCommand) {
    const components = this.#components;
    const isShared = await components.records.prepare();
    if (request.node !== undefined) requireRecords(isShared);
    const prefetched = await this.#prefetch();
    const known = await this.#stage(request.xml, false);
    try {
      const changes = await changesOf(components, request, known, { ...prefetched, isShared });
      if (changes.length > 0) {
        if (isShared) await decideDefinition(components, request, known, prefetched.replica);
        else await refuseClash(components, known.parsed, prefetched.replica);
        await refuseForInstance(components, known.parsed);
      }
      const replaces = changes.includes("definition") ? await replacedParts(components, known.parsed) : [];
      return { ...answerFor(known), changes, replaces, outdated: known.outdated.map(printable) };
    } finally {
      known.settle(isReferenced(components, known.digest));
    }
  }

  /**
   * Commits the definition to a quorum. The VM's host applies it from the cluster's records, even if that is this host.
   */
  async #record(
    request: DefineRequest,
    { autostarting, replica }: Prefetched,
    first: Staged,
    stage: () => Promise<Staged>,
  ) {
    const components = this.#components;
    const { name: vm } = first.parsed;
    const hasAutostart = autostarting.includes(vm);
    let known = first;
    let isAutostartOff = false;
    const decide = async (undo: Undo) => {
      if (knownRecord(components, vm)?.definition !== known.completedBy) known = await stage();
      const before = knownRecord(components, vm);
      const write = await decideDefinition(components, request, known, replica);
      const isNew = before === null || before.wanted === "undefined";
      await refuseForInstance(components, known.parsed, before);
      // A host whose packet filter does not work accepts no VM.
      await components.ruleset.load();
      // Autostart is turned off before the record is written, or a crash could leave a managed VM that libvirt starts
      // at boot.
      isAutostartOff ||= hasAutostart;
      if (hasAutostart) await components.hypervisor.setAutostart(vm, false);
      // The firmware state is stored after all checks but before the record, because the VM may start on another host
      // at once.
      if (request.restored !== undefined)
        await components.firmware.restore(known.xml, undo, request.firmware ?? []);
      else if (isNew && write.desired.node === components.vmLoop.host.config.node)
        await components.firmware.adopt(known.xml, undo);
      return [write] as const;
    };
    const [entry] = await this.#commit((undo) =>
      recordCommand(components, "definition", () => decide(undo)),
    ).catch((error: unknown) =>
      restoringAutostart(components, vm, isAutostartOff, () => Promise.reject(error)),
    );
    const { parsed } = known;
    const recorded = await confirmation(components, entry);
    if (entry.node === components.vmLoop.host.config.node) await gateAcceptedVm(components, vm, parsed);
    return { ...answerFor(known), recorded };
  }

  /** Runs `act` when no other does. If it is refused, the firmware state that it has stored is taken back. */
  #commit<Result>(act: (undo: Undo) => Promise<Result>): Promise<Result> {
    return this.#commitQueue(async () => {
      const undo = new AsyncDisposableStack();
      try {
        return await act(undo);
      } catch (error) {
        const failed = (failure: unknown) =>
          this.#components.logFailure(failure, "a refused VM's firmware state stays stored");
        if (!isOutcomeUnknown(error)) await undo.disposeAsync().catch(failed);
        throw error;
      }
    });
  }

  /** Completes the definition and writes it to disk. */
  async #stage(request: string, isRunning: boolean): Promise<Staged> {
    const { definitions } = this.#components;
    const before = this.#components.records.desired;
    const { xml, parsed, warnings, outdated } = await this.#parseQueue(async () => {
      // Parsing blocks the event loop, which also renews the leases, so it yields before each definition.
      await yieldToEventLoop();
      const resolved = await resolveDefinition(
        // `virsh dumpxml` of a running VM has the paths of that instance.
        restoreDisks(request),
        "the definition",
        this.#components.hypervisor.resources,
      );
      const marked = await withGatedPorts(resolved, this.#components, isRunning);
      const complete = await definitions.complete(marked, "the definition", (name) =>
        uuidOf(this.#components, name),
      );
      const { name } = definitions.read(complete, "the definition");
      const current = await currentDefinition(this.#components, name);
      // The new definition's file may predate the VM's snapshot overlays.
      const layered = (current === null ? null : keepSnapshots(complete, current)) ?? complete;
      const followed = current === null ? layered : restoreBootFiles(layered, current);
      const recognised = await this.#components.storage.recognise(followed, { before: current ?? "" });
      const whole = definitions.withConfig(recognised.xml);
      const definition = definitions.read(whole, "the definition");
      const added = definition.disks.flatMap(({ source }) =>
        current?.includes(source) === true ? [] : source,
      );
      const outdated = outdatedDiskWarnings(this.#components.records.replications.values(), added);
      return { xml: whole, parsed: definition, warnings: [...recognised.warnings, ...outdated], outdated };
    });
    // If the record changed during the completion, the empty digest forces another completion.
    const isSame =
      desiredOf(before, parsed.name) === desiredOf(this.#components.records.desired, parsed.name);
    const completedBy = isSame ? knownRecord(this.#components, parsed.name)?.definition : "";
    return { ...(await definitions.stage(xml, parsed)), completedBy, warnings, outdated };
  }
}

/** Lists the UUID and the written disks that the VM has and the new definition lacks. */
async function replacedParts(components: VmComponents, parsed: VmDefinition): Promise<string[]> {
  const record = knownRecord(components, parsed.name);
  // A lost definition has no text to compare with.
  if (record === null || (await currentDefinition(components, parsed.name)) === null) return [];
  const { parsed: before } = await components.definitions.find(record.definition, components.otherNodes());
  return before === null ? [] : lostParts(partsOf(before), partsOf(parsed)).map(printable);
}

/** Refuses a definition that does not fit the instance that runs under its name, or that the gates cannot hold. */
async function refuseForInstance(
  components: VmComponents,
  parsed: VmDefinition,
  before = knownRecord(components, parsed.name),
): Promise<void> {
  const { name: vm, uuid } = parsed;
  const instance = components.vmLoop.host.vms[vm]?.instance ?? null;
  const isNew = before === null || before.wanted === "undefined";
  if (isNew && instance !== null) throw unmanagedError(vm, before === null);
  if (!isNew && before.released === null) await refuseAnotherUser(components, before, uuid);
  components.ruleset.check(vm, parsed);
}

/** A repeated command reports the outcome of the first one, which the VM's host may still not have confirmed. */
async function earlierCommand(components: VmComponents, vm: string, isShared: boolean) {
  const desired = isShared ? desiredOf(components.records.desired, vm) : undefined;
  return desired === undefined ? {} : { recorded: await confirmation(components, desired) };
}

function answerFor({ xml, parsed, warnings: ofStorage }: Pick<Staged, "xml" | "parsed" | "warnings">) {
  const warnings = [...ofStorage.map(printable), ...ownUserWarnings(xml)];
  return {
    ...{ vm: parsed.name, obstacles: [...parsed.obstacles], elsewhere: [...parsed.elsewhere] },
    ...(warnings.length === 0 ? {} : { warnings }),
  };
}

/**
 * Like `Promise.all`, but waits for both even if one rejects, so that nothing is written after the command has failed.
 */
async function bothSettled<First, Second>(first: Promise<First>, second: Promise<Second>) {
  await Promise.allSettled([first, second]);
  return await Promise.all([first, second]);
}

function isReferenced({ inventory }: VmComponents, digest: string): boolean {
  return inventory
    .all()
    .some(({ record }) => record.definition === digest || record.started?.definition === digest);
}

async function untilEndedIsGone({ vmLoop }: VmComponents, vm: string): Promise<void> {
  const endMs = performance.now() + ENDED_WAIT_MS;
  const hasJustEnded = () => {
    const instance = vmLoop.host.vms[vm]?.instance;
    return instance?.state === "ended" && instance.placement === null;
  };
  while (hasJustEnded() && performance.now() < endMs) await delay(ENDED_POLL_MS);
}

/**
 * The record is written by now, so a failure is only logged. The VM's start loads the filter again and reports any
 * error.
 */
async function gateAcceptedVm({ ruleset, logFailure }: VmComponents, vm: string, parsed: VmDefinition) {
  try {
    ruleset.addVm(vm, parsed);
    await ruleset.load();
  } catch (error) {
    logFailure(error, `${vm} is not in the packet filter yet`);
  }
}

/** The record that a new definition of this name changes. Without the cluster's records that is only ever this host's. */
function knownRecord(components: VmComponents, vm: string): VmRecord | null {
  const record = components.records.isInUse
    ? basisOf(components, vm, []).current?.record
    : components.vmLoop.host.vms[vm]?.record;
  return record ?? null;
}

/** Returns the UUID for a definition that has none: the VM's current UUID, or a random one for a new VM. */
async function uuidOf(components: VmComponents, vm: string): Promise<string> {
  const record = knownRecord(components, vm);
  if (record === null || record.wanted === "undefined") return randomUUID();
  const { started, definition } = record;
  const known = await components.definitions.find(definition, components.otherNodes());
  if (known.parsed !== null) return known.parsed.uuid;
  return (await components.definitions.get(started?.definition ?? definition, components.otherNodes())).parsed
    .uuid;
}

/**
 * Returns the XML that a new definition replaces, or null if there is none.
 * It is the source of the VM's snapshot overlays, not the record: a record names only snapshots that are local to this
 * host, and none at all once a master of the released version has issued an order from it.
 */
async function currentDefinition(components: VmComponents, vm: string): Promise<string | null> {
  const record = knownRecord(components, vm);
  if (record === null || record.wanted === "undefined") return null;
  try {
    return (await components.definitions.find(record.definition, components.otherNodes())).xml;
  } catch (error) {
    // A definition that no host has any more is replaced by the new one, unless the record shows a snapshot overlay.
    const isLost = error instanceof QuorateError && error.code === "DEFINITION_MISSING";
    if (!isLost || (record.snapshot ?? null) !== null) throw error;
    return null;
  }
}

/**
 * Returns a function that runs actions one at a time. Two concurrent definitions would not be checked against each
 * other.
 */
function serialQueue() {
  let last: Promise<unknown> = Promise.resolve();
  return <Answer>(act: () => Promise<Answer>): Promise<Answer> => {
    const queued = last.then(act);
    last = queued.catch(() => undefined);
    return queued;
  };
}
