import {
  type Drill,
  findNode,
  type HandOver,
  keepDrill,
  keptDrills,
  locateNode,
  type Places,
  statusOf,
  takeSnapshot,
} from "@quorate/answers";
import { type ClusterConfig, EXIT_CODES, type NodeId, QuorateError, type Reason } from "@quorate/contracts";
import { drillLines, handOverLine } from "../drill/drill-text.ts";
import { Exercise } from "../drill/exercise.ts";
import type { Shown } from "../output.ts";
import { moveMaster } from "./change.ts";
import type { Question } from "./confirm-off.ts";
import { heirAt } from "./drain.ts";
import { insist } from "./insist.ts";

export interface DrillOptions {
  /** The nodes to hand over to. If empty, the node that would become master next. */
  readonly wanted: readonly string[];
  readonly all: boolean;
  /** Prompts for confirmation. Null with `--yes`. */
  readonly ask: Question | null;
  readonly progress: (text: string) => void;
}

/** Hands the master role to each chosen node and then back, and measures each interruption as a client sees it. */
export async function drill(places: Places, options: DrillOptions): Promise<Shown> {
  const snapshot = await takeSnapshot(places);
  const { config, stateDir, nodeId } = snapshot;
  const { leader: home, degraded } = statusOf(snapshot);
  if (config === null || home === null)
    throw new QuorateError(
      "NOT_MASTER",
      "There is no master at present, so the role cannot be moved.",
      "See: quorate status",
    );
  const route = [...(await stops(places, config, home, options)), home];
  if (options.ask !== null) await consent(options.ask, { config, home, route, degraded });

  const [previous = null] = keptDrills(stateDir).slice(-1);
  const exercise = new Exercise(config);
  const handOvers: HandOver[] = [];
  const kept: Drill = { at: new Date().toISOString(), seenFrom: nodeId, handOvers };
  try {
    await exercise.begin();
    let from = home;
    for (const to of route) {
      // The request is retried, because a new master accepts none until it has committed the configuration.
      const seen = await exercise.measure(() => insist(() => moveMaster(places, String(to))));
      const handOver = { from, to, ...seen };
      handOvers.push(handOver);
      options.progress(`${handOverLine(handOver)}\n`);
      from = to;
    }
  } catch (error) {
    if (handOvers.length > 0)
      options.progress(`Interrupted. To move the master role back: quorate master move ${home}\n`);
    throw error;
  } finally {
    exercise.stop();
    const problem = handOvers.length === 0 ? null : keepDrill(stateDir, kept);
    if (problem !== null) options.progress(`These measurements could not be saved: ${problem}\n`);
  }
  return drillShown(kept, previous, exercise.finestMs);
}

/** Builds the summary that follows the progress lines of a drill. */
export function drillShown(kept: Drill, previous: Drill | null, finestMs: number): Shown {
  const failed = kept.handOvers.filter(({ isBack }) => !isBack).map(({ to }) => to);
  const lines = [`Measured from node ${kept.seenFrom}, with an accuracy of about ${finestMs} ms.`];
  if (failed.length > 0)
    lines.push(
      `Node ${failed.join(", node ")} did not take over in time. Run there: quorate why; quorate status`,
    );
  if (previous !== null) lines.push("The previous test:", ...drillLines(previous));
  return {
    json: { ...kept, finestMs, previous },
    text: `${lines.join("\n")}\n`,
    exit: failed.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
  };
}

/** Lists the results of earlier drills on this node. */
export function listDrills(places: Places): Shown {
  const drills = keptDrills(locateNode(places).stateDir);
  const lines = drills.flatMap(drillLines);
  return {
    json: drills,
    text: lines.length === 0 ? "No measurements yet. To make one: quorate drill\n" : `${lines.join("\n")}\n`,
  };
}

/** Returns the nodes to hand over to. Throws QuorateError if none was named and no other node can become master. */
async function stops(
  places: Places,
  config: ClusterConfig,
  home: NodeId,
  { wanted, all }: DrillOptions,
): Promise<NodeId[]> {
  if (all) return config.nodes.filter(({ id, prio }) => id !== home && prio > 0).map(({ id }) => id);
  if (wanted.length > 0) return wanted.map((name) => findNode(config, name).id).filter((id) => id !== home);
  const heir = await heirAt(places, String(home));
  return heir === null ? [] : [heir];
}

interface Intention {
  readonly config: ClusterConfig;
  readonly home: NodeId;
  readonly route: readonly NodeId[];
  readonly degraded: readonly Reason[];
}

/** Describes the drill and asks for confirmation. Throws QuorateError USAGE unless the answer is yes. */
async function consent(ask: Question, { config, home, route, degraded }: Intention): Promise<void> {
  const addresses = config.clusterIps.map(({ address }) => address).join(" and ");
  const isServed = config.managedService.kind !== "none";
  const words = [
    `The master role moves from node ${home} to node ${route.join(", then node ")}.`,
    `Each time ${addresses} does not answer for a moment${isServed ? ", and the service is restarted" : ""}.`,
    ...(degraded.length === 0
      ? []
      : ["The cluster has problems already:", ...degraded.map(({ message }) => `  ${message}`)]),
    "Continue? (yes/no) ",
  ];
  if (!/^y(es)?$/i.test((await ask(words.join("\n"))).trim()))
    throw new QuorateError("USAGE", "Not confirmed: nothing was done.", "Type yes, or add --yes.");
}
