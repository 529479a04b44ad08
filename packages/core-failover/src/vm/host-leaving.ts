import type { VmOrder } from "@quorate/contracts";
import {
  isUnprotected,
  leaseEndUs,
  leaseVerdict,
  LOOK_KEY,
  runsUnprotected,
  type VmFacts,
  type VmHostState,
  type VmTurn,
} from "./host-state.ts";
import { isPromised } from "./words.ts";
import { hasFailed, waitsUntil } from "../turn.ts";

/** Whoever stops this host says so again and again; when he is gone, the host stays. */
const SAID_FOR_US = 10_000_000;
/** For so long a master who cares is waited for: the role may be changing hands, or be an older version's. */
const UNHEEDED_TOKENS = 5;
/** Gate, connections and record come after the guest's end. */
const AFTER_GUEST_US = 3_000_000;
/** Without a quorum nothing can be moved or shut down; for so long it may still come back. */
const CUT_OFF_FOR_US = 10_000_000;
/** Nor without a hypervisor that answers; a libvirtd that has died is started again by systemd. */
const SILENT_FOR_US = 60_000_000;

export function beginToLeave(turn: VmTurn, leftUs: number, keepsLocal = false): void {
  const { state, nowUs } = turn;
  const known = state.leaving;
  const saidUntilUs = nowUs + SAID_FOR_US;
  const endUs = nowUs + leftUs;
  if (known !== null) {
    state.leaving = { ...known, saidUntilUs, endUs: Math.min(known.endUs, endUs) };
    return;
  }
  state.leaving = { sinceUs: nowUs, endUs, saidUntilUs, heededAtUs: nowUs, keepsLocal };
  const some = Object.values(state.vms).some(
    (facts) => (facts.copy?.placement ?? null) !== null && !isUnprotected(facts),
  );
  if (!some) return;
  const seconds = Math.round(leftUs / 1_000_000);
  const kept = keepsLocal
    ? "; those that cannot be moved live run on, without network and shared storage until it is back"
    : "";
  const message = `This host is being stopped. Within ${seconds} s its VMs are moved to other hosts, or shut down if that is not possible${kept}.`;
  turn.say("HOST_LEAVING", message, { seconds });
}

export function endLeaving(turn: VmTurn): void {
  const { state } = turn;
  if (state.leaving === null || waitsUntil(turn, state.leaving.saidUntilUs)) return;
  state.leaving = null;
  const message = "The stop of this host was interrupted, so it stays in the cluster and gets VMs again.";
  turn.say("HOST_STAYS", message);
}

/** How long a guest may take now to shut down. */
export function graceUs({ state: { config, leaving }, nowUs }: VmTurn): number {
  if (leaving === null) return config.shutdownGraceUs;
  return Math.max(0, Math.min(config.shutdownGraceUs, leaving.endUs - AFTER_GUEST_US - nowUs));
}

/**
 * What is carried out of an order for a machine that is here; null: nothing. While the host is being stopped it is the master
 * who moves machines off and says which must be shut down; what is left when the time comes, or when he does not care, the
 * host shuts down itself.
 */
export function orderWhileLeaving(turn: VmTurn, facts: VmFacts, order: VmOrder): VmOrder | null {
  const { vm, copy } = facts;
  const { leaving, config } = turn.state;
  if (leaving === null || (order.kind !== "run" && order.kind !== "migrate")) return order;
  // The time for moves is over, and the node may go at any moment.
  if (staysBehind(turn.state, facts)) return order.kind === "migrate" ? null : order;
  // What has just arrived with its memory has to run before it can be asked to shut down.
  if (copy === null || copy.state === "incoming-complete" || copy.state === "starting") return order;
  if (leaving.keepsLocal && copy.state === "migrating") return orderWhileMoving(turn, facts, order);
  // Half of the time at least is for moves.
  const spanUs = leaving.endUs - leaving.sinceUs;
  const lastUs = leaving.endUs - Math.min(config.shutdownGraceUs + AFTER_GUEST_US, spanUs / 2);
  const unheededUs = leaving.heededAtUs + UNHEEDED_TOKENS * turn.timing.tokenUs;
  if (waitsUntil(turn, Math.min(lastUs, unheededUs))) return order;
  // A master who does not heed this host's stop would not wait for its return either.
  if (!leaving.keepsLocal || turn.nowUs < lastUs || countsOnWatchdog(facts))
    return { kind: "stop", vm, placement: order.placement };
  turn.state.leaving = { ...leaving, leavesRest: true };
  return order.kind === "migrate" ? null : order;
}

/** What has not arrived when the node goes stays behind: half a move ends with the node. */
function orderWhileMoving(turn: VmTurn, { vm, record }: VmFacts, order: VmOrder): VmOrder {
  const lastUs = (turn.state.leaving?.endUs ?? 0) - AFTER_GUEST_US;
  if (waitsUntil(turn, lastUs) || record === null || order.kind !== "migrate") return order;
  return { kind: "run", vm, placement: order.placement, record, waitUs: 0 };
}

/** It runs on while the host's node is away, and no other host can have it. Unless it is unprotected, its gates are shut then. */
export function staysBehind({ leaving, orders }: VmHostState, facts: VmFacts): boolean {
  if (leaving === null || countsOnWatchdog(facts)) return false;
  if (runsUnprotected(facts)) return true;
  if (!leaving.keepsLocal) return false;
  const { vm, record, copy } = facts;
  const order = orders[vm]?.order;
  if (leaving.leavesRest === true && copy?.state === "running") return true;
  return record?.storage === "local" || (order?.kind === "run" && order.stays === true);
}

/**
 * That its node comes back to them stands on the disk, and in the others' hands, before the node goes, and not while anything
 * still moves: should the host die meanwhile, nobody waits. Back, it goes on standing there until this host has a lease again.
 */
export function noteReturns({ state, nowUs }: VmTurn): void {
  const all = Object.values(state.vms);
  const goes = state.leaving !== null && all.every((each) => !isStillHere(each) || staysBehind(state, each));
  for (const facts of all) {
    const { record, copy } = facts;
    if (record === null || record.released !== null) continue;
    const runs = (copy?.state === "running" || copy?.held === true) && !isUnprotected(facts);
    const returns = goes && runs && staysBehind(state, facts);
    if (returns === (record.returns === true)) continue;
    if (!returns && leaseVerdict(state, nowUs) !== "yes") continue;
    const { returns: _before, ...rest } = record;
    facts.record = returns ? { ...rest, returns } : rest;
  }
}

/** It keeps the watchdog armed, which nobody feeds while the host's node is away. */
function countsOnWatchdog({ record }: VmFacts): boolean {
  return record === null || isPromised(record);
}

/** Nothing can be done for its machines any more: they are cut off and stand still, or nobody can reach them. */
export function isLeftBehind({ state, nowUs }: Pick<VmTurn, "state" | "nowUs">): boolean {
  if (state.leaving === null) return false;
  const isSilent = hasFailed(state, LOOK_KEY, "inspect-copies");
  if (isSilent && nowUs >= state.leaving.sinceUs + SILENT_FOR_US) return true;
  if (leaseVerdict(state, nowUs) !== "no") return false;
  return nowUs >= Math.max(state.leaving.sinceUs, leaseEndUs(state)) + CUT_OFF_FOR_US;
}

/** Whether anything of the machine is here that others must not find. */
export function isStillHere({ copy, record, saved }: VmFacts): boolean {
  if (copy !== null) return copy.placement !== null;
  return record !== null && (record.released === null || (saved?.released ?? null) === null);
}
