/**
 * Probes whether a joining host and the running nodes can reach each other. The cluster's ports are still free on the
 * new host, so it listens on them, and the nodes send from other ports. The nodes' membership service drops the new
 * host's datagrams but counts them, which proves that they arrived.
 */
import { probes } from "../../scripts/index.embedded.ts";
import type { Probed } from "./link-findings.ts";
import type { ClusterPorts } from "../ports.ts";
import { shellScript } from "../scripts/shell.ts";

/**
 * A host that has reached all others keeps running for as long as they may need. A node reads its counters first, which
 * takes a while.
 */
const LINGER_MS = 1500;
const NEWCOMER_MS = 20_000;
const NODE_MS = 8000;

const PROBE = probes.prelude + probes.join;

interface Caller {
  address: string;
  mtu: number;
}

function probeArguments(
  role: "newcomer" | "node",
  own: Caller,
  ports: ClusterPorts,
  peers: readonly string[],
  mostMs: number,
) {
  return [
    own.address,
    role === "newcomer" ? 1 : 0,
    own.mtu,
    ports.heartbeats,
    ports.routes,
    LINGER_MS,
    mostMs,
    ...peers,
  ];
}

/** `mark` is an unguessable delimiter, because a login shell may print anything before the script's output. */
export function newcomerScript(
  mark: string,
  own: Caller,
  ports: ClusterPorts,
  nodes: readonly string[],
  mostMs = NEWCOMER_MS,
): string {
  return shellScript(
    [probes.run],
    { mark, probe: PROBE },
    probeArguments("newcomer", own, ports, nodes, mostMs),
  );
}

export function nodeScript(
  mark: string,
  own: Caller,
  ports: ClusterPorts,
  newcomer: string,
  mostMs = NODE_MS,
): string {
  return shellScript(
    [probes.runOnNode],
    { mark, probe: PROBE },
    probeArguments("node", own, ports, [newcomer], mostMs),
  );
}

type Peers = Probed["probe"]["peers"];

/** Parses the probe's output. Returns null if the probe did not finish. */
export function readNewcomer(output: string, mark: string): Peers | null {
  const text = output.split(`\n${mark}\n`)[1] ?? "";
  const peers = [...text.matchAll(/^peer (\S+) (\d) (\d) (\d)$/gm)].map(
    ([, address = "", heard, full, connects]) => ({
      address,
      isHeard: heard === "1",
      isHeardFull: full === "1",
      connects: connects === "1",
      worstMs: 0,
    }),
  );
  return peers.length === 0 ? null : peers;
}

/**
 * Parses a node's result for the new host. If the node's version does not count dropped datagrams, the host is assumed
 * to be heard.
 */
export function readNode(output: string, mark: string): Peers | null {
  const [peer] = readNewcomer(output, mark) ?? [];
  if (peer === undefined) return null;
  const dropped = (when: string) => {
    const counters = new RegExp(`^${when} "refused":\\{(.*)\\}$`, "m").exec(output)?.[1];
    return counters === undefined ? null : Number(/"refused_truncated":(\d+)/.exec(counters)?.[1] ?? 0);
  };
  const [before, after] = [dropped("before"), dropped("after")];
  return [{ ...peer, isHeard: before === null || after === null || after > before, isHeardFull: true }];
}
