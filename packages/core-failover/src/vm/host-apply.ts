import { assertNever, type InstanceState, quotedForShell, type VmId } from "@quorate/contracts";
import { renews } from "./host-gates.ts";
import { forgetWatchdogTroubles } from "./host-watchdog.ts";
import {
  type InstanceEnd,
  ENDLESS_US,
  factsFor,
  isGateClosed,
  isUnmanaged,
  isUnprotected,
  leaseVerdict,
  RELAPSE_FORGIVEN_US,
  type SeenInstance,
  setSuspended,
  type VmFacts,
  type VmOperation,
  type VmOutcome,
  type VmTurn,
} from "./host-state.ts";
import type { StepError } from "../step.ts";
import { clearTrouble, count, land, noteTrouble } from "../turn.ts";
import { cancellationOf } from "./host-migration.ts";

/** QEMU's NBD client doubles the time between its attempts to reconnect, up to 16 s, and fails requests meanwhile. */
const RECONNECT_US = 20_000_000;
/** Keeps the wait before a resume at 400 ms, so that the guest runs soon after QEMU has reconnected. */
const EXPECTED_RELAPSES_MAX = 3;

type Outcome<Kind> = VmOutcome & { kind: Kind };

/** Takes the answer to one step. An answer to a step nobody waits for is dropped. */
export function takeVmOutcome(turn: VmTurn, id: number, outcome: VmOutcome): void {
  const { state } = turn;
  const landed = land(state, id);
  if (landed === null) return;
  const { key, operation } = landed;
  if (outcome.kind === "failed") {
    // A migration that this host cancelled is no fault of the host.
    const cancellation = cancellationOf(state, operation);
    if (cancellation !== null) return applyFailed(turn, operation, cancellation);
    // A shut voids the renewal under way. The gates of other machines must not wait for that as for a fault.
    if (!operation.overtaken) noteTrouble(turn, key, operation.step.kind, outcome.error);
    return applyFailed(turn, operation, outcome.error);
  }
  clearTrouble(state, key, operation.step.kind);
  switch (outcome.kind) {
    case "done":
      if (outcome.forced === true) noteForced(turn, operation);
      return applyDone(turn, operation);
    case "copies-seen":
      return applyInstancesSeen(turn, operation, outcome);
    case "gates-seen":
      return applyGatesSeen(turn, outcome);
    case "renewed":
      return applyRenewed(turn, operation, outcome.leaseEndUs);
    case "armed":
      turn.state.watchdogLooked = true;
      forgetWatchdogTroubles(turn);
      // From when it was asked for: it was fed then, or later.
      turn.state.watchdog = { timeoutUs: outcome.timeoutUs, fedAtUs: operation.startedAtUs };
      return;
    default:
      assertNever(outcome);
  }
}

function applyDone(turn: VmTurn, operation: VmOperation): void {
  const { step } = operation;
  switch (step.kind) {
    case "inspect-copies":
    case "inspect-gates":
    case "renew-gates":
    case "receive-copy":
    case "cancel-migration":
    case "announce-copy":
    case "arm-watchdog":
      // These answer with what they saw; a migration says itself how it ended.
      return;
    case "adopt-watchdog":
      turn.state.watchdogLooked = true;
      return;
    case "feed-watchdog":
      if (turn.state.watchdog !== null) turn.state.watchdog.fedAtUs = operation.startedAtUs;
      return;
    case "disarm-watchdog":
      turn.state.watchdog = null;
      return;
    case "shut-gates":
      return applyClose(turn, operation, step.vms);
    case "save-records":
      turn.state.savedMarks = step.marks ?? [];
      for (const facts of Object.values(turn.state.vms)) facts.saved = null;
      for (const record of step.records) factsFor(turn.state, record.vm).saved = record;
      return;
    case "reset-storage": {
      const facts = factsFor(turn.state, step.vm);
      // A gate that was opened meanwhile has new connections, or the old ones.
      if (facts.storage === "dirty" && turn.nowUs >= facts.openUntilUs) facts.storage = "clean";
      return;
    }
    case "start-copy":
      factsFor(turn.state, step.vm).unannounced = true;
      return setInstance(turn, step.vm, "running");
    case "resume-copy":
      factsFor(turn.state, step.vm).unannounced = true;
      setSuspended(factsFor(turn.state, step.vm), false);
      // Its disk may have paused it again before this answer, while no look at it counted.
      turn.state.instancesStale = true;
      return setInstance(turn, step.vm, "running");
    case "pause-copy":
      return setInstance(turn, step.vm, "paused");
    case "destroy-copy":
    case "shutdown-copy": {
      const facts = factsFor(turn.state, step.vm);
      if (facts.copy === null) return;
      setInstance(turn, step.vm, "ended");
      // A guest that shut down may leave something behind all the same.
      facts.destroyed = step.kind === "destroy-copy";
      return;
    }
    case "migrate-copy": {
      const facts = factsFor(turn.state, step.vm);
      facts.movedTo = facts.migrationTried;
      facts.migration = null;
      setInstance(turn, step.vm, "moved-out");
      return;
    }
    default:
      assertNever(step);
  }
}

