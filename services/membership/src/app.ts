import {
  assertNever,
  type ClusterConfig,
  type ConfigRef,
  type PeersMessage,
  QuorateError,
  heartbeatSendersOf,
} from "@quorate/contracts";
import { hostConfig, readHostConfig, refusalError, witnessText } from "@quorate/corosync-conf";
import type { MembershipNotice } from "@quorate/core-membership";
import {
  Bus,
  EventPublisher,
  hostAddresses,
  isPublicDirectory,
  type Lifecycle,
  loadFastify,
  Metrics,
  QUORATE_VERSION,
  readBusCredentials,
  readMembershipKeys,
  readRunningConf,
  type ServiceContext,
  serveRecording,
  StallWatch,
  serveHealth,
  usableHostKeys,
  userDirectory,
} from "@quorate/runtime";
import { MembershipEvents } from "./events.ts";
import { Heartbeats } from "./heartbeats.ts";
import { IncarnationFile } from "./incarnation-file.ts";
import { LinkLoss } from "./link-loss.ts";
import { exportMetrics } from "./metrics.ts";
import { membershipProblems } from "./problems.ts";
import { askRoot, giveUpRoot, isOtherUserExpected, keysWithNewOne } from "./unprivileged.ts";
import { readClusterKey } from "./wire/key-file.ts";
import { KeyTable } from "./wire/key-table.ts";

const HOUSEKEEPING_MS = 1000;

/** Starts the membership service, which connects the heartbeat loop to the bus. Heartbeats never wait for the bus. */
export async function startMembershipService(context: ServiceContext, lifecycle: Lifecycle): Promise<void> {
  const { nodeId, logger, runDir } = context;
  const user = context.users?.membership;
  // The health port's code is loaded later, when this process could no longer read it there.
  if (user !== undefined && !isPublicDirectory(import.meta.dirname)) await loadFastify();
  const firstText = readRunningConf(context);
  const config = hostConfig(firstText, context.runningConfFile);
  if (!config.nodes.some((node) => node.id === nodeId)) {
    throw new QuorateError(
      "NODE_UNKNOWN",
      `Node ${nodeId} is not in the node list of ${context.runningConfFile}.`,
      `The list has ${config.nodes.map((node) => node.id).join(", ")}; start with one of these as --node-id.`,
    );
  }
  const { keysDir } = context;
  const keys = new KeyTable({
    self: nodeId,
    common: readClusterKey(context.authkeyFile),
    own: usableHostKeys(keysDir, nodeId),
    nodes: heartbeatSendersOf(config),
  });
  const metrics = new Metrics("membership", nodeId);
  const bus = new Bus({
    credentials: context.credentials,
    rereadCredentials: user && (() => readBusCredentials(userDirectory(runDir, "membership"))),
    clusterName: config.clusterName,
    nodeId,
    name: "membership",
    logger,
    metrics,
  });
  const events = new MembershipEvents(
    new EventPublisher({
      bus,
      service: "membership",
      runDir,
      logger,
      decisions: context.decisions,
    }),
  );
  const losses = new LinkLoss();
  const stalls = new StallWatch((reason) => context.decisions?.record({ reason }));
  let current = { text: firstText, config };
  let bridges: readonly string[] = [];

  const perform = (effect: MembershipNotice): void => {
    switch (effect.kind) {
      case "publish-heard":
        bus.publishLocal("heard", effect.message);
        break;
      case "publish-heard-short":
        bus.publishLocal("heard-short", effect.message);
        break;
      case "publish-peers":
        bus.publishLocal("peers", withAnnouncedKeys(effect.message, keys));
        for (const reason of losses.update(effect.message, current.config.tokenMs * 1000))
          context.decisions?.record({ reason });
        break;
      case "peer-changed":
        events.peerChanged(effect);
        break;
      case "link-changed":
        events.linkChanged(effect);
        break;
      case "reach-changed":
        events.reachChanged(effect);
        break;
      case "break-route":
        askRoot(bus, { kind: "break-route", node: effect.node });
        break;
      default:
        assertNever(effect);
    }
  };

  const incarnations = new IncarnationFile(context.stateDir, logger);
  const loop = new Heartbeats({
    config,
    self: nodeId,
    bootId: context.bootId,
    newAddress: awaitedAddressOf(context, config),
    keys,
    incarnations,
    logger,
    perform,
    onReason: (reason) => {
      const lateMs = reason.facts?.["lateMs"];
      if (reason.code === "own-loop-late" && typeof lateMs === "number") stalls.stalled(lateMs * 1000);
      context.decisions?.record({ reason });
    },
  });

  if (user !== undefined) giveUpRoot(user, context, incarnations);

  /** Gives the core the excerpt for the witness, which is always made from the last accepted configuration. */
  const note = (ref: ConfigRef): void => {
    const text = witnessText(current.config);
    if (text !== "") loop.input({ kind: "witness-note", note: { ref, text } });
  };

  lifecycle.onStop("bus", () => bus.close());
  lifecycle.onStop("heartbeats", () => loop.leave());

  bus.subscribeLocal("ballot", (message) => loop.input({ kind: "ballot", ...message }));
  bus.subscribeLocal("config", ({ ref, text }) => {
    if (text === current.text) return note(ref);
    const next = acceptConfig(text, current.config, logger);
    // A refused text is remembered too, so that it is logged once although it is announced repeatedly.
    current = { text, config: next ?? current.config };
    if (next === null) return;
    loop.configure(next, bridges);
    note(ref);
  });
  bus.subscribeLocal("bridges", ({ devices }) => {
    if (devices.join() === bridges.join()) return;
    bridges = devices;
    loop.configure(current.config, bridges);
  });
  bus.subscribeLocal("withdraw", () => loop.input({ kind: "withdraw" }));
  bus.serve("membership", "status", () => ({
    version: QUORATE_VERSION,
    peers: loop.peers(),
    counters: loop.counters,
    problems: membershipProblems(loop, keys),
    keys: {
      table: keys.note.table ?? "",
      agreeing: keys.agreeing,
      // The key file is not read, because heartbeats would wait for its disk.
      own: keys.own.map(({ name, sinceMs }) => ({ name, sinceMs })),
      until: readMembershipKeys(runDir)?.until ?? null,
    },
  }));
  bus.serve("membership", "renew-key", async () => {
    const isListed = (name: string) => current.config.nodes.some((node) => node.keys?.includes(name));
    keys.useOwn(await keysWithNewOne(bus, runDir, isListed));
    return { key: keys.own.at(-1)?.name ?? "" };
  });

  serveRecording(bus, "membership", () => [loop.recorder]);
  await loop.start();

  let wasConnected = true;
  const housekeeping = setInterval(() => {
    if (user !== undefined && !bus.connected && !wasConnected && isOtherUserExpected(runDir, user))
      throw new QuorateError(
        "BUS_UNREACHABLE",
        "The supervisor now runs this service as another user, and this process has no login for the bus.",
        "Nothing to do: the process is restarted.",
      );
    wasConnected = bus.connected;
    stalls.refreshBaseline();
    if (keys.isLost) keys.useOwn(readMembershipKeys(runDir)?.own ?? keys.own);
    events.rejected(loop.refused, performance.now());
    events.timeoutMultiplier(loop.state.health.timeoutMultiplier);
  }, HOUSEKEEPING_MS);
  lifecycle.onStop("clock", () => clearInterval(housekeeping));

  exportMetrics(metrics, loop);
  const health = serveHealth(context, {
    metrics,
    readiness: () => readiness(bus, loop, keys),
  });
  lifecycle.onStop("health", () => health.close());
}

