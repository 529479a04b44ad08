import { existsSync, statSync } from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import {
  type ClusterConfig,
  type ConfigRef,
  type EvaluatorState,
  EvaluatorStateSchema,
  type Maintenance,
  type NodeId,
  type PeersMessage,
  QuorateError,
  type QuorumMessage,
  type ReceivedReason,
  type ReportMessage,
  SERVICES,
} from "@quorate/contracts";
import { revisionDigest } from "@quorate/corosync-conf";
import {
  type Bus,
  type CrashRecording,
  crashRecordings,
  DEFAULT_RUN_DIR,
  DEFAULT_STATE_DIR,
  monotonicUs,
  pidFilePath,
  readNodeFile,
  readNotifyProblems,
  readPidFile,
  readRollingRestartProblem,
  type RefusedFile,
  readRunningRevision,
  readStateFile,
  refusedStateFiles,
  freeSpaceBytes,
  type RollingRestartProblem,
} from "@quorate/runtime";
import { ASK_LIMIT_MS, openBus } from "../bus-client.ts";
import { parseConfiguration } from "../configuration-file.ts";
import { askJournal, type JournalAnswer } from "../journal-source.ts";
import type { VmKnowledge } from "../vm/lines.ts";
import type { askOtherHost } from "./other-hosts.ts";
import type { OtherHost } from "./schema.ts";
import { readRenewalGuarantees } from "./renewal-guarantees.ts";

export interface NodeDirs {
  runDir?: string | undefined;
  stateDir?: string | undefined;
}

/** A service's reply, or the reason why there is none. */
export interface ServiceReply<Value> {
  value: Value | null;
  /** The age of the value, by the monotonic clock that all processes of the host share. */
  ageMs: number | null;
  /** Why there is no value; empty when there is one. */
  problem: string;
}

export interface DistributorAnswer {
  stored: ConfigRef;
  committed: ConfigRef | null;
  fileNote: ReceivedReason | null;
  text: string;
  problems: ReceivedReason[];
  maintenance?: Maintenance | undefined;
}

/** Everything that this node knows, and how old it is. */
export interface Snapshot {
  nodeId: NodeId;
  clusterName: string;
  stateDir: string;
  runDir: string;
  nowUs: number;
  wallClock: Date;
  busAnswers: boolean;
  /** Whether any process of the node is alive. */
  isRunning: boolean;
  /** The age of the node's oldest process, if that is known. */
  runsForMs?: number | undefined;
  /** The answers of the other joined hosts, if they were asked. */
  others?: OtherHost[] | undefined;
  quorum: ServiceReply<QuorumMessage>;
  peers: ServiceReply<{
    message: PeersMessage;
    counters: Record<string, number>;
    problems: ReceivedReason[];
    keys?: { own: string; others: string[] } | undefined;
  }>;
  report: ServiceReply<ReportMessage>;
  distributor: ServiceReply<DistributorAnswer>;
  /** Null if the configuration has no `machines` section, in which case no request is sent. */
  machines: ServiceReply<VmKnowledge> | null;
  /** State files that were rejected as invalid and are still on disk. */
  refusedFiles: RefusedFile[];
  /** The free space on the state directory's file system, or null if it is unknown. */
  stateFreeBytes: number | null;
  /** The recordings that crashed services left behind. */
  crashes: CrashRecording[];
  /** Why a rolling restart left old processes running, or null if it did not. */
  renewal: RollingRestartProblem | null;
  /** Whether busy CPUs or a shortage of memory can delay a renewal. */
  renewalGuarantees: ReportMessage["guarantees"];
  /** Why notifications are not delivered. */
  notifyProblems: ReceivedReason[];
  journal: Pick<JournalAnswer, "answers" | "problem">;
  /** The quorum-evaluator's state file. It is only read when that service does not answer. */
  durable: ServiceReply<EvaluatorState>;
  config: ClusterConfig | null;
  configText: string | null;
  /** Where `configText` came from. */
  configSource: "config-distributor" | "file" | "none";
  configAgeMs: number | null;
}

/**
 * Returns the node's identity and directories, from node.json or, if the node is not running, from the state directory.
 */
