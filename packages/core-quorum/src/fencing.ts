import { type VoterState, compareViews, type NodeId, type Reason } from "@quorate/contracts";
import { quorumValue } from "./quorum.ts";
import {
  electoratesOf,
  listedNodes,
  promiseTiming,
  type Fencing,
  type QuorumState,
  withEntry,
} from "./state.ts";

/**
 * At the master: collects, for every node outside the view, when each adopter of this view granted it for the
 * last time. `fence(X) = max over the adopters of this view, a quorum, of (receipt of the report - reported
 * age) + T(1 + 2 rho)`: any quorum that could have renewed X's lease shares a voter with the adopters, and an
 * adopter grants X nothing more.
 */
export function collectFenceReports(state: QuorumState, voterState: VoterState, receivedAtUs: number): void {
  const { durable } = state;
  if (state.wonTerm !== durable.term || voterState.term !== durable.term) return;
  if (voterState.amnesic || compareViews(voterState.view, durable.view) !== 0) return;
  for (const node of absentNodes(state)) {
    const fencing = fencingOf(state, node);
    if (voterState.node === node) {
      // The node itself says that it is out, and its actuator that it holds nothing.
      const clean = voterState.clean;
      const isClean =
        voterState.out &&
        clean !== null &&
        clean.term === durable.term &&
        compareViews({ term: clean.viewTerm, number: clean.viewNumber }, durable.view) === 0;
      if (isClean) changeFencing(state, node, { ownReport: true });
    }
    const echo = voterState.echoes.find((entry) => entry.node === node);
    // Without an echo the adopter has never heard of the node: nothing granted since it started.
    if (echo === undefined || fencing.reports.has(voterState.node)) continue;
    const reports = withEntry(fencing.reports, voterState.node, receivedAtUs - echo.sinceLastGrantUs);
    changeFencing(state, node, { reports });
  }
}

/** Judges which absent nodes are fenced. A verdict stands until the node is a member again. */
export function evaluateFences(state: QuorumState, nowUs: number): Reason[] {
  const { durable } = state;
  if (state.wonTerm !== durable.term) {
    if (state.fencing.size > 0) state.fencing = new Map();
    return [];
  }
  // A thawed master whose lease has lapsed judges nobody.
  if (nowUs >= state.masterLeaseEndUs) return [];
  const reasons: Reason[] = [];
  for (const node of absentNodes(state)) {
    const fencing = fencingOf(state, node);
    if (fencing.fencedAtUs !== null) continue;
    const own = Math.max(state.lastGrants.get(node)?.atUs ?? state.startedAtUs, state.otherStoppedAtUs);
    const lastGrantUs = -quorumValue(electoratesOf(state), (voter) => {
      if (voter === durable.node) return -own;
      const report = fencing.reports.get(voter);
      return report === undefined ? Number.NEGATIVE_INFINITY : -report;
    });
    const fenceUs = lastGrantUs + promiseTiming(state).fenceUs;
    if (!fencing.ownReport && nowUs < fenceUs) continue;
    changeFencing(state, node, { fencedAtUs: nowUs });
    reasons.push({
      code: "NODE_FENCED",
      message: fencing.ownReport
        ? `Node ${node} is fenced: it reported that it was removed and serves nothing any more.`
        : `Node ${node} is fenced: its last lease has certainly expired.`,
      facts: { node, ownReport: fencing.ownReport },
    });
  }
  return reasons;
}

/** When the next verdict may fall, for the clock. */
export function nextFenceUs(state: QuorumState): number {
  for (const { fencedAtUs } of state.fencing.values())
    if (fencedAtUs === null) return promiseTiming(state).heartbeatUs;
  return Number.POSITIVE_INFINITY;
}

export function absentNodes(state: QuorumState): NodeId[] {
  const members = state.durable.view.members;
  return listedNodes(state).filter((node) => !members.some((member) => member.node === node));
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
