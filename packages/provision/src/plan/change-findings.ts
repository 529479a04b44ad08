/** Finds the obstacles to adding or removing a node. */
import { type ErrorCode, type NodeConfig, votersOf } from "@quorate/contracts";
import type { Actor } from "./actor.ts";
import { findingsOf } from "./preflight.ts";
import { addressesFor, hostAt, nodeAt, type RunningCluster } from "./members.ts";
import { portsOf } from "./ports.ts";
import { unprotectedFindings } from "./unprotected.ts";
import type { Finding, Hosts, ClusterSpec } from "./spec.ts";
import type { HostFacts } from "./inspect/facts.ts";

export interface JoiningHost {
  /** The host's name for ssh. */
  name: string;
  /**
   * 0 means that the node votes but never becomes master. Null ranks it below all others, so that adding it causes no
   * handover.
   */
  prio: number | null;
}

export interface Joining extends JoiningHost {
  facts: HostFacts;
}

const CLEAR = "systemctl disable --now quorate; rm -r /var/lib/quorate /etc/quorate";

export function joinFindings(
  cluster: RunningCluster,
  { name: host, prio, facts }: Joining,
  members: Hosts,
): Finding[] {
  const { config } = cluster;
  const isVoter = prio === 0;
  const fatal = (code: ErrorCode, what: string, remedy: string): Finding => {
    return { code, host, what, remedy, isFatal: true };
  };
  const listed = nodeAt(cluster, facts);
  if (facts.memory.kind === "used") {
    const isOurs = facts.clusterMark === cluster.mark;
    if (isOurs && listed !== undefined && facts.nodeEnv === listed.id) return [];
    const what =
      isOurs && listed === undefined
        ? `has the state of a node that is no longer in ${config.clusterName}`
        : "is a node of another cluster already";
    return [
      fatal(
        "UNSAFE",
        what,
        `If that state is not needed any more, run there: ${CLEAR}. Then run this command again.`,
      ),
    ];
  }
  const spec: ClusterSpec = {
    hosts: [...members.keys(), host].map((name) => ({ name, isVoter: name === host && isVoter })),
    address: config.clusterIps[0]?.address ?? null,
    prefixLength: null,
    service: config.managedService.kind === "unit" && !isVoter ? config.managedService.unit : null,
    ports: [],
    clusterPorts: portsOf(config),
    clusterName: config.clusterName,
    tokenMs: config.tokenMs,
    rings: null,
    file: null,
  };
  // Only findings about the new host count here. `quorate check` covers the other hosts.
  const findings = findingsOf(spec, new Map([...members, [host, facts]])).filter(
    (finding) => finding.host === host,
  );
  const ring = addressesFor(cluster, facts).length;
  const other = config.nodes.find(({ addresses }) => ring < addresses.length);
  if (listed !== undefined || other === undefined) return findings;
  const what = `has no address in the network of ring ${ring}, where node ${other.id} has ${other.addresses[ring]}`;
  const remedy =
    "It can join without that ring, but is then cut off sooner than the others: networks.md in the manual";
  return [
    ...findings,
    ring === 0
      ? fatal("ADDRESS_MISSING", what, "Give it an address in that network.")
      : { code: "ADDRESS_MISSING", host, what, remedy, isFatal: false },
  ];
}

export function leaveFindings(
  cluster: RunningCluster,
  leaving: NodeConfig,
  { actor, isReplaced, hosts }: { actor: Actor; isReplaced: boolean; hosts: Hosts },
): Finding[] {
  const { config } = cluster;
  const findings: Finding[] = [];
  const name = `node ${leaving.id} (${leaving.addresses[0]})`;
  const add = (isFatal: boolean, code: ErrorCode, what: string, remedy: string) =>
    findings.push({ code, host: null, what, remedy, isFatal });
  const others = config.nodes.filter(({ id }) => id !== leaving.id);
  const votes = votersOf(config)
    .nodes.filter(({ id }) => id !== leaving.id && actor.view.includes(id))
    .reduce((sum, node) => sum + node.votes, 0);
  if (votes < config.quorumVotes && !isReplaced) {
    const what = `Without ${name} there are ${votes} of ${config.totalVotes} votes, and ${config.quorumVotes} are needed, so everything would stop.`;
    add(
      true,
      "UNSAFE",
      what,
      "Bring the others back first, or remove those that are gone. `quorate check` lists them.",
    );
  }
  const voters = votersOf(config).nodes.filter((node) => node.id !== leaving.id && node.votes > 0);
  const isEvenPair = voters.length === 2 && voters[0]?.votes === voters[1]?.votes;
  if (isEvenPair && leaving.votes > 0 && !isReplaced && config.witness === undefined) {
    const what = `Without ${name} two hosts are left, and the failure of either stops everything.`;
    add(
      false,
      "UNSAFE",
      what,
      "Add a host, a witness or power devices afterwards: two-hosts.md in the manual",
    );
  }
  if (!isReplaced && !others.some(({ prio }) => prio > 0)) {
    const remedy = "First let another node become master: quorate node prio NODE N";
    add(true, "UNSAFE", `No other node than ${name} may become master.`, remedy);
  }
  const naming = (config.machines?.rules ?? []).filter(({ hosts = [], prefer = [] }) =>
    [...hosts, ...prefer].includes(leaving.id),
  );
  if (naming.length > 0) {
    const vms = naming.length > 5 ? `${naming.length} VMs` : naming.map(({ vm }) => vm).join(", ");
    const what = `The rules hosts and prefer of ${vms} lose ${name}, and no other node takes its place.`;
    add(false, "UNSAFE", what, "Check them afterwards: quorate vm show NAME");
  }
  findings.push(...unprotectedFindings(hosts.values(), leaving.id));
  if (hostAt(cluster, leaving, hosts) !== null) return findings;
  if (actor.view.includes(leaving.id)) {
    const what = `${name} still runs, but ssh does not reach it.`;
    add(
      true,
      "HOST_UNREACHABLE",
      what,
      "Run there: systemctl disable --now quorate. Then run this command again.",
    );
  } else {
    // The cluster was recovered without this node. It only learns of the new master while it stays in the node list.
    const isOldQuorum = leaving.votes === 0 && leaving.prio > 0;
    const danger = isOldQuorum
      ? " Together with other lost hosts it could go on as the old cluster. While it is in the node list, it would follow the new master instead."
      : "";
    const what = `${name} cannot be reached, so it keeps its state and its keys.${danger}`;
    const remedy = `Before it is switched on again, disconnect it from the network and run there: ${CLEAR}`;
    add(false, "HOST_UNREACHABLE", what, remedy);
  }
  return findings;
}
