import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import {
  findNode,
  loadConfiguration,
  locateNode,
  openBus,
  parseConfiguration,
  type Places,
  refuseDangerous,
} from "@quorate/answers";
import {
  type ClusterConfig,
  type ConfigRef,
  issuedBy,
  type NodeId,
  QuorateError,
  type QuorumMessage,
  type Reason,
} from "@quorate/contracts";
import {
  type ConfDocument,
  printDocument,
  setConfigVersion,
  setDisarmedUntil,
  setNodePrio,
  withHostKeysOf,
} from "@quorate/corosync-conf";
import type { Bus } from "@quorate/runtime";
import { issuer } from "../issuer.ts";
import type { Shown } from "../output.ts";
import { insist } from "./insist.ts";

const STATUS_LIMIT_MS = 1000;
/** A commit is a few round trips; it waits longer only while there is an election. */
const PROPOSE_LIMIT_MS = 10_000;

/** Connects to the node's bus for as long as `act` takes. */
export async function withBus<Result>(
  places: Places,
  act: (bus: Bus, where: ReturnType<typeof locateNode>) => Promise<Result>,
): Promise<Result> {
  const where = locateNode(places);
  const bus = await openBus(where);
  try {
    return await act(bus, where);
  } finally {
    await bus.close();
  }
}

type Edit = (current: { document: ConfDocument; text: string }) => ConfDocument;

/**
 * The running document, changed. By which keys the nodes are known stays, unless that is what is changed: by those of an
 * older document, or of none, hosts would not understand each other. Throws QuorateError CONFIG_INVALID.
 */
export function nextText(running: string, version: number, edit: Edit, changesKeys: boolean): string {
  const { document, config } = parseConfiguration(running, "running.conf");
  const changed = edit({ document, text: running });
  const kept = changesKeys ? changed : withHostKeysOf(changed, config.nodes);
  const text = printDocument(setConfigVersion(kept, version));
  parseConfiguration(text, "the changed configuration");
  return text;
}

/** What is committed, once a master has said so and it has come here. Throws QuorateError. */
async function settled(bus: Bus, nodeId: NodeId): Promise<{ base: ConfigRef; running: string }> {
  const {
    committed: base,
    stored,
    text,
  } = await bus.request("config-distributor", "status", nodeId, {}, STATUS_LIMIT_MS);
  if (base === null) {
    const answer = await bus
      .request("quorum-evaluator", "status", nodeId, {}, STATUS_LIMIT_MS)
      .catch(() => null);
    if (answer !== null) refuseWithoutQuorum(answer.quorum);
    throw new QuorateError(
      "NOT_MASTER",
      "The configuration cannot be changed now: there is no master, or it has just been elected.",
      "Try again in a few seconds. `quorate status` shows whether there is a master.",
    );
  }
  if (base.digest !== stored.digest) {
    throw new QuorateError(
      "CONFIG_STALE",
      `This node still has version ${stored.version} of the configuration; version ${base.version} is in force.`,
      "It is being fetched. Try again in a few seconds, or on the master.",
    );
  }
  return { base, running: text };
}

interface ChangeOptions {
  readonly changesKeys?: boolean;
  /** A whole document takes back what somebody else changed meanwhile: it is refused then, and an edit is made again. */
  readonly isWhole?: boolean;
}

/** Changes the committed document and waits until the change is committed. */
export async function propose(
  places: Places,
  reason: Reason,
  edit: Edit,
  { changesKeys = false, isWhole = false }: ChangeOptions = {},
): Promise<Shown> {
  return withBus(places, async (bus, { nodeId }) => {
    const change = async () => {
      const { base, running } = await insist(() => settled(bus, nodeId));
      const text = nextText(running, base.version + 1, edit, changesKeys);
      const proposal = { base, text, reason: issuedBy(reason, issuer()) };
      const answer = await bus.request("config-distributor", "propose", nodeId, proposal, PROPOSE_LIMIT_MS);
      return committedShown(base, answer.ref, reason);
    };
    return isWhole ? insist(change, ["NOT_MASTER"]) : insist(change);
  });
}

/** An election would pass by itself; this does not. Throws QuorateError NOT_QUORATE. */
function refuseWithoutQuorum({ quorate, votes }: Pick<QuorumMessage, "quorate" | "votes">): void {
  if (quorate !== "no") return;
  throw new QuorateError(
    "NOT_QUORATE",
    `This node has no quorum (${votes.present} of ${votes.total} votes, ${votes.quorum} needed), so nothing can be changed from here.`,
    "Run this command on a node that has one. If none has, bring nodes or their network back: `quorate status` lists those that are missing.",
  );
}

function committedShown(base: ConfigRef, ref: ConfigRef, reason: Reason): Shown {
  if (ref.digest === base.digest) {
    return {
      json: { ref, changed: false },
      text: `Nothing to change: version ${ref.version} is the same.\n`,
    };
  }
  return {
    json: { ref, changed: true, reason },
    text: `${reason.message} Committed as version ${ref.version} (term ${ref.term}).\n`,
  };
}

