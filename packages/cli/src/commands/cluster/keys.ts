/** `quorate keys`: shows the hosts' keys, and rotates them while the cluster runs. */
import { findNode, parseConfiguration, type NodeDirs } from "@quorate/queries";
import {
  type ClusterConfig,
  COMMON_KEY,
  HostNames,
  type NodeConfig,
  type NodeId,
  QuorateError,
  heartbeatSendersOf,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { nextKeys } from "@quorate/core-membership";
import { type ConfDocument, setHostKeys } from "@quorate/corosync-conf";
import {
  type Answer,
  type Bus,
  isHostKey,
  keyTableDigest,
  makeHostKey,
  readHostKeys,
} from "@quorate/runtime";
import { shellWord, scriptError } from "@quorate/provision";
import type { Output, CommandResult } from "../../output.ts";
import { withSession, type SessionOptions } from "../../ssh-session.ts";
import { formatTable } from "../../table.ts";
import { propose, withBus } from "../config/change.ts";
import { CERTIFICATE_OUTCOMES, type CertificateState, certificateState } from "./certificate-state.ts";

export interface KeysOptions extends SessionOptions {
  /** A host of the cluster on which to run the command. Defaults to this host. */
  via?: string[];
}

export interface RotateOptions extends KeysOptions {
  /** Nodes that are down and get their keys later. */
  without?: string[];
  /** Whether to go back to one common key for all hosts. */
  common?: boolean;
}

type KeyStatus = NonNullable<Answer<"membership", "status">["keys"]>;

interface ClusterKeyState {
  config: ClusterConfig;
  self: NodeId;
  /** The key status of each node that answered and whose version supports per-host keys. */
  statuses: ReadonlyMap<NodeId, KeyStatus>;
}

const ASK_LIMIT_MS = 1500;
/** A new key list reaches all nodes within a second or two, and disconnected NATS servers redial every second. */
const SETTLE_LIMIT_MS = 60_000;
const POLL_MS = 200;
/** Errors that pass without intervention: a concurrent change, an election, or a bus that is reconnecting. */
const TRANSIENT_ERRORS: readonly string[] = [
  "BUS_UNREACHABLE",
  "CONFIG_STALE",
  "NOT_MASTER",
  "NOT_QUORATE",
  "REQUEST_TIMEOUT",
];

async function queryKeys(bus: Bus, self: NodeId): Promise<ClusterKeyState> {
  const { text } = await bus.request("config-distributor", "status", self, {}, ASK_LIMIT_MS);
  const { config } = parseConfiguration(text, "running.conf");
  const ask = async ({ id }: NodeConfig): Promise<[NodeId, KeyStatus][]> => {
    const { keys } = await bus
      .request("membership", "status", id, {}, ASK_LIMIT_MS)
      .catch(() => ({ keys: undefined }));
    return keys === undefined ? [] : [[id, keys]];
  };
  const statuses = new Map((await Promise.all(config.nodes.map(ask))).flat());
  return { config, self, statuses };
}

/** Asks the nodes that run. It is pending if one of them does not answer. */
async function queryCertificate(
  bus: Bus,
  nodes: readonly NodeConfig[],
  running: readonly NodeId[],
): Promise<CertificateState> {
  const ask = (id: NodeId) => bus.request("config-distributor", "status", id, {}, ASK_LIMIT_MS);
  const answers = await Promise.all(running.map(ask)).catch(() => []);
  return certificateState(
    nodes,
    answers.map(({ certificate }) => certificate),
  );
}

/** Waits for the master, which replaces the certificate by itself. */
async function settledCertificate(running: readonly NodeId[]): Promise<CertificateState> {
  let state: CertificateState = "pending";
  const isSettled = async () => {
    state = await withBus({}, async (bus, { nodeId }) =>
      queryCertificate(bus, (await queryKeys(bus, nodeId)).config.nodes, running),
    ).catch((error: unknown) => {
      if (error instanceof QuorateError && TRANSIENT_ERRORS.includes(error.code)) return "pending" as const;
      throw error;
    });
    return state !== "pending";
  };
  await poll(isSettled, { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS });
  return state;
}

export async function showKeys(options: KeysOptions, output: Output): Promise<CommandResult> {
  if (options.via !== undefined) return runRemotely(options.via, "quorate keys", options, output);
  const { config, statuses, certificate } = await withBus({}, async (bus, { nodeId }) => {
    const seen = await queryKeys(bus, nodeId);
    return {
      ...seen,
      certificate: await queryCertificate(bus, seen.config.nodes, [...seen.statuses.keys()]),
    };
  });
  const lines = config.nodes.map(({ id, addresses, keys = [COMMON_KEY] }) => {
    const [key = COMMON_KEY, before = null] = keys;
    const host = statuses.get(id);
    const own = host?.own.find(({ name }) => name === key);
    return {
      host: addresses[0] ?? "",
      node: id,
      key,
      before,
      since: own === undefined ? null : new Date(own.sinceMs).toISOString(),
      certificateUntil: key === COMMON_KEY ? null : (host?.until ?? null),
      answers: host !== undefined,
    };
  });
  const hosts = new HostNames(config.nodes);
  const rows = lines.map(({ host, node, key, before, since, certificateUntil, answers }) => [
    host,
    hosts.short(node),
    shortName(key),
    answers ? (since?.slice(0, 10) ?? "") : "no answer",
    certificateUntil?.slice(0, 10) ?? "",
    before === null ? "" : shortName(before),
  ]);
  const isUnderWay = lines.some(({ before }) => before !== null);
  const notes = [
    ...(isUnderWay
      ? [
          "A change of the keys was interrupted; old and new keys are valid. To finish it: quorate keys rotate",
        ]
      : []),
    ...(lines.some(({ key }) => key === COMMON_KEY)
      ? ["All hosts have one common key. To give each its own: quorate keys rotate"]
      : []),
    ...(certificate === "pending"
      ? [
          "Not all hosts have the cluster's new certificate yet. If that lasts, see on the master: quorate log config-distributor",
        ]
      : []),
  ];
  const head = ["host", "node", "key", "since", "certificate until", "also valid"];
  return {
    json: { keys: lines, certificate },
    text: [formatTable([head, ...rows]), ...notes.map((note) => `\n${note}\n`)].join(""),
  };
}

function shortName(key: string): string {
  return key === COMMON_KEY ? key : key.slice(0, 12);
}

/** Gives all hosts new keys while the cluster runs, or finishes an interrupted rotation. */
export async function rotateKeys(options: RotateOptions, output: Output): Promise<CommandResult> {
  const { via, without = [], common = false } = options;
  if (via !== undefined) {
    const more = [...without.flatMap((node) => ["--without", node]), ...(common ? ["--common"] : [])];
    return runRemotely(via, `quorate keys rotate --yes ${more.map(shellWord).join(" ")}`, options, output);
  }
  return withSession(options, output, async ({ print, progress, seconds, confirm }) => {
    const seen = await withBus({}, (bus, { nodeId }) => queryKeys(bus, nodeId));
    const { nodes, clusterName: cluster } = seen.config;
    const left = without.map((wanted) => findNode(seen.config, wanted).id);
    const concerned = nodes.filter(({ id }) => !left.includes(id));
    const isUnderWay = concerned.some(({ id, keys }) => seen.statuses.has(id) && (keys?.length ?? 0) > 1);
    const silent = concerned.filter(({ id }) => !seen.statuses.has(id));
    refuseSilent(silent, nodes, common);
    const asked = concerned.filter(({ id }) => seen.statuses.has(id)).map(({ id }) => id);
    print(
      isUnderWay
        ? "\nAn interrupted change of the keys is finished.\n\n"
        : common
          ? `\nNodes ${asked.join(", ")} go back to the one common key.\n\n`
          : `\nNodes ${asked.join(", ")} get new keys, each its own. The old ones stay valid until all nodes have the new ones.\n\n`,
    );
    const planned = { cluster, nodes: asked, without: [...left, ...silent.map(({ id }) => id)] };
    if (options.dryRun === true) return { json: planned, text: "Nothing was done (--dry-run).\n" };
    await confirm(true);
    // Under the common key, hosts with different certificates could not connect.
    if (common && (await settledCertificate(asked)) === "pending") {
      const message = "Nothing was done. Not all hosts have the cluster's new certificate yet.";
      throw new QuorateError("REQUEST_TIMEOUT", message, "See on the master: quorate log config-distributor");
    }
    const wanted = isUnderWay
      ? new Map<NodeId, string>()
      : common
        ? commonFor(asked)
        : await createNewKeys(asked);
    await completeRotation(wanted, asked, progress);
    const certificate = await settledCertificate(asked);
    const took = seconds();
    // An interrupted change is finished in its own direction.
    const isCommon = isUnderWay
      ? nodes.some(({ keys = [] }) => keys.length > 1 && keys[0] === COMMON_KEY)
      : common;
    const text = isCommon
      ? `All nodes use the common key, after ${took} s. Hosts that were removed may still have it.`
      : rotatedText(seen.config, planned.without, certificate, took);
    return { json: { ...planned, seconds: took, certificate }, text: `\n${text}\n` };
  });
}

function rotatedText(
  { witness }: ClusterConfig,
  away: readonly NodeId[],
  certificate: CertificateState,
  took: number,
): string {
  return [
    `Each host${away.length > 0 ? " that is up" : ""} uses its own new key, after ${took} s.`,
    ...away.map(
      (id) =>
        `Node ${id} keeps its key, so it can come back. Until you then repeat this command, old keys can pose as that node.`,
    ),
    ...(witness === undefined ? [] : ["The witness keeps its key, which no host has."]),
    CERTIFICATE_OUTCOMES[certificate],
    "The secrets of other systems, such as power devices, storage and ssh, stay valid: see keys.md in the manual.",
  ].join("\n");
}

/**
 * Throws QuorateError HOST_UNREACHABLE if a node does not answer during a change from or to the common key. A node that
 * has only the common key must learn the others' keys before they drop the common one.
 */
function refuseSilent(silent: readonly NodeConfig[], nodes: readonly NodeConfig[], common: boolean): void {
  const isFirst = common || nodes.some(({ keys = [COMMON_KEY] }) => keys.includes(COMMON_KEY));
  if (silent.length === 0 || !isFirst) return;
  const ids = silent.map(({ id }) => id);
  const hosts = new HostNames(nodes);
  const who =
    ids.length === 1 ? `Node ${ids[0]} is down, or has` : `Nodes ${ids.join(", ")} are down, or have`;
  throw new QuorateError(
    "HOST_UNREACHABLE",
    `Nothing was done. ${who} a version that knows the common key alone: the others would not be understood there any more.`,
    `Start it and install this version there. If it has this version already and stays down, add: --without ${ids.map((id) => hosts.argument(id)).join(" ")}`,
  );
}

function commonFor(nodes: readonly NodeId[]): Map<NodeId, string> {
  return new Map(nodes.map((id) => [id, COMMON_KEY]));
}

async function createNewKeys(nodes: readonly NodeId[]): Promise<Map<NodeId, string>> {
  return withBus({}, async (bus) => {
    const ask = async (id: NodeId): Promise<[NodeId, string]> => {
      const { key } = await bus.request("membership", "renew-key", id, {}, ASK_LIMIT_MS);
      return [id, key];
    };
    return new Map(await Promise.all(nodes.map(ask)));
  });
}

/**
 * Advances the rotation until the node list has the wanted keys, and all `asked` nodes know that list and answer again.
 */
async function completeRotation(
  wanted: ReadonlyMap<NodeId, string>,
  asked: readonly NodeId[],
  progress: (text: string) => void,
): Promise<void> {
  let last: QuorateError | undefined;
  const advance = async () => {
    try {
      const seen = await withBus({}, (bus, { nodeId }) => queryKeys(bus, nodeId));
      const { nodes } = seen.config;
      const known = seen.statuses.get(seen.self);
      const isKnown = known?.table === keyTableDigest(heartbeatSendersOf(seen.config));
      const agreeing = new Set(isKnown ? [seen.self, ...known.agreeing] : []);
      const next = nextKeys(nodes, { wanted, agreeing, present: asked });
      // The NATS servers lose their connections for a second when the old keys are removed, so all nodes must answer
      // again.
      if (next?.size === 0 && asked.every((id) => seen.statuses.has(id))) return true;
      if (next !== null && next.size > 0) {
        progress(
          [...next.values()].some((keys) => keys.length > 1)
            ? "All nodes have the new keys; the old ones are still valid…"
            : "Removing the old keys…",
        );
        await proposeKeys(next, "The hosts' keys are changed.");
      }
    } catch (error) {
      if (!(error instanceof QuorateError) || !TRANSIENT_ERRORS.includes(error.code)) throw error;
      last = error;
    }
    return false;
  };
  if (await poll(advance, { everyMs: POLL_MS, limitMs: SETTLE_LIMIT_MS })) return;
  throw new QuorateError(
    "REQUEST_TIMEOUT",
    `Not all nodes have the new keys yet, so the old ones stay valid. ${last?.message ?? ""}`,
    "`quorate status` and `quorate keys` say which are missing. Run the command again to continue.",
    { cause: last },
  );
}

async function proposeKeys(
  keys: ReadonlyMap<NodeId, readonly string[]>,
  message: string,
): Promise<CommandResult> {
  const edit = ({ document }: { document: ConfDocument }) =>
    [...keys].reduce(
      (text, [id, names]) => setHostKeys(text, id, names.join() === COMMON_KEY ? null : names),
      document,
    );
  return propose({}, { code: "operator_keys", message }, edit, { changesKeys: true });
}

/** Creates this host's first key unless it has one, and shows the public key. */
export function ownKey({ nodeId, keysDir }: { nodeId: NodeId; keysDir: string }): CommandResult {
  const key = readHostKeys(keysDir, nodeId).at(-1) ?? makeHostKey(keysDir, nodeId);
  return { json: { node: nodeId, key: key.name }, text: `${key.name}\n` };
}

/** Makes `key` the only valid key of a node that has lost its old one. The operator vouches for it. */
export async function acceptKey(paths: NodeDirs, wanted: string, key: string): Promise<CommandResult> {
  if (!isHostKey(key)) {
    const hint = `Run on that host: quorate keys make --node-id ${wanted}. Copy the whole line that it prints.`;
    throw new QuorateError("KEY_INVALID", `${key} is not a host's key.`, hint);
  }
  const message = `The operator knows node ${wanted} by another key.`;
  const edit = ({ document, text }: { document: ConfDocument; text: string }) => {
    const { config } = parseConfiguration(text, "running.conf");
    return setHostKeys(document, findNode(config, wanted).id, [key]);
  };
  return propose(paths, { code: "operator_keys", message }, edit, { changesKeys: true });
}

/** Runs the command over ssh on a host of the cluster. */
async function runRemotely(
  [via = ""]: readonly string[],
  command: string,
  options: KeysOptions,
  output: Output,
): Promise<CommandResult> {
  return withSession(options, output, async ({ connections, confirm }) => {
    const isChange = command.includes("--yes");
    const dry = options.dryRun === true ? " --dry-run" : "";
    if (isChange && dry === "") await confirm(true);
    const [shell] = await connections.connect([via], process.stdin.isTTY);
    if (shell === undefined) throw new Error(`no connection to ${via}`);
    const json = options.json === true;
    const result = await shell.run(`${command}${dry}${json ? " --json" : ""}`);
    if (result.code !== 0) throw scriptError(via, "do that", result);
    return { json: json ? JSON.parse(result.stdout) : null, text: result.stdout };
  });
}
