/** Reads the committed runs from the master, and commits changes to them. */
import {
  type HostMaintenance,
  type Maintenance,
  MAINTENANCE_KEY,
  type NodeId,
  nullIfExpected,
  QuorateError,
  type QuorumMessage,
} from "@quorate/contracts";
import type { Boots } from "@quorate/core-maintenance";
import { ASK_LIMIT_MS, parseConfiguration } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

/** Longer than the master takes to respond, whether or not the commit succeeds. */
export const COMMIT_LIMIT_MS = 6500;

export interface ClusterState {
  readonly master: NodeId;
  /** The master's. */
  readonly quorum: QuorumMessage;
  readonly boots: Boots;
  readonly version: number;
  readonly runs: Maintenance;
}

/** Throws QuorateError, also if this host has no quorum. */
export async function readCluster(bus: Bus, createsRecords = false): Promise<ClusterState> {
  const quorumOf = async (node: NodeId) =>
    (await bus.request("quorum-evaluator", "status", node, {}, ASK_LIMIT_MS)).quorum;
  const { leader: master, quorate } = await quorumOf(bus.nodeId);
  if (quorate === "no")
    throw new QuorateError("NOT_QUORATE", "This host has no quorum.", "See: quorate status");
  if (master === null)
    throw new QuorateError("NOT_MASTER", "There is no master at present.", "See: quorate status");
  const { version, runs } = await bus.request(
    "config-distributor",
    "maintenance-read",
    master,
    { createsRecords },
    ASK_LIMIT_MS,
  );
  const quorum = await quorumOf(master);
  return { master, quorum, boots: bootsOf(quorum), version, runs };
}

export function bootsOf({ view, witness }: QuorumMessage): Boots {
  const boots = view.members.flatMap(({ node, bootId }) =>
    bootId === null || node === witness ? [] : [[node, bootId] as const],
  );
  return Object.fromEntries(boots);
}

/** Throws QuorateError: CONFIG_STALE if the runs have changed since they were read. */
export async function commitRuns(
  bus: Bus,
  { master, version, runs }: ClusterState,
  change: Partial<Maintenance>,
): Promise<void> {
  const write = {
    key: MAINTENANCE_KEY,
    expected: version,
    value: JSON.stringify({ ...runs, ...change }),
    documents: [],
  };
  const body = { writes: [write], texts: [], isOptional: false };
  const { isConflict } = await bus.request(
    "config-distributor",
    "records-commit",
    master,
    body,
    COMMIT_LIMIT_MS,
  );
  if (isConflict)
    throw new QuorateError("CONFIG_STALE", "Another change came first. Nothing was changed.", "Try again.");
}

/** A file with many rules takes long to parse, and a run asks every second. */
let parsed: { text: string; result: ReturnType<typeof parseConfiguration> } | undefined;

export async function readConfiguration(bus: Bus, master: NodeId) {
  const { text, stored } = await bus.request("config-distributor", "status", master, {}, ASK_LIMIT_MS);
  if (parsed?.text !== text) parsed = { text, result: parseConfiguration(text, "running.conf") };
  return { ...parsed.result, stored };
}

export async function askHost(bus: Bus, node: NodeId): Promise<HostMaintenance | null> {
  return (
    (await bus.request("supervisor", "maintenance", node, {}, ASK_LIMIT_MS).catch(nullIfExpected))?.host ??
    null
  );
}
