import { type NodeId, nodesText } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { numberFact, peerOf, textFact } from "../incidents/rows.ts";
import { type Cause, lower, NOTICED_LATE_US } from "./cause.ts";
import { clock } from "./phrases.ts";
import { isSameBoot } from "./rows.ts";

const PEER_ORDER: readonly string[] = ["failed", "left", "one-way", "suspect"];

/** Explains how the previous mastership ended, as this node observed it. */
export function oldMasterCause(
  rows: readonly JournalRow[],
  near: readonly JournalRow[],
  headline: JournalRow,
  before: NodeId | null,
): Cause | null {
  // The handover by which the previous master got its role does not explain how it lost it.
  const began = near.findLastIndex(
    (row) => row.event === "quorum.master_changed" && row.new !== null && row.monoUs < headline.monoUs,
  );
  const released = near.slice(began + 1).findLast(({ facts }) => typeof facts["releasedBy"] === "number");
  if (released !== undefined) {
    const by = numberFact(released, "releasedBy");
    const sure = `node ${by} handed the master role over`;
    const phrase = `${sure} (its own journal says why)`;
    return { kind: "handed-over", phrase, sure, rows: [released] };
  }
  return before === null ? null : peerCause(rows, near, headline, before);
}

export function peerCause(
  rows: readonly JournalRow[],
  near: readonly JournalRow[],
  headline: JournalRow,
  peer: NodeId,
): Cause | null {
  const isAbout = (row: JournalRow) => row.event === "membership.peer_state_changed" && peerOf(row) === peer;
  const about = near.filter(
    (row) => isAbout(row) && row.monoUs <= headline.monoUs + NOTICED_LATE_US && row.new !== "joined",
  );
  const rank = (row: JournalRow) => PEER_ORDER.indexOf(String(row.new));
  const worst = about.toSorted((left, right) => rank(left) - rank(right) || right.monoUs - left.monoUs)[0];
  if (worst !== undefined) return { ...peerPhrase(worst, peer), rows: about };
  // The peer may have been lost earlier and not have come back since.
  const last = rows
    .slice(0, rows.indexOf(headline))
    .findLast((row) => isSameBoot(row, headline) && isAbout(row));
  if (last !== undefined && last.new !== "joined") {
    return { ...peerPhrase(last, peer), rows: [last] };
  }
  const removal = near.findLast((row) => row.event === "quorum.node_removed" && peerOf(row) === peer);
  if (removal === undefined) return null;
  const silentUs = numberFact(removal, "silentUs");
  if (removal.code !== "NODE_SILENT" || silentUs === null) {
    return { kind: "peer-removed", phrase: lower(removal.message), rows: [removal] };
  }
  const since = clock(removal.wallMs - silentUs / 1000);
  const sure = `node ${peer} stopped voting at ${since}, although its heartbeats continued`;
  const phrase = `${sure}: its quorum-evaluator or NATS server was down or frozen`;
  return { kind: "evaluator-silent", phrase, sure, rows: [removal] };
}

function peerPhrase(row: JournalRow, peer: NodeId): Omit<Cause, "rows"> {
  switch (row.new) {
    case "left":
      return { kind: "peer-left", phrase: `node ${peer} was stopped cleanly` };
    case "one-way":
      return {
        kind: "one-way",
        phrase: `node ${peer} did not receive the heartbeats of this node, although its own arrived (a firewall or a one-way network fault)`,
      };
    default: {
      const silentMs = numberFact(row, "silentMs");
      const at = silentMs === null ? "" : ` at ${clock(row.wallMs - silentMs)}`;
      const by = textFact(row, "heardBy");
      const means =
        by === null
          ? "either the host or its network went down"
          : `${nodesText(by.split(","))} still heard it, so only the network path to this node was cut`;
      const sure = `node ${peer} stopped responding${at}`;
      return { kind: "peer-silent", phrase: `${sure}: ${means}`, sure };
    }
  }
}

/** Explains this node's lost lease by the peers that it lost. */
export function lostPeersCause(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const gone = allPeersLost(near, headline);
  if (gone !== null) return gone;
  const oneWay = near.filter((row) => row.event === "membership.peer_state_changed" && row.new === "one-way");
  if (oneWay.length > 0) {
    const peers = [...new Set(oneWay.map((row) => peerOf(row) ?? 0))].toSorted((left, right) => left - right);
    const phrase = `the heartbeats of this node did not reach ${nodesText(peers)}, although heartbeats from there arrived (a firewall or a one-way network fault)`;
    return { kind: "one-way", phrase, rows: oneWay };
  }
  const became = (state: string) =>
    near.filter((row) => row.event === "membership.peer_state_changed" && row.new === state);
  const failed = became("failed");
  // An operator may have stopped the last node that the quorum needed, while another one was already down.
  const lost = failed.length > 0 ? failed : became("left");
  const [first] = lost;
  if (first === undefined) return null;
  const peer = peerOf(first);
  return peer === null ? null : { ...peerPhrase(first, peer), rows: lost };
}

/** Detects that all peers, at least two, were lost at once. The fault is then most likely on this host's side. */
export function allPeersLost(near: readonly JournalRow[], headline: JournalRow): Cause | null {
  const states = new Map<NodeId, JournalRow>();
  for (const row of near) {
    const peer = peerOf(row);
    if (row.event !== "membership.peer_state_changed" || peer === null) continue;
    if (row.monoUs > headline.monoUs && row.new === "joined") continue;
    states.set(peer, row);
  }
  const lost = [...states.values()].filter((row) => row.new === "failed" || row.new === "suspect");
  if (lost.length < 2 || lost.length < states.size) return null;
  const silent = lost.map((row) => row.wallMs - (numberFact(row, "silentMs") ?? 0));
  const last = clock(Math.max(...silent));
  const phrase = `this node lost contact with all other hosts at ${last}: either its network was cut, or they all went down`;
  return { kind: "cut-off", phrase, rows: lost };
}
