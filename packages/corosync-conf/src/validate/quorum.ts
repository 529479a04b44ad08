import { type PowerDeviceConfig, quorumOf, type WitnessConfig } from "@quorate/contracts";
import type { Position } from "../diagnostic.ts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import { readTieBreaker } from "./tie-breaker.ts";
import { withoutDevice } from "./two-node.ts";
import { TypedSection } from "./typed-section.ts";

const THIRD_VOTE_REMEDY =
  "add a third vote: `quorate witness` makes one on any small computer, and a node with prio: 0 votes but never becomes master";

export interface Votes {
  readonly totalVotes: number;
  readonly quorumVotes: number;
  /** The witness's share of the votes. */
  readonly witnessVotes: number;
  /** The node that gets one extra vote to break ties. */
  readonly tieBreaker: LocatedNode | null;
}

interface QuorumContext {
  readonly nodes: readonly LocatedNode[];
  readonly powerDevices: readonly PowerDeviceConfig[] | undefined;
  /** Whether `two_node` is in effect: each of two hosts can continue alone after powering the other off. */
  readonly isTwoNode: boolean;
}

export function quorumSection(root: ConfSection, findings: Findings): TypedSection {
  return new TypedSection("quorum", sectionsNamed(root, "quorum"), findings, { line: 1, column: 1 });
}

/** Computes the total votes and the quorum. */
export function readVotes(
  quorum: TypedSection,
  nodes: readonly LocatedNode[],
  witness: WitnessConfig | undefined,
  findings: Findings,
): Votes {
  const witnessVotes = nodes.length > 0 && witness !== undefined ? 1 : 0;
  const sum = nodes.reduce((total, { config }) => total + config.votes, witnessVotes);
  const expected = quorum.integer("expected_votes");
  const plainVotes = Math.max(1, sum, expected?.value ?? 0);
  const tieBreaker = readTieBreaker(quorum, nodes, plainVotes, findings);
  const totalVotes = plainVotes + (tieBreaker === null ? 0 : 1);
  const votes = { totalVotes, quorumVotes: quorumOf(totalVotes), witnessVotes, tieBreaker };
  const [first] = nodes;
  if (first === undefined) return votes;
  if (expected?.position !== undefined && expected.value < sum) {
    findings.note(
      expected.position,
      `"expected_votes" ${expected.value} is below the sum of the nodes' votes`,
      `${sum} is used, because with fewer both halves of a split cluster could have a quorum`,
    );
  }
  if (totalVotes - plainVotes + sum < votes.quorumVotes) {
    const position = expected?.position ?? first.position;
    const what = `all nodes together have ${sum} of ${totalVotes} votes, and the quorum is ${votes.quorumVotes}`;
    findings.error(
      position,
      what,
      sum === 0
        ? "give the nodes votes with quorum_votes"
        : `write expected_votes: ${sum}, or give the nodes more votes`,
    );
  }
  return votes;
}

/** Returns the nodes with their effective votes, including the tie breaker's extra one. */
export function votingNodes(nodes: readonly LocatedNode[], { tieBreaker }: Votes): readonly LocatedNode[] {
  return nodes.map((node) => (node.config.id === tieBreaker?.config.id ? tieBreaker : node));
}

/** Warns if the failure of a single node would stop the cluster. That is safe, but it defeats high availability. */
export function warnOfSingleFailures(votes: Votes, nodes: readonly LocatedNode[], findings: Findings): void {
  const [first] = nodes;
  const sum = nodes.reduce((total, { config }) => total + config.votes, votes.witnessVotes);
  if (first === undefined || sum < votes.quorumVotes || survivesAnyLoss(votes, nodes)) return;
  // With a tie breaker, `readTieBreaker` has already warned.
  if (votes.tieBreaker === null) reportFragile(votes, nodes, first.position, findings);
}

/** Returns whether a quorum remains after the failure of any single voter. */
function survivesAnyLoss(votes: Votes, nodes: readonly LocatedNode[]): boolean {
  const sum = nodes.reduce((total, { config }) => total + config.votes, votes.witnessVotes);
  const most = Math.max(votes.witnessVotes, ...nodes.map(({ config }) => config.votes));
  return sum - most >= votes.quorumVotes;
}

function reportFragile(
  votes: Votes,
  nodes: readonly LocatedNode[],
  position: Position,
  findings: Findings,
): void {
  if (nodes.length === 1) {
    findings.warning(
      position,
      "there is one node, so nothing can fail over",
      "add nodes; at least three are needed to survive the loss of one",
    );
    return;
  }
  if (nodes.length === 2 && votes.witnessVotes === 0) {
    findings.warning(
      position,
      "there are two nodes and no third vote: if one fails, the other stops too",
      THIRD_VOTE_REMEDY,
    );
    return;
  }
  const sum = nodes.reduce((total, { config }) => total + config.votes, votes.witnessVotes);
  const heavy = nodes.filter(({ config }) => sum - config.votes < votes.quorumVotes);
  for (const { config, position: nodePosition } of heavy) {
    const what = `without node ${config.id} the others have ${sum - config.votes} of ${votes.totalVotes} votes, and the quorum is ${votes.quorumVotes}, so if it fails, everything stops`;
    findings.warning(
      nodePosition,
      what,
      "distribute the votes so that any one node may fail, or lower expected_votes",
    );
  }
}

