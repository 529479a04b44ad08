import { setTimeout } from "node:timers/promises";
import {
  ASK_LIMIT_MS,
  findNode,
  localTime,
  locateNode,
  openBus,
  parseConfiguration,
  type NodeDirs,
  wasKeyListed,
  requireVmRules,
  committedRevision,
  refuseWithoutQuorum,
} from "@quorate/queries";
import {
  type ConfigRef,
  issuedBy,
  QuorateError,
  type QuorumMessage,
  type Reason,
  type NodeId,
} from "@quorate/contracts";
import {
  type ConfDocument,
  printDocument,
  setConfigVersion,
  setDisarmedUntil,
  setNodePrio,
  withHostKeysOf,
} from "@quorate/corosync-conf";
import { type Bus, issuer, retryTransient } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { refuseRevokedKeys } from "./revocations.ts";

const STATUS_LIMIT_MS = 1000;
/** A commit takes a few round trips. It takes longer only during an election. */
const PROPOSE_LIMIT_MS = 10_000;

/** Connects to the node's bus, runs `act`, and closes the connection. */
export async function withBus<Result>(
  paths: NodeDirs,
  act: (bus: Bus, where: ReturnType<typeof locateNode>) => Promise<Result>,
): Promise<Result> {
  const where = locateNode(paths);
  const bus = await openBus(where);
  try {
    return await act(bus, where);
  } finally {
    await bus.close();
  }
}

/** The configuration that is in force on this node. */
export async function configurationInForce(bus: Bus, nodeId: NodeId) {
  const { text } = await bus.request("config-distributor", "status", nodeId, {}, ASK_LIMIT_MS);
  return parseConfiguration(text, "running.conf");
}

type Edit = (current: { document: ConfDocument; text: string }) => ConfDocument;

/**
 * Applies `edit` to the running configuration. The nodes' public keys are preserved unless `changesKeys` is set: with
 * the keys of an older revision, or with none, the hosts could no longer talk to each other. Throws QuorateError
 * CONFIG_INVALID.
 */
export function nextText(running: string, version: number, edit: Edit, changesKeys: boolean): string {
  const { document, config } = parseConfiguration(running, "running.conf");
  const changed = edit({ document, text: running });
  const withKeys = changesKeys ? changed : withHostKeysOf(changed, config.nodes);
  const text = printDocument(setConfigVersion(withKeys, version));
  parseConfiguration(text, "the changed configuration");
  return text;
}

export interface Committed extends CommandResult {
  readonly json: { ref: ConfigRef; changed: boolean; reason?: Reason };
}

export interface ChangeOptions {
  readonly changesKeys?: boolean;
  /**
   * The edit replaces the whole file. It is not retried after a concurrent change, which it would undo; other edits
   * are.
   */
  readonly replacesFile?: boolean;
  /** Makes this node's checks, and proposes nothing. */
  readonly dryRun?: boolean;
}

/** Proposes a change to the committed configuration and waits until it is committed. */
export async function propose(
  paths: NodeDirs,
  reason: Reason,
  edit: Edit,
  { changesKeys = false, replacesFile = false, dryRun = false }: ChangeOptions = {},
): Promise<Committed> {
  return withBus(paths, async (bus, { nodeId }) => {
    const change = async () => {
      const { base, running } = await retryTransient(() => committedRevision(bus, nodeId));
      const text = nextText(running, base.version + 1, edit, changesKeys);
      const configOf = (each: string) => parseConfiguration(each, "running.conf").config;
      const [before, after] = [configOf(running), configOf(text)];
      await requireVmRules(bus, nodeId, { before, after });
      if (replacesFile)
        await refuseRevokedKeys(after, before, (key) => wasKeyListed(bus, nodeId, before, key));
      if (dryRun) {
        const changed = text !== nextText(running, base.version + 1, ({ document }) => document, true);
        return { json: { ref: base, changed }, text: "Nothing was done (--dry-run).\n" };
      }
      const proposal = { base, text, reason: issuedBy(reason, issuer()) };
      const answer = await bus.request("config-distributor", "propose", nodeId, proposal, PROPOSE_LIMIT_MS);
      return committedResult(base, answer.ref, reason);
    };
    return replacesFile ? retryTransient(change, ["NOT_MASTER"]) : retryTransient(change);
  });
}

function committedResult(base: ConfigRef, ref: ConfigRef, reason: Reason): Committed {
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

export async function changePrio(paths: NodeDirs, wanted: string, prio: number): Promise<CommandResult> {
  const message = `The operator gave node ${wanted} the priority ${prio}.`;
  return propose(paths, { code: "operator_prio", message }, ({ document, text }) => {
    const { config } = parseConfiguration(text, "running.conf");
    return setNodePrio(document, findNode(config, wanted).id, prio);
  });
}

export async function disarm(paths: NodeDirs, forMs: number): Promise<CommandResult> {
  const until = new Date(Date.now() + forMs).toISOString().replace(/\.\d+Z$/, "Z");
  const message = `Automatic failover is off on all nodes until ${until}.`;
  const committed = await propose(paths, { code: "operator_disarm", message }, ({ document }) =>
    setDisarmedUntil(document, until),
  );
  return withLocalTime(committed, until);
}

/** A stored reason gives its time in UTC, because hosts may be in different zones. The user reads local time. */
export function withLocalTime(result: CommandResult, utc: string): CommandResult {
  return { ...result, text: result.text.replace(utc, localTime(utc)) };
}

export async function arm(paths: NodeDirs): Promise<CommandResult> {
  const message = "Automatic failover is on again on all nodes.";
  return propose(paths, { code: "operator_arm", message }, ({ document }) =>
    setDisarmedUntil(document, null),
  );
}

/** Returns null if the request times out. Any other failure is thrown. */
async function nullOnTimeout<Answer>(request: Promise<Answer>): Promise<Answer | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof QuorateError && error.code === "REQUEST_TIMEOUT") return null;
    throw error;
  }
}

/** A handover takes a tenth of this, even if the lease has to expire first. It is requested only once. */
const MOVE_LIMIT_MS = 5000;

/** Hands over the master role and waits until the target is master, so that a script can rely on it. */
export async function moveMaster(paths: NodeDirs, wanted: string): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId }) => {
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
    // The command subscribes instead of polling, which would slow down the evaluator during the handover.
    const leading = new Promise<QuorumMessage>((resolve) => {
      bus.subscribeLocal("quorum", (message) => {
        if (message.leader === target.id) resolve(message);
      });
    });
    const began = performance.now();
    // The master accepts or refuses at once. If its answer is late, the quorum messages still show whether the target
    // took over.
    const order = bus.request(
      "quorum-evaluator",
      "move",
      before.leader,
      { target: target.id, by: issuer() },
      limitMs,
    );
    await nullOnTimeout(order);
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
