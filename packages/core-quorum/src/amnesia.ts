import { type VoterState, compareConfigRefs, type Reason } from "@quorate/contracts";
import { type QuorumState, updateDurable } from "./state.ts";

/**
 * Gives an amnesic node its vote back when that is safe. The node may have voted for any candidate before it lost its
 * state, so it waits until the master that it follows has committed a newer version without it, after the loss. Every
 * voter of that commit was in the master's term by then, so no forgotten vote of this node can still elect a master.
 */
export function considerReadmission(state: QuorumState, voterState: VoterState): Reason | null {
  const { durable } = state;
  if (
    !durable.amnesic ||
    !voterState.master ||
    voterState.node !== durable.follows ||
    voterState.term !== durable.term
  )
    return null;
  // A voter state from before the loss proves nothing, so it must echo one that this process has sent.
  const echo = voterState.echoes.find((entry) => entry.node === durable.node)?.received;
  if (echo?.bootId !== state.bootId || echo.atUs < state.startedAtUs) return null;
  const { committed } = voterState;
  if (committed === null) return null;
  if (durable.amnesicSinceVersion === null) {
    updateDurable(state, { amnesicSinceVersion: committed.version });
    return null;
  }
  const stored =
    compareConfigRefs(committed, durable.stored) === 0 && committed.digest === durable.stored.digest;
  if (!stored || committed.version <= durable.amnesicSinceVersion) return null;
  updateDurable(state, { amnesic: false, amnesicSinceVersion: null });
  return {
    code: "READMITTED",
    message: `This node may vote again. It had lost its stored votes, and the others have committed version ${committed.version} of the configuration without it.`,
    facts: { version: committed.version, term: durable.term },
  };
}
