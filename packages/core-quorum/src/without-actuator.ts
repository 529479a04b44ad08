import type { VoterState, NodeId, Reason } from "@quorate/contracts";
import { promiseTiming, type PeerRecord, type QuorumState } from "./state.ts";

/** One that was killed is back within a lease; one that ends again and again is not. */
const PATIENCE_TOKENS = 5;
const LEAST_PATIENCE_US = 5_000_000;

/** Since when a peer says without a break that its failover-actuator is silent; null: it is not. */
export function silentActuatorSinceUs(
  last: PeerRecord | undefined,
  voterState: VoterState,
  receivedAtUs: number,
): number | null {
  if (voterState.able.ok || voterState.able.code !== "NO_ACTUATOR") return null;
  const isSameBoot = last?.ballot.name.bootId === voterState.name.bootId;
  return (isSameBoot ? last?.silentActuatorSinceUs : null) ?? receivedAtUs;
}

/**
 * At the master: a node that votes on and whose machines nobody cares for. Their gates have run out, and only a host that is
 * out of the view gives them up. Nobody is removed where the master could do no better.
 */
export function removalWithoutActuator(state: QuorumState, node: NodeId): Reason | null {
  const { hasMachines, disarmed, report } = state;
  const { silentActuatorSinceUs = null, receivedAtUs = 0 } = state.peers.get(node) ?? {};
  if (silentActuatorSinceUs === null || !hasMachines || disarmed) return null;
  const { tokenUs } = promiseTiming(state);
  if (report === null || receivedAtUs - report.stampUs > tokenUs) return null;
  // By its own ballots, not by the time since: what a thawed master has not read yet may say otherwise.
  const silentUs = receivedAtUs - silentActuatorSinceUs;
  if (silentUs < Math.max(LEAST_PATIENCE_US, PATIENCE_TOKENS * tokenUs)) return null;
  const seconds = Math.round(silentUs / 1_000_000);
  return {
    code: "NODE_WITHOUT_ACTUATOR",
    message: `The failover-actuator of node ${node} has not answered for ${seconds} s, so the VMs there are started elsewhere.`,
    facts: { node, silentUs },
  };
}