export function locateNode(paths: NodeDirs): {
  nodeId: NodeId;
  clusterName: string;
  stateDir: string;
  runDir: string;
} {
  const runDir = paths.runDir ?? DEFAULT_RUN_DIR;
  let stateDir = paths.stateDir;
  try {
    const node = readNodeFile(runDir);
    return {
      nodeId: node.nodeId,
      clusterName: node.clusterName,
      stateDir: stateDir ?? node.stateDir,
      runDir,
    };
  } catch (error) {
    stateDir ??= DEFAULT_STATE_DIR;
    const runningConf = join(stateDir, "config", "running.conf");
    const durable = existsSync(stateDir) ? readDurable(stateDir).value : null;
    const text = configTextOnDisk(stateDir);
    if (durable === null || text === null) throw error;
    const { config } = parseConfiguration(text, runningConf);
    return { nodeId: durable.node, clusterName: config.clusterName, stateDir, runDir };
  }
}

interface SnapshotOptions {
  asksMaster?: boolean;
  /** Without it, the other hosts are not asked for their problems. */
  askOther?: typeof askOtherHost;
  /** Asks only for this host's own problems with libvirt and storage, which is cheap however many VMs there are. */
  withoutVms?: boolean;
}

/** USER_HZ, the unit of a process's start time, is 100 on every architecture that Quorate runs on. */
const TICK_MS = 10;

/**
 * Queries all services of this node in parallel. A service that is down causes no error. Throws QuorateError NOT_ROOT
 * for users other than root.
 */
export async function takeSnapshot(paths: NodeDirs, options: SnapshotOptions = {}): Promise<Snapshot> {
  const where = locateNode(paths);
  const bus = await openBus(where).catch((error: unknown) => {
    if (error instanceof QuorateError && error.code === "NOT_ROOT") throw error;
    return null;
  });
  try {
    return await snapshotOver(bus, where, options);
  } finally {
    await bus?.close();
  }
}

/** Like `takeSnapshot`, but uses the caller's bus connection and leaves it open. */
export async function snapshotOver(
  bus: Bus | null,
  where: ReturnType<typeof locateNode>,
  { asksMaster = true, askOther, withoutVms = false }: SnapshotOptions = {},
): Promise<Snapshot> {
  const { nodeId, stateDir, runDir } = where;
  const [quorum, peers, report, distributor, journal] = await Promise.all([
    replyOf(bus, async (open) => {
      const { quorum: value } = await open.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
      return { value, stampUs: value.stampUs };
    }),
    replyOf(bus, async (open) => {
      const answer = await open.request("membership", "status", nodeId, {}, ASK_LIMIT_MS);
      return {
        value: {
          message: answer.peers,
          counters: answer.counters,
          problems: answer.problems,
        },
        stampUs: answer.peers.stampUs,
      };
    }),
    replyOf(bus, async (open) => {
      const { report: value } = await open.request("failover-actuator", "status", nodeId, {}, ASK_LIMIT_MS);
      return { value, stampUs: value.stampUs };
    }),
    replyOf(bus, async (open) => {
      const { ok: _, ...value } = await open.request(
        "config-distributor",
        "status",
        nodeId,
        {},
        ASK_LIMIT_MS,
      );
      return { value, stampUs: monotonicUs() };
    }),
    askJournal(runDir),
  ]);
  const durable: ServiceReply<EvaluatorState> =
    quorum.value === null ? readDurable(stateDir) : { value: null, ageMs: null, problem: "" };
  const configuration = readConfig(distributor, stateDir);
  const managesVms = configuration.config?.machines !== undefined;
  const leader = quorum.value?.leader ?? null;
  // Dead hosts are not asked, so that they cost no time.
  const joined = (configuration.config?.nodes ?? []).filter(({ id }) =>
    peers.value?.message.peers.some(({ node, state }) => node === id && state === "joined"),
  );
  const nowUs = monotonicUs();
  const [machines, others] = await Promise.all([
    // The host that asks would not wait a second time for an actuator that hangs.
    managesVms && !(withoutVms && report.value === null)
      ? askVms(bus, nodeId, asksMaster || leader === nodeId ? leader : null, withoutVms)
      : null,
    askOther !== undefined && bus !== null && quorum.value !== null && quorum.value.role !== "suspended"
      ? Promise.all(joined.map(({ id }) => askOther(bus, id)))
      : undefined,
  ]);
  const startsMs = [...SERVICES, "nats-server", "supervisor"].flatMap((name) => {
    const identity = readPidFile(pidFilePath(runDir, name));
    return identity === null ? [] : Number(identity.startTime) * TICK_MS;
  });
  return {
    ...where,
    nowUs,
    wallClock: new Date(),
    busAnswers: bus !== null,
    isRunning: startsMs.length > 0,
    runsForMs: startsMs.length === 0 ? undefined : uptime() * 1000 - Math.min(...startsMs),
    others,
    quorum,
    peers,
    report,
    distributor,
    machines,
    durable,
    refusedFiles: listRefused(where),
    stateFreeBytes: freeSpaceBytes(stateDir),
    crashes: crashRecordings(stateDir),
    renewal: readRollingRestartProblem(runDir),
    renewalGuarantees: readRenewalGuarantees(runDir),
    // The journal service writes this file, which may be outdated if that service has ended.
    notifyProblems: journal.answers ? readNotifyProblems(runDir) : [],
    journal: { answers: journal.answers, problem: journal.problem },
    ...configuration,
  };
}