function noteForced(turn: VmTurn, { step }: VmOperation): void {
  if (step.kind !== "shutdown-copy") return;
  const { vm } = step;
  const seconds = Math.round(step.graceUs / 1_000_000);
  const message = `${vm} had not shut down within ${seconds} s and was killed, as if its power had been cut.`;
  turn.say("VM_ENDED_HARD", message, { vm, seconds });
}

function setInstance(turn: VmTurn, vm: string, state: InstanceState): void {
  const facts = factsFor(turn.state, vm);
  if (facts.copy === null) return;
  facts.copy = { state, placement: facts.copy.placement, sinceUs: turn.nowUs };
  facts.destroyed = false;
  distrust(facts);
}

/**
 * What a copy wrote against a shut gate, after its connections were reset, may wait in new ones: once it stops, again. One
 * that was paused is no better: anybody can have resumed it since, and it can have written before it was ended.
 */
function distrust(facts: VmFacts): void {
  if (facts.storage === "clean" && facts.copy?.state !== "running") facts.storage = "dirty";
}

/** A shut counts for what no older renewal, of this life or the last, can open again. */
function applyClose(turn: VmTurn, operation: VmOperation, vms: readonly string[]): void {
  const { state, nowUs, timing } = turn;
  if (operation.startedAtUs < state.startedAtUs + timing.permitUs) return;
  for (const vm of vms) {
    const facts = state.vms[vm];
    if (facts === undefined || renews(state.operations["gates"], vm)) continue;
    // Until now something may have left: by an opening of this life, or of the last, of which this one knows nothing.
    facts.quietSinceUs = Math.max(facts.quietSinceUs, Math.min(nowUs, facts.openUntilUs));
    facts.openUntilUs = 0;
    facts.isEndless = false;
    facts.open = { network: false, storage: false };
    if (facts.storage === "in-use") facts.storage = "dirty";
  }
}

function applyRenewed(turn: VmTurn, operation: VmOperation, leaseEndUs: number): void {
  const { step } = operation;
  if (step.kind !== "renew-gates" || turn.nowUs >= leaseEndUs) return;
  for (const { vm, network, storage, endless } of step.open) {
    const facts = turn.state.vms[vm];
    // It may have been committed before or after the shut.
    if (facts === undefined || operation.overtaken) continue;
    if (facts.open.storage && facts.keptUntilUs > 0 && !facts.isEndless) noteGap(turn, facts, operation);
    if (network && !facts.open.network) {
      const message = `${vm} is connected to its network and storage here.`;
      turn.say("VM_REACHABLE", message, { vm, storages: facts.record?.storages.join(" ") ?? "" });
    }
    // While it was shut the guest may have met a dead connection and been paused for it; whoever tells us may be late.
    if (storage && !facts.open.storage && facts.copy?.state === "running") turn.state.instancesStale = true;
    const hasRun = facts.copy?.state === "running" || facts.copy?.state === "paused";
    if (storage && !facts.open.storage && hasRun) facts.reconnectsUntilUs = turn.nowUs + RECONNECT_US;
    facts.open = { network, storage };
    facts.keptUntilUs = leaseEndUs;
    facts.isEndless = endless === true;
    // It has taken the place of an endless opening, and none of those can come after it.
    if (endless !== true && facts.openUntilUs === ENDLESS_US && operation.startedAtUs >= facts.endlessDueUs)
      facts.openUntilUs = leaseEndUs;
  }
}

/** The lease ran on, but this renewal came after the last opening had run out. */
function noteGap(turn: VmTurn, facts: VmFacts, { startedAtUs }: VmOperation): void {
  const { vm, keptUntilUs } = facts;
  if (startedAtUs < keptUntilUs) return;
  const ms = Math.round((startedAtUs - keptUntilUs + turn.timing.permitUs) / 1000);
  const message = `${vm} was cut off from network and storage for about ${ms} ms, because this host was too busy to keep them open.`;
  turn.say("VM_GATE_LATE", message, { vm, ms });
  facts.open = { network: false, storage: false };
  // If its disk has paused it, that was why: it is resumed at once, however often.
  facts.relapses = null;
}

