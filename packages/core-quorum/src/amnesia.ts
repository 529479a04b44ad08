import { type VoterState, compareConfigRefs, type Reason } from "@quorate/contracts";
import { type QuorumState, remember } from "./state.ts";

/**
 * A node that lost its state may have voted for anybody. It gets its vote back from a configuration that was
 * committed without it, after the loss, by a master that it hears: every voter of that commit stood in the
 * master's term by then, so no earlier vote of this node can still make somebody master.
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
  // A ballot from before the loss proves nothing: it must answer one that this process has sent.
  const echo = voterState.echoes.find((entry) => entry.node === durable.node)?.received;
  if (echo?.bootId !== state.bootId || echo.atUs < state.startedAtUs) return null;
  const { committed } = voterState;
  if (committed === null) return null;
  if (durable.amnesicSinceVersion === null) {
    remember(state, { amnesicSinceVersion: committed.version });
    return null;
  }
  const stored =
    compareConfigRefs(committed, durable.stored) === 0 && committed.digest === durable.stored.digest;
  if (!stored || committed.version <= durable.amnesicSinceVersion) return null;
  remember(state, { amnesic: false, amnesicSinceVersion: null });
  return {
    code: "READMITTED",
    message: `This node has its vote back. It had lost its stored votes, and the others have committed version ${committed.version} of the configuration without it.`,
    facts: { version: committed.version, term: durable.term },
  };
}
