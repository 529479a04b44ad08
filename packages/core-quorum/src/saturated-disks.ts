/**
 * A saturated disk alternates between quick writes and slow ones, and a node renews no lease while it stores its state.
 * These rules put off the writes that the cluster can do without (docs/adr/0038).
 */
import type { NodeId, VoterState } from "@quorate/contracts";
import { freshPeer, ownEligibility } from "./election.ts";
import { mayPromise } from "./health.ts";
import { isQuorum } from "./quorum.ts";
import { electoratesOf, type PeerRecord, type QuorumState } from "./state.ts";
import { isElectionPossible } from "./unhealthy-hosts.ts";
import { areSameMembers, isViewOutdated } from "./view.ts";

/** Twice the age at which Linux writes dirty pages back, so that the pause between two bursts is not taken for a recovery. */
export const DISK_SETTLE_US = 60_000_000;

/** Busy guests cause these problems, and a master that has them still renews its leases. */
const OVERLOAD: readonly string[] = ["DISK_SLOW", "MEMORY_LOW"];

export function lastSlowDisk(
  last: PeerRecord | undefined,
  { able }: VoterState,
  nowUs: number,
): Pick<PeerRecord, "slowDiskAtUs"> {
  const slowDiskAtUs = able.code === "DISK_SLOW" ? nowUs : last?.slowDiskAtUs;
  return slowDiskAtUs === undefined ? {} : { slowDiskAtUs };
}

/** Whether this master is merely overloaded: it serves, and no change of members waits for its disk. */
export function isHandoverOptional(state: QuorumState, nowUs: number, drainedUs: number): boolean {
  return (
    OVERLOAD.includes(state.hostProblem?.code ?? "") &&
    ownEligibility({ ...state, hostProblem: null }, nowUs).ok &&
    (mayPromise(state) || !isViewOutdated(state, nowUs, drainedUs))
  );
}

/** Whether `successor` could be elected without a disk that was slow a moment ago. */
export function haveDisksSettled(state: QuorumState, successor: NodeId, nowUs: number): boolean {
  const hasSettled = (node: NodeId) => {
    if (node === state.durable.node) return mayPromise(state);
    const peer = freshPeer(state, node, nowUs);
    return peer !== null && nowUs - (peer.slowDiskAtUs ?? -Infinity) >= DISK_SETTLE_US;
  };
  return hasSettled(successor) && isQuorum(electoratesOf(state), hasSettled);
}

/** Whether this node can go on storing nothing: it has its lease under a healthy master, and no vote or fence waits for it. */
export function mayPostponeWrites(state: QuorumState, nowUs: number): boolean {
  const { follows, view } = state.durable;
  const master = follows === null ? undefined : freshPeer(state, follows, nowUs)?.ballot;
  return (
    master?.master === true &&
    master.able.ok &&
    areSameMembers(master.view.members, view.members) &&
    nowUs < state.nodeLeaseEndUs &&
    isElectionPossible(state, nowUs)
  );
}