/** The supervisor names the address of its own start, but the host may have got another one since. */
function awaitedAddressOf(
  { newAddress, nodeId }: ServiceContext,
  { nodes }: ClusterConfig,
): string | undefined {
  const listed = nodes.find(({ id }) => id === nodeId)?.addresses[0] ?? "";
  return newAddress === undefined || hostAddresses().includes(listed) ? undefined : newAddress;
}

/** Adds the keys that peers have announced themselves, so that the message server admits them. */
function withAnnouncedKeys(message: PeersMessage, keys: KeyTable): PeersMessage {
  const peers = message.peers.map((peer) => {
    const key = keys.announcedBy(peer.node);
    return key === null ? peer : { ...peer, key };
  });
  return { ...message, peers };
}

function readiness(bus: Bus, loop: Heartbeats, keys: KeyTable) {
  const problems = membershipProblems(loop, keys).map(({ code, message }) => `${code}: ${message}`);
  if (!bus.connected) problems.push("BUS_UNREACHABLE: the local NATS server does not answer.");
  const ok = bus.connected && loop.rings.rings.length > 0 && loop.state.identityProblem === null;
  return {
    ok,
    message: problems[0] ?? "heartbeats go out and the bus answers",
    facts: { problems, rings: loop.rings.rings, incarnation: loop.state.incarnation },
  };
}

/** Parses a new configuration. Null when it is invalid or cannot be applied at run time. */
function acceptConfig(
  text: string,
  running: ClusterConfig,
  logger: ServiceContext["logger"],
): ClusterConfig | null {
  const read = readHostConfig(text, "local.config");
  if (!read.ok) {
    const error = refusalError(read);
    logger.error({ code: error.code, hint: error.hint }, error.message);
    return null;
  }
  if (read.config.clusterName !== running.clusterName) {
    logger.error(
      { from: running.clusterName, to: read.config.clusterName },
      "cluster_name cannot be changed while the cluster runs; the old one stays until all nodes are restarted",
    );
    return null;
  }
  return read.config;
}
