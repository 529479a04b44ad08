import {
  type Direction,
  peerReports,
  type Links,
  linksOf,
  type NodeDirs,
  runningConfiguration,
} from "@quorate/queries";
import { HostNames, type NodeId } from "@quorate/contracts";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { withBus } from "../config/change.ts";

/** Shows which node hears which, as reported by every node that answers. */
export async function showLinks(paths: NodeDirs, hosts: HostNames): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId, stateDir }) => {
    const nodes = runningConfiguration(stateDir)?.nodes.map(({ id }) => id) ?? [nodeId];
    const links = linksOf(await peerReports(bus, nodes));
    return { json: links, text: linksText(nodes, links, hosts) };
  });
}

export function linksText(
  nodes: readonly NodeId[],
  { directions, silent }: Links,
  hosts = new HostNames([]),
): string {
  const cell = (from: NodeId, to: NodeId) => {
    const direction = directions.find((each) => each.from === from && each.to === to);
    return direction === undefined ? "-" : directionText(direction);
  };
  const rows = [
    ["FROM / TO", ...nodes.map((id) => hosts.short(id))],
    ...nodes.map((from) => [hosts.short(from), ...nodes.map((to) => cell(from, to))]),
  ];
  const notes = silent.map(({ node, problem }) => `Node ${node} does not report its links: ${problem}\n`);
  return [formatTable(rows), ...notes].join("");
}

/**
 * Formats the state of one direction of a link, with one entry per ring. `rings` is null if the receiver did not report,
 * and empty if it has never heard the sender.
 */
function directionText({ rings }: Direction): string {
  if (rings === null) return "unknown";
  const states = rings.map(({ arrives, lossPercent }) => {
    if (!arrives) return "CUT";
    return lossPercent === null || lossPercent < 0.5 ? "ok" : `${Math.round(lossPercent)}% lost`;
  });
  return states.length === 0 ? "never" : states.join(", ");
}