function reportTwoNode(
  position: Position,
  votes: Votes,
  { nodes, powerDevices }: { nodes: readonly LocatedNode[]; powerDevices: readonly PowerDeviceConfig[] },
  findings: Findings,
): void {
  const report = (isDangerous: boolean, message: string, hint: string) =>
    findings.notHonoured(position, "quorum.two_node", isDangerous, message, hint);
  if (votes.witnessVotes > 0) {
    const message = "two_node is not needed: with the witness's vote either node goes on without the other";
    return report(false, message, "delete it");
  }
  if (votes.tieBreaker !== null) {
    const message = `two_node has no effect beside auto_tie_breaker, by which node ${votes.tieBreaker.config.id} goes on`;
    return report(false, message, "delete one of the two");
  }
  if (nodes.length !== 2 || survivesAnyLoss(votes, nodes))
    return report(
      false,
      "two_node is not honoured, because it is only for clusters with two nodes",
      "delete it",
    );
  const silent = nodes.find(({ config }) => config.votes === 0);
  if (silent !== undefined) {
    const message = `two_node has no effect while node ${silent.config.id} has no vote`;
    return report(false, message, "leave it: `quorate node add` gives that node its vote again");
  }
  const missing = withoutDevice(nodes, powerDevices);
  if (missing.length === 0) {
    const message =
      "two_node is not honoured: it needs two nodes with equal votes, and here the loss of one stops both";
    return report(true, message, "give both the same quorum_votes, or delete two_node to accept that");
  }
  const who = missing.length === 1 ? `node ${missing[0]} has` : `nodes ${missing.join(" and ")} have`;
  report(
    true,
    `two_node is not honoured: either node may go on alone only when a power device has switched the other off, and ${who} none`,
    `add a section fencing.device for each node; or ${THIRD_VOTE_REMEDY}; or delete two_node, and accept that the loss of either stops both`,
  );
}

/**
 * Reports the quorum options that Quorate does not implement. Ignoring them is always safe, because Quorate's quorum is
 * a strict majority of all votes, which is at least as strict as any of them. An option is dangerous if ignoring it
 * turns a failure that the file intends to survive into a full outage. The node must then refuse to start.
 */
export function reportNotHonoured(
  root: ConfSection,
  quorum: TypedSection,
  votes: Votes,
  { nodes, powerDevices = [], isTwoNode }: QuorumContext,
  findings: Findings,
): void {
  const isFragile = nodes.length > 1 && !survivesAnyLoss(votes, nodes);
  const isSet = (key: string): Position | undefined => {
    const given = quorum.boolean(key);
    return given?.value === true ? given.position : undefined;
  };
  const twoNode = isSet("two_node");
  if (twoNode !== undefined && !isTwoNode) reportTwoNode(twoNode, votes, { nodes, powerDevices }, findings);
  const waitForAll = isSet("wait_for_all");
  if (waitForAll !== undefined && !isTwoNode) {
    findings.notHonoured(
      waitForAll,
      "quorum.wait_for_all",
      false,
      "wait_for_all is not honoured: after a cold start a majority begins without waiting for all nodes",
      "delete it; a VM is started only when every other node has answered or is fenced",
    );
  }
  const lastMan = isSet("last_man_standing");
  if (lastMan !== undefined) {
    findings.notHonoured(
      lastMan,
      "quorum.last_man_standing",
      false,
      "last_man_standing is not honoured: the quorum stays the majority of all votes as nodes die, so that the newest configuration is always on more than the last few",
      "delete it; `quorate node remove` takes a node that stays away off the list, and the others go on with fewer votes",
    );
  }
  for (const key of ["allow_downscale", "expected_votes_tracking"]) {
    const position = isSet(key);
    if (position === undefined) continue;
    findings.notHonoured(
      position,
      `quorum.${key}`,
      false,
      `${key} is not honoured: votes change only with the configuration`,
      "delete it",
    );
  }
  for (const device of sectionsNamed(root, "quorum").flatMap((section) => sectionsNamed(section, "device"))) {
    const message = isFragile
      ? "the quorum device is not honoured: its vote does not count, and without it the loss of one node stops everything"
      : "the quorum device is not honoured: its vote does not count";
    findings.notHonoured(
      device,
      "quorum.device",
      isFragile,
      message,
      isFragile
        ? `${THIRD_VOTE_REMEDY}; then delete the device section, or delete it to accept that`
        : "delete the section; `quorate witness` gives such a vote",
    );
  }
}
