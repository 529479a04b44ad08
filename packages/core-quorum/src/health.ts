import { compareConfigRefs, type EvaluatorState, type Reason } from "@quorate/contracts";
import type { HostTrouble, QuorumState } from "./state.ts";

/**
 * Whether this node may promise what must outlive a reboot. What ends with the boot anyway it may go on with: following a
 * master that others have elected, and giving its own mastership away (docs/adr/0038).
 */
export function mayPromise({ trouble }: QuorumState): boolean {
  return trouble?.refusesWrites !== true;
}

/** Of a node that its operator wants free. It serves as well as any; it is only the last that should. */
export const DRAINED = "NODE_DRAINED";

/** For people; null where nothing is different. */
export function changeOfHealth(before: HostTrouble | null, after: HostTrouble | null): Reason | null {
  if (after?.code === before?.code) return null;
  if (after !== null) return { code: after.code, message: after.message };
  if (before?.code === DRAINED)
    return { code: "HOST_WELL", message: "This host is no longer drained and may become master again." };
  return { code: "HOST_WELL", message: `This host is healthy again. The problem was: ${before?.message}` };
}

/** The parts that a reboot makes void: its silence outlasts every promise, and its masterships are over. */
export type BootState = Pick<
  EvaluatorState,
  "bootId" | "term" | "follows" | "overTerm" | "successor" | "tried" | "stickyVersion" | "generation"
>;

export function bootStateOf(state: EvaluatorState): BootState {
  const { bootId, term, follows, overTerm, successor, tried, stickyVersion, generation } = state;
  return { bootId, term, follows, overTerm, successor, tried, stickyVersion, generation };
}

/** What a process starts on: the disk's, and what was kept for this boot while the disk refused, if that is newer. */
export function withBootState(
  onDisk: EvaluatorState,
  kept: BootState | null,
  bootId: string,
): EvaluatorState {
  if (kept === null || kept.bootId !== bootId || onDisk.bootId !== bootId) return onDisk;
  const isOlder =
    kept.term < onDisk.term ||
    (kept.term === onDisk.term && (kept.overTerm < onDisk.overTerm || kept.generation < onDisk.generation));
  return isOlder ? onDisk : { ...onDisk, ...kept };
}

/**
 * The last step could not be written down, and nothing of it was said. What it promised is taken back, as if its input had
 * been lost on the way; what it ended stays ended.
 */
export function takeBack(state: QuorumState, saved: EvaluatorState): void {
  const { overTerm, successor, tried, stickyVersion, generation, other } = state.durable;
  state.durable = {
    ...saved,
    overTerm: Math.max(saved.overTerm, Math.min(overTerm, saved.term)),
    successor,
    tried,
    stickyVersion,
    generation: Math.max(saved.generation, generation),
  };
  if (state.candidacy !== null && state.candidacy.term !== saved.term) state.candidacy = null;
  if (state.wonTerm !== null && state.wonTerm > saved.term) {
    state.wonTerm = null;
    state.masterLeaseEndUs = 0;
  }
  // A majority by itself calls committed what it stores in the same step; one of two hosts, when it learns that it may decide alone.
  const wasAlone = other?.is !== saved.other?.is;
  const isNewer = state.committed !== null && compareConfigRefs(state.committed, saved.stored) > 0;
  if (state.wonTerm !== null && (isNewer || wasAlone)) state.committed = null;
  state.lastVoterState = null;
  state.isGrantLost = true;
  state.lastQuorumKey = null;
}
