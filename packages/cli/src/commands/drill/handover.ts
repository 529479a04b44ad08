import { type Drill, type HandOver, retryTransient, storedDrills, storeDrill } from "@quorate/runtime";
import { findNode, locateNode, type NodeDirs, statusOf, takeSnapshot } from "@quorate/queries";
import {
  type ClusterConfig,
  EXIT_CODES,
  type NodeId,
  QuorateError,
  type ReceivedReason,
} from "@quorate/contracts";
import { drillLines, handOverLine } from "./drill-text.ts";
import { DrillMonitor } from "./monitor.ts";
import type { CommandResult } from "../../output.ts";
import { moveMaster } from "../config/change.ts";
import type { Prompt } from "../../prompt.ts";
import { nextMasterAfter } from "../node/drain.ts";

export interface DrillOptions {
  /** The nodes to hand over to. If empty, the node that would become master next. */
  readonly wanted: readonly string[];
  readonly all: boolean;
  /** Prompts for confirmation. Null with `--yes`. */
  readonly ask: Prompt | null;
  readonly progress: (text: string) => void;
}

/** Hands the master role to each chosen node and then back, and measures each interruption as a client sees it. */
export async function drill(paths: NodeDirs, options: DrillOptions): Promise<CommandResult> {
  const snapshot = await takeSnapshot(paths);
  const { config, stateDir, nodeId } = snapshot;
  const { leader: originalMaster, degraded } = statusOf(snapshot);
  if (config === null || originalMaster === null)
    throw new QuorateError(
      "NOT_MASTER",
      "There is no master at present, so the role cannot be moved.",
      "See: quorate status",
    );
  const route = [...(await handoverTargets(paths, config, originalMaster, options)), originalMaster];
  if (options.ask !== null) await confirm(options.ask, { config, originalMaster, route, degraded });

  const [previous = null] = storedDrills(stateDir).slice(-1);
  const monitor = new DrillMonitor(config);
  const handOvers: HandOver[] = [];
  const record: Drill = { at: new Date().toISOString(), seenFrom: nodeId, handOvers };
  try {
    await monitor.begin();
    let from = originalMaster;
    for (const to of route) {
      // The request is retried, because a new master accepts none until it has committed the configuration.
      const seen = await monitor.measure(() => retryTransient(() => moveMaster(paths, String(to))));
      const handOver = { from, to, ...seen };
      handOvers.push(handOver);
      options.progress(`${handOverLine(handOver)}\n`);
      from = to;
    }
  } catch (error) {
    if (handOvers.length > 0)
      options.progress(`Interrupted. To move the master role back: quorate master move ${originalMaster}\n`);
    throw error;
  } finally {
    monitor.stop();
    const problem = handOvers.length === 0 ? null : storeDrill(stateDir, record);
    if (problem !== null) options.progress(`These measurements could not be saved: ${problem}\n`);
  }
  return drillResult(record, previous, monitor.finestMs);
}

/** Builds the summary that follows the progress lines of a drill. */
export function drillResult(record: Drill, previous: Drill | null, finestMs: number): CommandResult {
  const failed = record.handOvers.filter(({ isBack }) => !isBack).map(({ to }) => to);
  const lines = [`Measured from node ${record.seenFrom}, with an accuracy of about ${finestMs} ms.`];
  if (failed.length > 0)
    lines.push(
      `Node ${failed.join(", node ")} did not take over in time. Run there: quorate why; quorate status`,
    );
  if (previous !== null) lines.push("The previous test:", ...drillLines(previous));
  return {
    json: { ...record, finestMs, previous },
    text: `${lines.join("\n")}\n`,
    exit: failed.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
  };
}

/** Lists the results of earlier drills on this node. */
export function listDrills(paths: NodeDirs): CommandResult {
  const drills = storedDrills(locateNode(paths).stateDir);
  const lines = drills.flatMap(drillLines);
  return {
    json: drills,
    text: lines.length === 0 ? "No measurements yet. To make one: quorate drill\n" : `${lines.join("\n")}\n`,
  };
}

/** Returns the nodes to hand over to. Throws QuorateError if none was named and no other node can become master. */
async function handoverTargets(
  paths: NodeDirs,
  config: ClusterConfig,
  originalMaster: NodeId,
  { wanted, all }: DrillOptions,
): Promise<NodeId[]> {
  if (all)
    return config.nodes.filter(({ id, prio }) => id !== originalMaster && prio > 0).map(({ id }) => id);
  if (wanted.length > 0)
    return wanted.map((name) => findNode(config, name).id).filter((id) => id !== originalMaster);
  const nextMaster = await nextMasterAfter(paths, String(originalMaster));
  return nextMaster === null ? [] : [nextMaster];
}

interface DrillPlan {
  readonly config: ClusterConfig;
  readonly originalMaster: NodeId;
  readonly route: readonly NodeId[];
  readonly degraded: readonly ReceivedReason[];
}

/** Describes the drill and asks for confirmation. Throws QuorateError USAGE unless the answer is yes. */
async function confirm(ask: Prompt, { config, originalMaster, route, degraded }: DrillPlan): Promise<void> {
  const addresses = config.clusterIps.map(({ address }) => address).join(" and ");
  const isServed = config.managedService.kind !== "none";
  const lines = [
    `The master role moves from node ${originalMaster} to node ${route.join(", then node ")}.`,
    ...(addresses === ""
      ? []
      : [
          `Each time ${addresses} does not answer for a moment${isServed ? ", and the service is restarted" : ""}.`,
        ]),
    ...(degraded.length === 0
      ? []
      : ["The cluster has problems already:", ...degraded.map(({ message }) => `  ${message}`)]),
    "Continue? (yes/no) ",
  ];
  if (!/^y(es)?$/i.test((await ask(lines.join("\n"))).trim()))
    throw new QuorateError("USAGE", "Not confirmed: nothing was done.", "Type yes, or add --yes.");
}
