import type { NodeId } from "../cluster-config.ts";

/** The services of a node, by the names that appear in subjects, pid files, logs and unit names. */
export const SERVICES = [
  "membership",
  "quorum-evaluator",
  "failover-actuator",
  "config-distributor",
  "journal",
] as const;
export type ServiceName = (typeof SERVICES)[number];
/** A process that answers requests on the bus. */
export type Responder = ServiceName | "supervisor";

/** Loopback HTTP ports of /livez /readyz /metrics /version. */
export const HEALTH_PORTS: Record<ServiceName, number> = {
  membership: 7401,
  "quorum-evaluator": 7402,
  "failover-actuator": 7403,
  "config-distributor": 7404,
  journal: 7405,
};

/** The node's nats-server listens for its own services here, on loopback. */
export const BUS_CLIENT_PORT = 7422;

/** The topics of the messages in local.ts. The topic `ballot` carries the voter state. */
export const LOCAL_TOPICS = [
  "ballot",
  "bridges",
  "withdraw",
  "heard",
  "heard-short",
  "peers",
  "grant",
  "report",
  "stored",
  "config",
  "quorum",
] as const;
export type LocalTopic = (typeof LOCAL_TOPICS)[number];

export const EVENT_DOMAINS = ["membership", "quorum", "failover", "config", "node"] as const;
export type EventDomain = (typeof EVENT_DOMAINS)[number];

/** Converts a cluster name to one token of a NATS subject. Characters that NATS does not allow become `_`. */
export function subjectToken(clusterName: string): string {
  return clusterName.replaceAll(/[^A-Za-z0-9_-]/g, "_");
}

function nodePrefix(clusterName: string, node: NodeId | "*"): string {
  return `quorate.v1.${subjectToken(clusterName)}.${node}`;
}

/**
 * The subject for messages between one node's services. They never leave the node, because no other node subscribes.
 */
export function localSubject(clusterName: string, node: NodeId, topic: LocalTopic): string {
  return `${nodePrefix(clusterName, node)}.local.${topic}`;
}

/** A request to one service of one node, from the same node or another. */
export function requestSubject(clusterName: string, node: NodeId, service: Responder, verb: string): string {
  return `${nodePrefix(clusterName, node)}.request.${service}.${verb}`;
}

export const VM_TOPICS = [
  "report",
  "report-unchanged",
  "report-wanted",
  "statement",
  "statement-unchanged",
  "tunnel",
  "records",
] as const;
export type VmTopic = (typeof VM_TOPICS)[number];

/**
 * The subject for VM messages between the hosts and the master.
 * - `report`: the report of `node`, to all nodes.
 * - `statement`: the master's assignment for `node`.
 * - `report-unchanged`, `statement-unchanged`: their repetitions, without the body.
 * - `report-wanted`: a request for the body of the report of `node`.
 * - `tunnel`: libvirt's live-migration traffic to `node`.
 * - `records`: the newest commit of the master `node`.
 */
export function vmSubject(clusterName: string, node: NodeId | "*", topic: VmTopic): string {
  return `${nodePrefix(clusterName, node)}.machines.${topic}`;
}

/** The subject on which supervisors coordinate rolling restarts, so that only one node restarts at a time. */
export function rollingRestartSubject(clusterName: string, node: NodeId | "*"): string {
  return `${nodePrefix(clusterName, node)}.renewal`;
}

/**
 * Everything below `quorate.v1` that is not an event, as the subjects that the reader is denied. A new kind of internal
 * message belongs outside `quorate.v1`, where older hosts deny it too.
 *
 * Before 2.11.16, nats-server filters a wildcard subscription only if a denied subject lies wholly within it
 * (CVE-2026-58252). So each node's subjects are also listed without wildcards. Requests are too many for that, but they
 * have one token more than events, and every subscription of that length is denied.
 */
export function internalSubjects(clusterName: string, nodes: readonly NodeId[]): string[] {
  return [
    ...["local.>", "request.>", "machines.>", "renewal", "*.*.>"].map((tail) => `quorate.v1.*.*.${tail}`),
    ...nodes.flatMap((node) => [
      ...LOCAL_TOPICS.map((topic) => localSubject(clusterName, node, topic)),
      ...VM_TOPICS.map((topic) => vmSubject(clusterName, node, topic)),
      rollingRestartSubject(clusterName, node),
    ]),
    // Only requests and tunnels carry secrets, and every allowed subscription that matches one contains this subject.
    ...likelyNewNodes(nodes).map((node) => vmSubject(clusterName, node, "tunnel")),
  ];
}

/** This host's node list may be outdated. People choose small ids, and `quorate node add` counts up from the highest. */
function likelyNewNodes(nodes: readonly NodeId[]): NodeId[] {
  const after = (id: number) => Array.from({ length: 255 }, (_, index) => id + 1 + index);
  return [...new Set([...after(0), ...after(Math.max(...nodes))])].filter((id) => !nodes.includes(id));
}

/** The subject on which the hosts share their incidents. It is outside `quorate.v1`, which integrations may read. */
export function notifySubject(clusterName: string, node: NodeId | "*"): string {
  return `quorate.notify.${subjectToken(clusterName)}.${node}`;
}

/** The subject on which a node publishes an event. With `*` as the node it matches all nodes. */
export function eventSubject(
  clusterName: string,
  node: NodeId | "*",
  domain: EventDomain,
  event: string,
): string {
  return `${nodePrefix(clusterName, node)}.${domain}.${event}`;
}

/** The subject on which membership asks the config-distributor for what needs root. */
export function rootTaskSubject(clusterName: string, node: NodeId): string {
  return `quorate.local.${subjectToken(clusterName)}.${node}.root-task`;
}

/** All that membership's login may do on the bus, besides answering the requests that it receives. */
export function membershipSubjects(
  clusterName: string,
  node: NodeId,
): { publishes: string[]; subscribes: string[] } {
  const local = (...topics: LocalTopic[]) => topics.map((topic) => localSubject(clusterName, node, topic));
  return {
    publishes: [
      ...local("heard", "heard-short", "peers"),
      eventSubject(clusterName, node, "membership", "*"),
      rootTaskSubject(clusterName, node),
    ],
    subscribes: [
      ...local("ballot", "bridges", "config", "withdraw"),
      requestSubject(clusterName, node, "membership", "*"),
    ],
  };
}
