import { quorumOf } from "@quorate/contracts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import type { TypedSection } from "./typed-section.ts";

/**
 * Reads `auto_tie_breaker`: when the cluster splits into equal halves, the half with a certain node continues. If the
 * total is even, that node gets one extra vote. A strict majority then has exactly that effect, and any two quorums
 * still share a voter. Returns the node with its extra vote, or null if there is none.
 */
export function readTieBreaker(
  quorum: TypedSection,
  nodes: readonly LocatedNode[],
  totalVotes: number,
  findings: Findings,
): LocatedNode | null {
  const wanted = quorum.boolean("auto_tie_breaker");
  if (wanted?.value !== true || wanted.position === undefined || nodes.length < 2) return null;
  if (totalVotes % 2 === 1) {
    const what = `auto_tie_breaker changes nothing: ${totalVotes} votes have no equal halves`;
    findings.note(wanted.position, what, "leave it, or delete it");
    return null;
  }
  const node = namedNode(quorum, nodes, findings);
  if (node === null) return null;
  const { id, votes } = node.config;
  const what = `auto_tie_breaker gives node ${id} one more vote: if the cluster splits in half, its half goes on`;
  const remedy = "a third vote (`quorate witness`) does without such a node";
  const isVital = totalVotes - votes < quorumOf(totalVotes + 1);
  if (isVital)
    findings.warning(wanted.position, `${what}, but if node ${id} fails, everything stops`, remedy);
  else findings.note(wanted.position, what, remedy);
  return { ...node, config: { ...node.config, votes: votes + 1 } };
}

function namedNode(
  quorum: TypedSection,
  nodes: readonly LocatedNode[],
  findings: Findings,
): LocatedNode | null {
  const named = quorum.string("auto_tie_breaker_node");
  const ranked = nodes.toSorted((left, right) => left.config.id - right.config.id);
  if (named === undefined || named.value === "lowest") return ranked[0] ?? null;
  if (named.value === "highest") return ranked.at(-1) ?? null;
  const ids = named.value.trim().split(/\s+/).map(Number);
  const found = ranked.find(({ config }) => config.id === ids[0]);
  const position = named.position ?? quorum.position;
  if (found === undefined) {
    const known = ranked.map(({ config }) => config.id).join(", ");
    findings.error(
      position,
      `node ${ids[0]} is not in the node list`,
      `write lowest, highest or one of ${known}`,
    );
    return null;
  }
  if (ids.length > 1) {
    const what = `only the first of these nodes breaks ties: node ${ids[0]}, even if it is down`;
    findings.warning(position, what, `write ${ids[0]} alone`);
  }
  return found;
}
