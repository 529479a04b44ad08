/**
 * Keeps the VMs' restarts across a change of master (ADR 63). Only the master changes a history. Every host repeats the
 * newest version that it has heard in its own report.
 */
import {
  comparePlacements,
  type ReportedRestarts,
  RESTART_WINDOW_MS,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import { indexOf } from "../cluster/vm-index.ts";
import { samePlacement } from "../placement.ts";
import type { RelocatorContext, RelocatorState, RestartHistory } from "./state.ts";

export const RESTART_WINDOW_US = RESTART_WINDOW_MS * 1000;
/** Reported ages advance in steps of this length, so that a report stays unchanged in between. */
const AGE_STEP_US = 60_000_000;

function lastHeard({ restarts = {} }: RelocatorState, vm: VmId): RestartHistory | undefined {
  // A VM may be called `constructor`.
  return Object.hasOwn(restarts, vm) ? restarts[vm] : undefined;
}

/** Returns the history that is in force. A command for the VM shows that an administrator is at work, and voids it. */
export function historyOf(state: RelocatorState, vm: VmId, nowUs: number): RestartHistory | undefined {
  const history = lastHeard(state, vm);
  if (history === undefined) return undefined;
  const record = indexOf(state.cluster).newest.get(vm)?.record;
  if (record === undefined || history.commands !== (record.applied ?? 0)) return undefined;
  const isRecent = (atUs: number) => nowUs < atUs + RESTART_WINDOW_US;
  // With `max_restarts: 0`, a VM stays down for longer than the window.
  if (!isRecent(history.changedAtUs) && !samePlacement(history.crashed, record.placement)) return undefined;
  return { ...history, atUs: history.atUs.filter(isRecent) };
}

export function changeHistory(
  { state, known, masterState, nowUs }: RelocatorContext,
  vm: VmId,
  change: Partial<Pick<RestartHistory, "atUs" | "crashed" | "ends">>,
): void {
  const { term } = masterState;
  const last = lastHeard(state, vm)?.version;
  // The clock orders the versions of two incarnations in one term, as it does their placements.
  const version = { term, number: Math.max(nowUs, last?.term === term ? last.number + 1 : 0) };
  const commands = known.newest.get(vm)?.record.applied ?? 0;
  const history = {
    atUs: [],
    ...historyOf(state, vm, nowUs),
    ...change,
    version,
    commands,
    changedAtUs: nowUs,
  };
  state.restarts = { ...state.restarts, [vm]: history };
}

/** Adds the histories in force to this host's report. Ages are rounded down, so no restart expires early. */
export function withRestarts(report: VmReport, state: RelocatorState, nowUs: number): VmReport {
  const agoMs = (atUs: number) => Math.max(0, Math.floor((nowUs - (nowUs % AGE_STEP_US) - atUs) / 1000));
  const restarts = Object.keys(state.restarts ?? {}).flatMap((vm): ReportedRestarts[] => {
    const history = historyOf(state, vm, nowUs);
    if (history === undefined) return [];
    const { atUs, changedAtUs, ...rest } = history;
    return [{ vm, ...rest, agoMs: atUs.map(agoMs), changedAgoMs: agoMs(changedAtUs) }];
  });
  // `sequence` must stay the last key.
  return restarts.length === 0 ? report : { restarts, ...report };
}

/**
 * Takes the newer histories from a report. An expired one is never deleted: hosts would learn it from each other again
 * and again, each time with its age rounded down.
 */
export function learnRestarts(state: RelocatorState, { restarts = [] }: VmReport, nowUs: number): void {
  const timeOf = (agoMs: number) => nowUs - agoMs * 1000;
  const newer = restarts.flatMap(({ vm, agoMs, changedAgoMs, ...rest }): [VmId, RestartHistory][] => {
    const known = lastHeard(state, vm);
    if (known !== undefined && comparePlacements(rest.version, known.version) <= 0) return [];
    return [[vm, { ...rest, atUs: agoMs.map(timeOf), changedAtUs: timeOf(changedAgoMs) }]];
  });
  if (newer.length > 0) state.restarts = { ...state.restarts, ...Object.fromEntries(newer) };
}