function applyFailed(turn: VmTurn, operation: VmOperation, error: StepError): void {
  const { step } = operation;
  switch (step.kind) {
    case "start-copy":
    case "receive-copy":
      // Whatever came of it is taken away; the placement is over, the master decides on the next one.
      return fail(turn, step.vm, error, "ended");
    case "migrate-copy":
      factsFor(turn.state, step.vm).migration = null;
      return fail(turn, step.vm, error, "running");
    case "announce-copy":
      factsFor(turn.state, step.vm).unannounced = true;
      return;
    case "pause-copy":
    case "resume-copy":
    case "shutdown-copy":
    case "destroy-copy":
    case "inspect-copies":
    case "cancel-migration":
      turn.state.instancesStale = true;
      return;
    case "reset-storage":
      // Open though it should have run out: left so for a record that is lost since.
      if (error.code === "GATE_OPEN" && isGateClosed(factsFor(turn.state, step.vm), turn.nowUs))
        factsFor(turn.state, step.vm).openUntilUs = ENDLESS_US;
      return;
    case "inspect-gates":
    case "renew-gates":
    case "shut-gates":
    case "save-records":
    case "adopt-watchdog":
    case "arm-watchdog":
    case "disarm-watchdog":
      return;
    case "feed-watchdog":
      // What cannot be fed may have been lost: taking it over again finds out.
      turn.state.watchdog = null;
      turn.state.watchdogLooked = false;
      return;
    default:
      assertNever(step);
  }
}

function fail(turn: VmTurn, vm: VmId, error: StepError, state: "ended" | "running"): void {
  const facts = factsFor(turn.state, vm);
  if (facts.copy === null) return;
  const { placement } = facts.copy;
  // Only the source of a live move runs on after its failure.
  const move = state === "running" ? facts.migrationTried : null;
  const isMove = move !== null || facts.copy.state === "incoming";
  const hint = isMove ? { hint: error.hint } : {};
  if (placement !== null)
    facts.failure = { vm, placement, move, code: error.code, message: error.message, ...hint };
  setInstance(turn, vm, state);
  if (state === "running") turn.state.instancesStale = true;
}

function applyInstancesSeen(
  turn: VmTurn,
  operation: VmOperation,
  { copies, ends }: Outcome<"copies-seen">,
): void {
  const { state, nowUs } = turn;
  state.instancesSeenAtUs = nowUs;
  const seen = new Map(copies.map((copy) => [copy.vm, copy]));
  for (const vm of new Set([...Object.keys(state.vms), ...seen.keys()].sort())) {
    const facts = factsFor(turn.state, vm);
    // What was ordered while we looked is known better by its own answer.
    if (state.operations[`copy:${vm}`] !== undefined) continue;
    const look = seen.get(vm);
    if ((facts.copy?.sinceUs ?? 0) > operation.startedAtUs) state.instancesStale = true;
    else if (look === undefined) noteEnd(turn, facts, ends?.[vm] ?? "died");
    else takeSeen(turn, facts, look);
  }
}

const END_WORDS = {
  "shut-down": "was shut down, by its guest or by virsh shutdown",
  destroyed: "was killed by somebody, as with virsh destroy",
  saved: "was saved to a file and ended; it is started from its disk, without the saved state",
  died: "ended unexpectedly: its QEMU process crashed or was killed",
  panicked: "crashed: its guest panicked",
} as const;

/** What is wanted to run is started again, whoever ended it. */
function noteEnd(turn: VmTurn, facts: VmFacts, how: InstanceEnd): void {
  const { vm, copy } = facts;
  if (copy === null || copy.state === "ended" || copy.state === "moved-out") return;
  // It comes into being when its source begins to send.
  if (copy.state === "incoming") return;
  if (isUnmanaged(turn.state, facts)) return setInstance(turn, vm, "ended");
  const remedy =
    how === "died" || how === "panicked" ? "" : ` To keep it off: quorate vm stop ${quotedForShell(vm)}`;
  const message = `${vm} ${END_WORDS[how]}.`;
  turn.say("VM_ENDED", message + remedy, { vm, how });
  // A host that is being shut down shuts its guests down first: only of others it is known that they can go on here.
  const code = how === "shut-down" || how === "saved" ? "VM_SHUT_DOWN" : "VM_ENDED";
  if (copy.placement !== null)
    facts.failure = { vm, placement: copy.placement, code, message: `It ${END_WORDS[how]}.` };
  setInstance(turn, vm, "ended");
}

function takeSeen(turn: VmTurn, facts: VmFacts, look: SeenInstance): void {
  takeState(turn, facts, look);
  takeGuestFault(turn, facts, look);
}