/** Queries this node and the master, because only the master knows which VMs are waiting, and why. */
async function askVms(
  bus: Bus | null,
  nodeId: NodeId,
  leader: NodeId | null,
  withoutVms: boolean,
): Promise<ServiceReply<VmKnowledge>> {
  const body = withoutVms ? { filter: { vms: [], withoutReports: true } } : {};
  const askNode = (node: NodeId) =>
    replyOf(bus, async (open) => {
      const value = await open.request("failover-actuator", "machines", node, body, ASK_LIMIT_MS);
      return { value, stampUs: monotonicUs() };
    });
  const [own, other] = await Promise.all([
    askNode(nodeId),
    leader === null || leader === nodeId ? null : askNode(leader),
  ]);
  if (own.value === null) return { ...own, value: null };
  const master = leader === nodeId ? own.value : (other?.value ?? null);
  return { ...own, value: { own: own.value, master } };
}

async function replyOf<Value>(
  bus: Bus | null,
  request: (bus: Bus) => Promise<{ value: Value; stampUs: number }>,
): Promise<ServiceReply<Value>> {
  if (bus === null) return { value: null, ageMs: null, problem: "The local NATS server does not answer." };
  try {
    const { value, stampUs } = await request(bus);
    return { value, ageMs: Math.max(0, Math.round((monotonicUs() - stampUs) / 1000)), problem: "" };
  } catch (error) {
    return { value: null, ageMs: null, problem: error instanceof Error ? error.message : String(error) };
  }
}

function listRefused({ stateDir, runDir }: { stateDir: string; runDir: string }): RefusedFile[] {
  const configDir = join(stateDir, "config");
  return [stateDir, configDir, join(configDir, "history"), runDir].flatMap(refusedStateFiles);
}

/** Reads the running config revision from disk. Returns null if it is missing or cannot be verified. */
function configTextOnDisk(stateDir: string): string | null {
  try {
    return readRunningRevision({ stateDir, configFile: "" }).text;
  } catch {
    return null;
  }
}

function fileAgeMs(path: string): number | null {
  try {
    return Math.max(0, Math.round(Date.now() - statSync(path).mtimeMs));
  } catch {
    return null;
  }
}

function readDurable(stateDir: string): ServiceReply<EvaluatorState> {
  const path = join(stateDir, "evaluator.json");
  try {
    const value = readStateFile(path, EvaluatorStateSchema);
    return { value, ageMs: fileAgeMs(path), problem: value === null ? `${path} is missing.` : "" };
  } catch (error) {
    const problem = error instanceof QuorateError ? error.message : String(error);
    return { value: null, ageMs: null, problem };
  }
}

function readConfig(
  distributor: ServiceReply<DistributorAnswer>,
  stateDir: string,
): Pick<Snapshot, "config" | "configText" | "configSource" | "configAgeMs"> {
  const path = join(stateDir, "config", "running.conf");
  const candidates: Array<[Snapshot["configSource"], string | null, number | null]> = [
    ["config-distributor", distributor.value?.text ?? null, distributor.ageMs],
    ["file", configTextOnDisk(stateDir), fileAgeMs(path)],
  ];
  for (const [configSource, configText, configAgeMs] of candidates) {
    if (configText === null) continue;
    try {
      const { config } = parseConfiguration(configText, path);
      return { config, configText, configSource, configAgeMs };
    } catch {
      // Another version may have written this text, so the next candidate is tried.
    }
  }
  return { config: null, configText: null, configSource: "none", configAgeMs: null };
}

/** Returns the config revision that this node has stored, from the most reliable source available. */
export function storedRef(snapshot: Snapshot): ConfigRef | null {
  const ref =
    snapshot.distributor.value?.stored ?? snapshot.quorum.value?.stored ?? snapshot.durable.value?.stored;
  if (ref !== undefined) return ref;
  if (snapshot.config === null || snapshot.configText === null) return null;
  return { term: 0, version: snapshot.config.configVersion, digest: revisionDigest(snapshot.configText) };
}
