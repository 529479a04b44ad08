import { randomUUID } from "node:crypto";
import { setImmediate as nextTurn, setTimeout as delay } from "node:timers/promises";
import { type FirmwareContent, QuorateError, quotedForShell, type VmRecord } from "@quorate/contracts";
import { desiredOf } from "@quorate/core-failover";
import { givenDevices, keepSnapshots, type VmDefinition, ownUserWarnings } from "@quorate/host";
import { resolveDefinition } from "@quorate/host/resources";
import { decideDefinition, type DefinitionCommand, recordAdopted } from "./cluster-define.ts";
import { type KnownDefinition, settingsOfDefinition, type StagedDefinition } from "./definitions.ts";
import type { KeptRecord } from "./inventory.ts";
import type { VmParts } from "./machine-parts.ts";
import { basisOf, confirmation, recordCommand, requireRecords } from "./record-command.ts";
import { refuseClash, refuseLateName, refuseRival } from "./refuse-clash.ts";
import { withGatedPorts } from "./port-marks.ts";

/** How long a definition waits for this host to finish with an unmanaged domain that has just ended. */
const ENDED_WAIT_MS = 3000;
const ENDED_POLL_MS = 20;

interface Asked extends DefinitionCommand {
  readonly running?: boolean | undefined;
  readonly firmware?: readonly FirmwareContent[] | undefined;
}

/** The data that a definition needs from libvirt and from other hosts. It is fetched before the serialised section. */
interface Heard {
  readonly autostarting: readonly string[];
  readonly replica: readonly KeptRecord[];
}

interface Staged extends StagedDefinition {
  /** The digest of the VM's definition from which this one took its UUID and snapshots. */
  readonly completedBy: string | undefined;
}

/**
 * Handles `vm define`. Only the check for clashes and the resulting write are serialised. The waits for the disk,
 * libvirt and other processes overlap, so that many commands can run at once.
 */
export class Definer {
  readonly #room: VmParts;
  readonly #reading = oneByOne();
  readonly #taking = oneByOne();
  readonly #hear: () => Promise<Heard>;

