import { compareConfigRefs, type EvaluatorState, type Reason } from "@quorate/contracts";
import { isMember } from "./lease.ts";
import type { HostProblem, QuorumState } from "./state.ts";

/**
 * Whether this node may make commitments that must survive a reboot. When it may not, it can still do what a reboot
 * ends anyway: follow a master that others have elected, and give up its own mastership (docs/adr/0038).
 */
export function mayPromise({ hostProblem }: QuorumState): boolean {
  return hostProblem?.refusesWrites !== true;
}

/** The code of a host that the operator has drained. It is able to serve, but becomes master only as a last resort. */
export const DRAINED = "NODE_DRAINED";

/** The reason to record when the host's problem changes. Null when its code is the same. */
export function changeOfHealth(before: HostProblem | null, after: HostProblem | null): Reason | null {
  if (after?.code === before?.code) return null;
  if (after !== null) return { code: after.code, message: after.message };
  if (before?.code === DRAINED)
    return { code: "HOST_WELL", message: "This host is no longer drained and may become master again." };
  return { code: "HOST_WELL", message: `This host is healthy again. The problem was: ${before?.message}` };
}

/**
 * The part of the durable state that need not survive a reboot, because the silence after a boot outlasts every promise
 * and a reboot ends every mastership.
 */
export type BootState = Pick<
  EvaluatorState,
  "bootId" | "term" | "follows" | "overTerm" | "successor" | "tried" | "stickyVersion" | "generation"
>;

export function bootStateOf(state: EvaluatorState): BootState {
  const { bootId, term, follows, overTerm, successor, tried, stickyVersion, generation } = state;
  return { bootId, term, follows, overTerm, successor, tried, stickyVersion, generation };
}

/**
 * The state that a process starts from: that on disk, overlaid with the boot state unless that is older or from another
 * boot. The boot state is written while the disk refuses writes.
 */
export function withBootState(
  onDisk: EvaluatorState,
  bootState: BootState | null,
  bootId: string,
): EvaluatorState {
  if (bootState === null || bootState.bootId !== bootId || onDisk.bootId !== bootId) return onDisk;
  const isOlder =
    bootState.term < onDisk.term ||
    (bootState.term === onDisk.term &&
      (bootState.overTerm < onDisk.overTerm || bootState.generation < onDisk.generation));
  return isOlder ? onDisk : { ...onDisk, ...bootState };
}

/**
 * Rolls back a step that could not be persisted, and of which nothing was sent. Its commitments are undone as if its
 * input had been lost in transit. A mastership or candidacy that it ended stays ended.
 */
export function rollBack(state: QuorumState, saved: EvaluatorState): void {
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
  // This node may have granted itself a lease under the undone view. The step computes it anew from the others' grants.
  if (!isMember(state, saved.node, state.bootId)) state.nodeLeaseEndUs = 0;
  // The commit may date from the failed step: a master that is a quorum alone commits a revision in the step that
  // stores it, and one of two hosts commits in the step in which it learns that it may decide alone.
  const wasAlone = other?.is !== saved.other?.is;
  const isNewer = state.committed !== null && compareConfigRefs(state.committed, saved.stored) > 0;
  if (state.wonTerm !== null && (isNewer || wasAlone)) state.committed = null;
  state.lastVoterState = null;
  state.isGrantLost = true;
  state.lastQuorumKey = null;
}
