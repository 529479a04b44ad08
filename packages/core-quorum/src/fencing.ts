import { type VoterState, compareViews, isSameJson, type NodeId, type Reason } from "@quorate/contracts";
import { quorumValue } from "./quorum.ts";
import {
  absentNodes,
  electoratesOf,
  promiseTiming,
  type Fencing,
  type QuorumState,
  withEntry,
} from "./state.ts";

/**
 * On the master, records when each adopter of the current view last granted a lease to each node X outside the view.
 *
 * `fence(X) = max(receipt of the report - reported age) + T(1 + 2 rho)`, over adopters that form a quorum. Any quorum
 * that could have renewed X's lease shares a voter with them, and an adopter grants X nothing more.
 */
export function collectFenceReports(state: QuorumState, voterState: VoterState, receivedAtUs: number): void {
  const { durable } = state;
  if (state.wonTerm !== durable.term || voterState.term !== durable.term) return;
  if (voterState.amnesic || compareViews(voterState.view, durable.view) !== 0) return;
  for (const node of absentNodes(state)) {
    const fencing = fencingOf(state, node);
    if (voterState.node === node) {
      // The node itself may report that it is out of the view and that its actuator holds nothing.
      const clean = voterState.clean;
      const isClean =
        voterState.out &&
        clean !== null &&
        clean.term === durable.term &&
        compareViews({ term: clean.viewTerm, number: clean.viewNumber }, durable.view) === 0;
      if (isClean) changeFencing(state, node, { ownReport: true });
    }
    const echo = voterState.echoes.find((entry) => entry.node === node);
    // An adopter that sends no echo for the node has reported nothing about it, and is not counted.
    if (echo === undefined || fencing.reports.has(voterState.node)) continue;
    const reports = withEntry(fencing.reports, voterState.node, receivedAtUs - echo.sinceLastGrantUs);
    changeFencing(state, node, { reports });
  }
}

/**
 * Decides which nodes outside the view are fenced. A verdict holds until the node is a member again or the term ends.
 */
export function evaluateFences(state: QuorumState, nowUs: number): Reason[] {
  const { durable } = state;
  noteElectorate(state, nowUs);
  if (state.wonTerm !== durable.term) {
    if (state.fencing.size > 0) state.fencing = new Map();
    return [];
  }
  // A master whose lease has lapsed, for example while it was frozen, declares no node fenced.
  if (nowUs >= state.masterLeaseEndUs) return [];
  const reasons: Reason[] = [];
  for (const node of absentNodes(state)) {
    const fencing = fencingOf(state, node);
    if (fencing.fencedAtUs !== null) continue;
    // A master may be outside its own view, and its vote has counted for its own lease.
    const grantedUs = node === durable.node ? state.lastOwnGrantUs : (state.lastGrants.get(node)?.atUs ?? 0);
    const own = Math.max(grantedUs, state.startedAtUs, state.otherStoppedAtUs);
    const lastGrantUs = -quorumValue(electoratesOf(state), (voter) => {
      if (voter === durable.node) return -own;
      const report = fencing.reports.get(voter);
      return report === undefined ? Number.NEGATIVE_INFINITY : -report;
    });
    const fenceUs = lastGrantUs + promiseTiming(state).fenceUs;
    if (!fencing.ownReport && nowUs < fenceUs) continue;
    const leaseEndUs = Math.min(fenceUs, nowUs + promiseTiming(state).fenceUs);
    // A change of votes ends only when the leases of the old quorum have, but that may have been just now.
    changeFencing(state, node, {
      fencedAtUs: nowUs,
      leaseEndUs: Math.max(state.electorate.sinceUs, leaseEndUs),
    });
    reasons.push({
      code: "NODE_FENCED",
      message: fencing.ownReport
        ? `Node ${node} is fenced: it confirmed its removal and has given up its lease.`
        : `Node ${node} is fenced: its lease has expired.`,
      facts: { node, ownReport: fencing.ownReport },
    });
  }
  return reasons;
}

function noteElectorate(state: QuorumState, nowUs: number): void {
  const { voters, jointWith } = state.durable;
  if (voters === state.electorate.voters && jointWith === state.electorate.jointWith) return;
  const isSame = isSameJson([voters, jointWith], [state.electorate.voters, state.electorate.jointWith]);
  state.electorate = { voters, jointWith, sinceUs: isSame ? state.electorate.sinceUs : nowUs };
}

/** How long the core may sleep: one heartbeat while a verdict is pending, otherwise indefinitely. */
export function nextFenceUs(state: QuorumState): number {
  for (const { fencedAtUs } of state.fencing.values())
    if (fencedAtUs === null) return promiseTiming(state).heartbeatUs;
  return Number.POSITIVE_INFINITY;
}

function changeFencing(state: QuorumState, node: NodeId, change: Partial<Fencing>): void {
  state.fencing = withEntry(state.fencing, node, { ...fencingOf(state, node), ...change });
}

function fencingOf(state: QuorumState, node: NodeId): Fencing {
  let fencing = state.fencing.get(node);
  if (fencing === undefined) {
    fencing = { reports: new Map<NodeId, number>(), fencedAtUs: null, ownReport: false };
    state.fencing = withEntry(state.fencing, node, fencing);
  }
  return fencing;
}