/** Resuming such a guest would not revive it, and would hide its state from other monitoring. */
function takeGuestFault(turn: VmTurn, facts: VmFacts, { pausedBy }: SeenInstance): void {
  const { vm, copy } = facts;
  if (copy === null || copy.pausedBy === pausedBy) return;
  const { pausedBy: _before, ...rest } = copy;
  facts.copy = rest;
  if (pausedBy === undefined || copy.state !== "paused" || copy.placement === null) return;
  facts.copy = { ...rest, held: true, pausedBy };
  const what =
    pausedBy === "panic"
      ? "crashed: its guest panicked, and is preserved as its definition says (on_crash)"
      : "hung, and was paused by its guest's <watchdog>";
  const message = `${vm} ${what}. To have it started again: virsh destroy ${quotedForShell(vm)}`;
  turn.say("VM_GUEST_FAILED", message, { vm, pausedBy });
}

function takeState(
  turn: VmTurn,
  facts: VmFacts,
  { state: seen, held: isHeld, pausedBy }: SeenInstance,
): void {
  const { nowUs } = turn;
  const { vm, copy, record } = facts;
  if (copy === null) {
    const ours = record !== null && record.released === null;
    // An earlier life's pause is ours to end; of an older version's nobody knows, and it knew no other.
    const held = ours && isHeld === true && record.suspended === false;
    facts.copy = { state: seen, placement: ours ? record.placement : null, sinceUs: nowUs, held };
    facts.destroyed = false;
    // What became of it before this life is not known; an open gate would tell.
    facts.wasOut = true;
    if (!ours) turn.say("VM_FOREIGN", `${vm} runs here, but Quorate did not start it.`, { vm });
    return;
  }
  // A copy that ended and is there again was started by somebody else.
  if (copy.state === "ended" && !isUnmanaged(turn.state, facts)) {
    if (seen === "running" || seen === "paused") facts.destroyed = false;
    return;
  }
  if (copy.state === seen) return;
  const stopped = copy.state === "running" && seen === "paused";
  // Libvirt may carry a pause of ours out long after we gave it up.
  const held = stopped && isHeld === true && record?.suspended !== true;
  if (stopped && isHeld !== true && pausedBy === undefined) noteRelapse(turn, facts);
  if (pausedBy === undefined && (held || copy.held === true)) notePause(turn, facts, held);
  facts.copy = { ...copy, state: seen, sinceUs: nowUs, held };
  distrust(facts);
}

/** Whoever paused it does not tell us; it is on disk that it was not us. */
function notePause(turn: VmTurn, facts: VmFacts, held: boolean): void {
  const { vm } = facts;
  if (held) setSuspended(facts, false);
  const message = held
    ? `${vm} was paused without Quorate, perhaps for a backup. It is left alone until it is resumed.`
    : `${vm} was resumed and runs again.`;
  turn.say("VM_PAUSED", message, { vm, held });
}

/** A guest that pauses itself for an error of its disk, say, does so again as soon as it is resumed. */
function noteRelapse(turn: VmTurn, facts: VmFacts): void {
  const { nowUs } = turn;
  const { vm, relapses: known } = facts;
  const again = known !== null && nowUs < known.atUs + RELAPSE_FORGIVEN_US;
  const times = again ? known.times + 1 : 1;
  facts.relapses =
    nowUs < (facts.reconnectsUntilUs ?? 0)
      ? { times: Math.min(times, EXPECTED_RELAPSES_MAX), atUs: nowUs, isExpected: true }
      : { times, atUs: nowUs };
  if (again) return;
  const message = `${vm} was paused by QEMU, as after a disk error. It is resumed as soon as it may reach its storage.`;
  turn.say("VM_DISK_PAUSE", message, { vm });
}

const LONGEST_LEASE_US = 86_400_000_000;

/** Open after a restart: the lease under which it was opened still runs, and with it the word of a master. */
function applyGatesSeen(turn: VmTurn, outcome: Outcome<"gates-seen">): void {
  const { state, nowUs } = turn;
  state.gatesSeen = true;
  for (const { vm, network, storage, remainingUs } of outcome.open) {
    const facts = factsFor(turn.state, vm);
    if (remainingUs <= 0 || facts.storage !== "dirty" || facts.open.storage) continue;
    // A predecessor with a longer token may have left it open for longer than ours lasts.
    facts.openUntilUs = Math.max(facts.openUntilUs, nowUs + remainingUs);
    const { record } = facts;
    // Without an end it proves nothing of a lease.
    if (facts.openUntilUs === ENDLESS_US) {
      if (!isUnprotected(facts) || !storage) continue;
      facts.open = { network, storage };
      facts.storage = "in-use";
      facts.isEndless = remainingUs > LONGEST_LEASE_US;
      continue;
    }
    if (record === null || record.released !== null || leaseVerdict(state, nowUs) !== "yes") continue;
    facts.open = { network, storage };
    facts.keptUntilUs = nowUs + remainingUs;
    facts.storage = storage ? "in-use" : "dirty";
    facts.confirmed = storage ? record.placement : null;
    if (storage) facts.wasOut = false;
    count(turn, "gates_adopted");
  }
}