export async function applyFile(places: Places, file: string): Promise<Shown> {
  const { config, document, warnings } = loadConfiguration(file);
  refuseDangerous(config, file);
  const reason = { code: "operator_apply", message: `The operator applied ${file}.` };
  const replaced: Edit = (current) => {
    const running = parseConfiguration(current.text, "running.conf").config;
    refuseDeadInterface(running, config);
    return document;
  };
  const { json, text } = await propose(places, reason, replaced, { isWhole: true });
  return {
    json: { ...(json as object), warnings },
    text: `${warnings.map((line) => `${line}\n`).join("")}${text}`,
  };
}

/**
 * Where no host has the interface of the cluster address nobody answers for it until the file is corrected. The other
 * hosts are not asked: a name that is mistyped is wrong here too. Throws QuorateError UNSAFE.
 */
function refuseDeadInterface(before: ClusterConfig, after: ClusterConfig): void {
  for (const { device } of after.clusterIps) {
    if (before.clusterIps.some((known) => known.device === device)) continue;
    const lack = interfaceLack(device);
    if (lack === null) continue;
    throw new QuorateError(
      "UNSAFE",
      `The cluster address would be on ${device}, which ${lack} on this host, so nobody could reach it.`,
      `Correct CloudIpDev, or set ${device} up on every host first. If only this host lacks it, apply the file on another.`,
    );
  }
}

function interfaceLack(device: string): string | null {
  const directory = join("/sys/class/net", device);
  if (!existsSync(directory)) return "does not exist";
  try {
    return readFileSync(join(directory, "carrier"), "utf8").trim() === "1" ? null : "has no link";
  } catch {
    // The kernel answers for interfaces that are up alone.
    return "is down";
  }
}

export async function changePrio(places: Places, wanted: string, prio: number): Promise<Shown> {
  const message = `The operator gave node ${wanted} the priority ${prio}.`;
  return propose(places, { code: "operator_prio", message }, ({ document, text }) => {
    const { config } = parseConfiguration(text, "running.conf");
    return setNodePrio(document, findNode(config, wanted).id, prio);
  });
}

export async function disarm(places: Places, forMs: number): Promise<Shown> {
  const until = new Date(Date.now() + forMs).toISOString().replace(/\.\d+Z$/, "Z");
  const message = `Automatic failover is off on all nodes until ${until}.`;
  return propose(places, { code: "operator_disarm", message }, ({ document }) =>
    setDisarmedUntil(document, until),
  );
}

export async function arm(places: Places): Promise<Shown> {
  const message = "Automatic failover is on again on all nodes.";
  return propose(places, { code: "operator_arm", message }, ({ document }) =>
    setDisarmedUntil(document, null),
  );
}

/** Null when no answer came in time; throws every other failure. */
async function unlessLate<Answer>(request: Promise<Answer>): Promise<Answer | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof QuorateError && error.code === "REQUEST_TIMEOUT") return null;
    throw error;
  }
}

/** A hand-over takes a tenth of this, also where the lease has to be waited out; it is asked for once. */
const MOVE_LIMIT_MS = 5000;

/** Waits until the wanted node leads, so that a script may go on. */
export async function moveMaster(places: Places, wanted: string): Promise<Shown> {
  return withBus(places, async (bus, { nodeId }) => {
    const ask = async () =>
      (await bus.request("quorum-evaluator", "status", nodeId, {}, STATUS_LIMIT_MS)).quorum;
    const status = await bus.request("config-distributor", "status", nodeId, {}, STATUS_LIMIT_MS);
    const { config } = parseConfiguration(status.text, "running.conf");
    const target = findNode(config, wanted);
    const before = await ask();
    if (before.leader === null) {
      refuseWithoutQuorum(before);
      throw new QuorateError(
        "NOT_MASTER",
        "There is no master at present, so the role cannot be moved.",
        "An election takes two tokens at most (2 s by default). If there is no master after that, `quorate status` says why.",
      );
    }
    if (before.leader === target.id) {
      return {
        json: { master: target.id, term: before.term, tookMs: 0 },
        text: `Node ${target.id} is master already.\n`,
      };
    }
    if (target.prio === 0) {
      throw new QuorateError(
        "UNSAFE",
        `Node ${target.id} has priority 0: it votes but never becomes master.`,
        `Give it a priority first: quorate node prio ${target.id} N`,
      );
    }
    const limitMs = Math.max(6 * config.tokenMs, MOVE_LIMIT_MS);
    // Told, not asked for again and again: that would take time from the evaluator that hands over.
    const leading = new Promise<QuorumMessage>((resolve) => {
      bus.subscribeLocal("quorum", (message) => {
        if (message.leader === target.id) resolve(message);
      });
    });
    const began = performance.now();
    // Taken or refused at once; where the answer is late, whether it was taken shows in who leads.
    const order = bus.request(
      "quorum-evaluator",
      "move",
      before.leader,
      { target: target.id, by: issuer() },
      limitMs,
    );
    await unlessLate(order);
    const leftMs = limitMs - (performance.now() - began);
    const led = await Promise.race([leading, setTimeout(leftMs, null, { ref: false })]);
    if (led !== null) {
      const tookMs = Math.round(performance.now() - began);
      return {
        json: { master: target.id, term: led.term, tookMs },
        text: `Node ${target.id} is master of term ${led.term}; it took ${tookMs} ms.\n`,
      };
    }
    throw new QuorateError(
      "REQUEST_TIMEOUT",
      `Node ${target.id} did not become master within ${limitMs} ms.`,
      "`quorate status` on that node says why. It also shows which node is master.",
    );
  });
}