  constructor(room: VmParts) {
    this.#room = room;
    this.#hear = together(async () => {
      const [autostarting, replica] = await Promise.all([
        room.hypervisor.autostarting(),
        room.replicas.records(),
      ]);
      return { autostarting, replica: replica ?? [] };
    });
  }

  /**
   * Resolves when a quorum has stored the definition. Without the cluster's records, it resolves when the definition is
   * on this host's disk and has been reported to the others.
   * Throws QuorateError, and nothing has changed then: no file is left, and the packet filter and libvirt's autostart
   * are as before.
   */
  async define(asked: Asked) {
    const room = this.#room;
    const isShared = await room.records.prepare();
    if (asked.node !== undefined || asked.restored !== undefined) requireRecords(isShared);
    const { vms } = room.machines.host;
    const staged: StagedDefinition[] = [];
    const stage = async () => {
      const definition = await this.#stage(asked.xml, asked.running === true);
      staged.push(definition);
      return definition;
    };
    try {
      const [heard, first] = await bothSettled(this.#hear(), stage());
      const { name: vm } = first.meaning;
      await untilEndedIsGone(room, vm);
      if (isShared && asked.running !== true) return await this.#record(asked, heard, first, stage);
      const hasAutostart = heard.autostarting.includes(vm);
      const { digest, xml, meaning, isNew } = await this.#taking(async () => {
        // The VM may have been redefined or snapshotted since this definition was completed, which makes it stale.
        const isOld = room.machines.host.vms[vm]?.record?.definition !== vms[vm]?.record?.definition;
        const known = isOld ? await stage() : first;
        return { ...known, isNew: await takeIn(room, asked, known, heard) };
      });
      if (isNew) await restoringAutostart(room, vm, hasAutostart, () => refuseRival(room, vm, digest));
      staged.pop()?.settle(true);
      await holdAccepted(room, vm, meaning);
      // A running VM gets its host's record before the cluster's, or the master would take it for a stray instance.
      if (isShared) await recordAdopted(room, vm);
      return await answerFor({ xml, meaning });
    } finally {
      for (const each of staged) each.settle(isReferenced(room, each.digest));
    }
  }

  /**
   * Commits the definition to a quorum. The VM's host applies it from the cluster's records, even if that is this host.
   */
  async #record(asked: Asked, { autostarting, replica }: Heard, first: Staged, stage: () => Promise<Staged>) {
    const room = this.#room;
    const { name: vm } = first.meaning;
    const hasAutostart = autostarting.includes(vm);
    let known = first;
    let isAutostartOff = false;
    const decide = async () => {
      if (knownRecord(room, vm)?.definition !== known.completedBy) known = await stage();
      const before = knownRecord(room, vm);
      const write = await decideDefinition(room, asked, known, replica);
      const copy = room.machines.host.vms[vm]?.copy ?? null;
      const isNew = before === null || before.wanted === "undefined";
      if (isNew && copy !== null) throw runsUnmanaged(vm, before === null);
      if (!isNew && before.released === null) await refuseAnotherUser(room, before, known.meaning.uuid);
      room.holder.check(vm, known.meaning);
      // A host whose packet filter does not work accepts no VM.
      await room.holder.load();
      // Autostart is turned off before the record is written, or a crash could leave a managed VM that libvirt starts
      // at boot.
      isAutostartOff ||= hasAutostart;
      if (hasAutostart) await room.hypervisor.setAutostart(vm, false);
      // The firmware state is stored after all checks but before the record, because the VM may start on another host
      // at once.
      if (asked.restored !== undefined) await room.firmware.restore(known.xml, asked.firmware ?? []);
      else if (isNew && write.desired.node === room.machines.host.config.node)
        await room.firmware.adopt(known.xml);
      return [write] as const;
    };
    const [entry] = await this.#taking(() => recordCommand(room, "definition", decide)).catch(
      (error: unknown) => restoringAutostart(room, vm, isAutostartOff, () => Promise.reject(error)),
    );
    const { meaning } = known;
    const recorded = await confirmation(room, entry);
    if (entry.node === room.machines.host.config.node) await holdAccepted(room, vm, meaning);
    return { ...(await answerFor(known)), recorded };
  }

  /** Completes the definition and writes it to disk. */
  async #stage(asked: string, isRunning: boolean): Promise<Staged> {
    const { definitions } = this.#room;
    const before = this.#room.records.desired;
    const { xml, meaning } = await this.#reading(async () => {
      // Parsing blocks the event loop, which also renews the leases, so it yields before each definition.
      await nextTurn();
      const resolved = await resolveDefinition(asked, "the definition", this.#room.hypervisor.resources);
      const marked = await withGatedPorts(resolved, this.#room, isRunning);
      const complete = await definitions.complete(marked, "the definition", (name) =>
        uuidOf(this.#room, name),
      );
      const whole = definitions.fit(complete);
      const read = definitions.read(whole, "the definition");
      const followed = await withSnapshots(this.#room, read.name, whole);
      if (followed === null) return { xml: whole, meaning: read };
      const xml = definitions.fit(followed);
      return { xml, meaning: definitions.read(xml, "the definition") };
    });
    // If the record changed during the completion, the empty digest forces another completion.
    const isSame = desiredOf(before, meaning.name) === desiredOf(this.#room.records.desired, meaning.name);
    const completedBy = isSame ? knownRecord(this.#room, meaning.name)?.definition : "";
    return { ...(await definitions.stage(xml, meaning)), completedBy };
  }
}

async function answerFor({ xml, meaning }: Pick<KnownDefinition, "xml" | "meaning">) {
  const warnings = await ownUserWarnings(xml, meaning);
  return {
    ...{ vm: meaning.name, obstacles: [...meaning.obstacles], elsewhere: [...meaning.elsewhere] },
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

function isReferenced({ inventory }: VmParts, digest: string): boolean {
  return inventory
    .all()
    .some(({ record }) => record.definition === digest || record.started?.definition === digest);
}

async function untilEndedIsGone({ machines }: VmParts, vm: string): Promise<void> {
  const endMs = performance.now() + ENDED_WAIT_MS;
  const hasJustEnded = () => {
    const copy = machines.host.vms[vm]?.copy;
    return copy?.state === "ended" && copy.placement === null;
  };
  while (hasJustEnded() && performance.now() < endMs) await delay(ENDED_POLL_MS);
}

/**
 * The record is written by now, so a failure is only logged. The VM's start loads the filter again and reports any
 * error.
 */
async function holdAccepted({ holder, complain }: VmParts, vm: string, meaning: VmDefinition) {
  try {
    holder.hold(vm, meaning);
    await holder.load();
  } catch (error) {
    complain(error, `${vm} is not in the packet filter yet`);
  }
}

/** Turns libvirt's autostart on again if `act` refuses the command and the domain had it. */
async function restoringAutostart<Result>(
  { hypervisor, complain }: VmParts,
  vm: string,
  hadAutostart: boolean,
  act: () => Promise<Result>,
): Promise<Result> {
  try {
    return await act();
  } catch (error) {
    if (hadAutostart)
      await hypervisor
        .setAutostart(vm, true)
        .catch((failure: unknown) =>
          complain(failure, `the autostart of ${vm} could not be turned on again`),
        );
    throw error;
  }
}

/**
 * Defines the VM in this host's own records. Returns whether it is new, and so must be checked against other hosts'
 * records.
 */
async function takeIn(
  room: VmParts,
  { prio, wanted, running: isRunning, anywhere, by }: Asked,
  { digest, xml, meaning }: KnownDefinition,
  { autostarting, replica }: Heard,
): Promise<boolean> {
  const { name: vm, uuid } = meaning;
  const after = await refuseClash(room, meaning, replica);
  const { record = null, copy = null } = room.machines.host.vms[vm] ?? {};
  // A forgotten VM that is defined again counts as new.
  const known = record?.wanted === "undefined" ? null : record;
  if (known !== null && copy !== null) await refuseAnotherUser(room, known, uuid);
  const isTaken = isRunning === true && record === null && after === null && copy?.state === "running";
  if (known === null && copy !== null && !isTaken) throw runsUnmanaged(vm, record === null && after === null);
  room.holder.check(vm, meaning);
  // A host whose packet filter does not work accepts no VM.
  await room.holder.load();
  if (known === null) await room.firmware.adopt(xml, { isRunning: isTaken });
  const running = isTaken ? await startedOutside(room, vm, { digest, xml }) : undefined;
  const hasAutostart = autostarting.includes(vm);
  await restoringAutostart(room, vm, hasAutostart, async () => {
    // Autostart is turned off before the record is written, or a crash could leave a managed VM that libvirt starts at
    // boot.
    if (hasAutostart) await room.hypervisor.setAutostart(vm, false);
    // There is no await between this check and the record, so another host's record cannot arrive in between.
    if (known === null && after === null) refuseLateName(room, vm);
    room.machines.toHost({
      kind: "define",
      after,
      ...(running === undefined ? {} : { running }),
      record: {
        vm,
        ...settingsOfDefinition({ digest, xml, meaning }),
        prio: prio ?? known?.prio ?? 0,
        wanted: wanted ?? known?.wanted ?? "running",
        ...(known === null && !isTaken && anywhere !== true
          ? { firstNode: room.machines.host.config.node }
          : {}),
      },
      by: by ?? null,
    });
    if (after !== null && room.machines.host.vms[vm]?.record?.definition !== digest) {
      const message = `${vm} was not accepted yet: this host is still busy with an earlier command for it.`;
      throw new QuorateError("MACHINE_BUSY", message, "Try again in a moment.");
    }
  });
  return known === null;
}

function runsUnmanaged(vm: string, canBeAdopted: boolean): QuorateError {
  const name = quotedForShell(vm);
  return new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs here, but was not started by Quorate, which therefore cannot cut it off.`,
    canBeAdopted
      ? `To manage it without a restart: quorate vm adopt ${name}. Or shut it down (virsh shutdown ${name}) and define it again; then it is started.`
      : `Shut it down (virsh shutdown ${name}) and define it again; then it is started.`,
  );
}

/** The record that a new definition of this name changes. Without the cluster's records that is only ever this host's. */
function knownRecord(room: VmParts, vm: string): VmRecord | null {
  const record = room.records.isInUse
    ? basisOf(room, vm, []).current?.record
    : room.machines.host.vms[vm]?.record;
  return record ?? null;
}

/** Describes an adopted instance for its record. It is not gated until it is live-migrated or restarted. */
async function startedOutside(
  { hypervisor }: VmParts,
  vm: string,
  { digest, xml }: { digest: string; xml: string },
): Promise<NonNullable<VmRecord["started"]>> {
  const [live] = await hypervisor.live([vm]);
  if (live === undefined)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} has just ended.`,
      "Define it (quorate vm define); then it is started.",
    );
  return { definition: digest, gated: false, given: [...givenDevices(live.xml, xml).names] };
}

/** Returns the UUID for a definition that has none: the VM's current UUID, or a random one for a new VM. */
async function uuidOf(room: VmParts, vm: string): Promise<string> {
  const record = knownRecord(room, vm);
  if (record === null || record.wanted === "undefined") return randomUUID();
  const { started, definition } = record;
  const known = await room.definitions.find(definition, room.otherNodes());
  if (known.meaning !== null) return known.meaning.uuid;
  return (await room.definitions.get(started?.definition ?? definition, room.otherNodes())).meaning.uuid;
}

/**
 * Carries the VM's snapshot overlays over to a new definition, whose file may predate them. Returns null if there are
 * none.
 * The current definition is the source, not the record: a record names only snapshots that are local to this host, and
 * none at all once a master of the released version has issued an order from it.
 */
async function withSnapshots(room: VmParts, vm: string, xml: string): Promise<string | null> {
  const record = knownRecord(room, vm);
  if (record === null || record.wanted === "undefined") return null;
  try {
    const known = await room.definitions.find(record.definition, room.otherNodes());
    return keepSnapshots(xml, known.xml);
  } catch (error) {
    // A definition that no host has any more is replaced by the new one, unless the record shows a snapshot overlay.
    const isLost = error instanceof QuorateError && error.code === "DEFINITION_MISSING";
    if (!isLost || (record.snapshot ?? null) !== null) throw error;
    return null;
  }
}

/**
 * Refuses to change a running VM's UUID. The UUID determines the user by which the kernel recognises the VM's
 * connections, so a change would cut them off.
 */
async function refuseAnotherUser(room: VmParts, { vm, definition, started }: VmRecord, uuid: string) {
  const { meaning } = await room.definitions.find(started?.definition ?? definition, room.otherNodes());
  // No instance can have been started from an unreadable definition.
  if (meaning === null || meaning.uuid === uuid) return;
  throw new QuorateError(
    "MACHINE_BUSY",
    `${vm} runs with the UUID ${meaning.uuid}, not ${uuid}, which cannot change while it runs.`,
    `Keep the UUID, or stop it first: quorate vm stop ${quotedForShell(vm)}`,
  );
}

/**
 * Returns a function that runs actions one at a time. Two concurrent definitions would not be checked against each
 * other.
 */
function oneByOne() {
  let last: Promise<unknown> = Promise.resolve();
  return <Answer>(act: () => Promise<Answer>): Promise<Answer> => {
    const turn = last.then(act);
    last = turn.catch(() => undefined);
    return turn;
  };
}

/**
 * Coalesces calls: all calls made while a request is running share the next request, so no caller gets a stale result.
 */
function together<Answer>(ask: () => Promise<Answer>): () => Promise<Answer> {
  let running: Promise<unknown> = Promise.resolve();
  let next: Promise<Answer> | null = null;
  return () => {
    next ??= running.then(() => {
      next = null;
      const answer = ask();
      running = answer.catch(() => undefined);
      return answer;
    });
    return next;
  };
}
