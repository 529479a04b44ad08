import type { VoterState, NodeId, Reason } from "@quorate/contracts";
import { promiseTiming, type PeerRecord, type QuorumState } from "./state.ts";

/** An actuator that was killed is back within a lease. This timeout catches one that keeps crashing. */
const TIMEOUT_TOKENS = 5;
const MIN_TIMEOUT_US = 5_000_000;

/** Since when a peer has continuously reported that its failover-actuator is silent. Null when it is not silent. */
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
 * On the master, the reason to remove a node that still votes while no actuator manages its VMs. They can start
 * elsewhere only once the host is out of the view. No node is removed while the master's own actuator is silent too.
 */
export function removalWithoutActuator(state: QuorumState, node: NodeId): Reason | null {
  const { managesVms, disarmed, report } = state;
  const { silentActuatorSinceUs = null, receivedAtUs = 0 } = state.peers.get(node) ?? {};
  if (silentActuatorSinceUs === null || !managesVms || disarmed) return null;
  const { tokenUs } = promiseTiming(state);
  if (report === null || receivedAtUs - report.stampUs > tokenUs) return null;
  // The silence is measured between the peer's voter states, not up to now, because unread ones may show that it has
  // ended.
  const silentUs = receivedAtUs - silentActuatorSinceUs;
  if (silentUs < Math.max(MIN_TIMEOUT_US, TIMEOUT_TOKENS * tokenUs)) return null;
  const seconds = Math.round(silentUs / 1_000_000);
  return {
    code: "NODE_WITHOUT_ACTUATOR",
    message: `The failover-actuator of node ${node} has not answered for ${seconds} s, so the VMs there are started elsewhere.`,
    facts: { node, silentUs },
  };
}
