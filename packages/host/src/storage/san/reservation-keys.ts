/**
 * A reservation key has four fields of 16 bits: the cluster, the node, and the term and number of the view under which
 * the node registered. A preempt that arrives late therefore misses a host that has been admitted again.
 */
import { createHash } from "node:crypto";
import type { NodeId, ViewName } from "@quorate/contracts";

/** Counters wrap around. A key that is further ahead than this counts as old, because preempting it is the safe error. */
const AHEAD_LIMIT = 1024;

/** Returns the key as sg_persist prints it. */
export function keyOf(cluster: string, node: NodeId, { term, number }: ViewName): string {
  return `${nodePrefix(cluster, node)}${field(term)}${field(number)}`;
}

export function keysOfNode(keys: readonly string[], cluster: string, node: NodeId): string[] {
  return keys.filter((key) => key.length === 18 && key.startsWith(nodePrefix(cluster, node)));
}

export function foreignKeys(keys: readonly string[], cluster: string): string[] {
  return [...new Set(keys.filter((key) => !isOfCluster(key, cluster)))];
}

/**
 * The cluster's keys, except those of the spared nodes and those from after `view`, whose host has ended the instances that
 * it lost. Such a key does not protect its node's others, because it may be left from an earlier cluster of this name.
 */
export function keysToPreempt(
  keys: readonly string[],
  cluster: string,
  spared: readonly NodeId[],
  view: ViewName,
): string[] {
  const isSpared = (key: string) => spared.some((node) => key.startsWith(nodePrefix(cluster, node)));
  return [...new Set(keys)].filter(
    (key) => isOfCluster(key, cluster) && !isSpared(key) && !isAfter(key, view),
  );
}

/** Another node whose keys could not be told from this node's. */
export function nodeWithSameKeys(node: NodeId, nodes: readonly NodeId[]): NodeId | undefined {
  return nodes.find((other) => other !== node && field(other) === field(node));
}

function isOfCluster(key: string, cluster: string): boolean {
  return key.length === 18 && key.startsWith(clusterPrefix(cluster));
}

function isAfter(key: string, view: ViewName): boolean {
  const aheadAt = (index: number, counter: number) =>
    (Number.parseInt(key.slice(index, index + 4), 16) - (counter % 0x10000)) & 0xffff;
  const ahead = aheadAt(10, view.term) || aheadAt(14, view.number);
  return ahead > 0 && ahead < AHEAD_LIMIT;
}

/** The highest bit is set, so that a key has no leading zero. */
function clusterPrefix(cluster: string): string {
  return `0x${field(createHash("sha256").update(cluster).digest().readUInt16BE() | 0x8000)}`;
}

function nodePrefix(cluster: string, node: NodeId): string {
  return `${clusterPrefix(cluster)}${field(node)}`;
}

function field(value: number): string {
  return (value % 0x10000).toString(16).padStart(4, "0");
}
