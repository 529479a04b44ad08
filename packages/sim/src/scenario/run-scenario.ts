import { QuorateError } from "@quorate/contracts";
import type { Violation } from "../options.ts";
import { Simulation } from "../simulation.ts";
import { castOf, doStep } from "./deeds.ts";
import type { Scenario } from "./folder.ts";
import { renderLog } from "./render.ts";
import type { ScriptStep } from "./script.ts";
import { sentenceOf } from "./sentences.ts";
import { seconds, stateOf, Story } from "./story.ts";

/** A script's time starts after this many tokens, when the cluster has booted and settled. */
const RISE_TOKENS = 6;
const SETTLE_TOKENS = 10;
const SETTLE_LEAST_US = 10_000_000;

export type ScenarioResult = {
  /** The log to compare with log.expect. */
  log: string;
  /**
   * Violations of safety and liveness. A known hole that the script declares is not listed if it occurs, and is listed
   * if it does not.
   */
  violations: string[];
  /** The full trace, if it was requested. */
  trace: string[];
};

/**
 * Runs a scenario deterministically. Throws SCENARIO_INVALID, naming the step, if a step could not be applied, because
 * such a scenario does not test what it claims to.
 */
export async function runScenario(
  scenario: Scenario,
  options: { trace?: boolean } = {},
): Promise<ScenarioResult> {
  const { cluster, script } = scenario;
  const tokenUs = cluster.tokenMs * 1000;
  const beginUs = RISE_TOKENS * tokenUs;
  const endUs = beginUs + script.until;
  const waiting = new Set<ScriptStep>();
  const missed: string[] = [];
  // Hosts log their boot while the world is still being constructed, before the recorder exists.
  let listen: (line: string) => void = () => {};
  const simulation = new Simulation({
    cluster,
    schedule: {
      noise: script.noise,
      actions: [],
      machines: script.machines,
      relocateAfterUs: script.relocateAfter,
    },
    noiseSeed: script.seed,
    faultUs: endUs,
    healUs: Math.max(SETTLE_LEAST_US, SETTLE_TOKENS * tokenUs),
    trace: options.trace ?? false,
    listen: (line) => listen(line),
  });
  const { world } = simulation;
  const incident = new Story(world, beginUs, onHeard);
  listen = (line) => {
    if (world.faulty) incident.listen(line);
  };
  incident.watchAddress(endUs);
  begin(0);
  world.at(endUs - 1, () => end());
  await simulation.run();
  if (world.violations.length === 0) missed.push(...[...waiting].map(unheard));
  if (missed.length > 0)
    throw new QuorateError(
      "SCENARIO_INVALID",
      `${scenario.folder}/script.json: ${missed.join("; ")}`,
      "Mend the script; --trace shows what each node said.",
    );
  return {
    log: `${renderLog(incident.entries, script.show).join("\n")}\n`,
    violations: judge(world.violations),
    trace: world.trace,
  };

  function judge(found: readonly Violation[]): string[] {
    const { hole } = script;
    const opened = found.some(({ invariant }) => invariant === hole);
    const broken = found.filter(({ invariant }) => invariant !== hole);
    const violations = broken.map(({ invariant, message }) => `${invariant}: ${message}`);
    if (hole !== undefined && !opened)
      violations.push(`${hole} held; the script says that this hole is open`);
    return violations;
  }

  /**
   * Schedules the steps from `index` on. A step that waits for a reason code holds back all later steps until it has
   * fired.
   */
  function begin(index: number): void {
    const step = script.steps[index];
    if (step === undefined) return;
    if (step.at !== undefined) {
      world.at(beginUs + step.at, () => strike(step));
      begin(index + 1);
      return;
    }
    waiting.add(step);
  }

  function onHeard(code: string, node: number): void {
    const first = script.steps.find((step) => waiting.has(step));
    if (first === undefined || first.after !== code || (first.by !== undefined && first.by !== node)) return;
    waiting.delete(first);
    const next = () => {
      strike(first);
      begin(script.steps.indexOf(first) + 1);
    };
    // Without `later`, the step is applied before the effects of the triggering decision have left the process.
    if (first.later === undefined) next();
    else world.after(first.later, next);
  }

  function strike(step: ScriptStep): void {
    const cast = castOf(world, step);
    const place = `steps[${script.steps.indexOf(step)}] (${step.do})`;
    if (cast === null) {
      missed.push(`${place}: there is no such node at that instant`);
      return;
    }
    incident.add(">>", "", sentenceOf(cast, step));
    const why = doStep(world, cast, step);
    if (why !== null) missed.push(`${place}: ${why}`);
  }

  function unheard(step: ScriptStep): string {
    const by = step.by === undefined ? "nobody" : `node ${step.by} never`;
    return `steps[${script.steps.indexOf(step)}] (${step.do}): ${by} said ${step.after}`;
  }

  function end(): void {
    incident.finish();
    const holders = world.holders.map((host) => host.id);
    const who = holders.length === 0 ? "Nobody answers" : `Node ${holders.join(" ")} answers`;
    incident.add("cluster", "", `${who} at the end. ${stateOf(world)}`);
    const without =
      incident.silentUs === 0
        ? "The address was never without an answer."
        : `The address was without an answer for ${seconds(incident.silentUs)} s, ${seconds(incident.longestSilenceUs)} s at a stretch.`;
    incident.add("cluster", "", without);
  }
}
