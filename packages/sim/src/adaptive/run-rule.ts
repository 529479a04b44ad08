/**
 * Runs the schedule of one adaptive rule, with or without the rule, and prints the tally as one line of JSON. It needs
 * its own process because disabling a rule changes the loaded source.
 * node run-rule.ts '{"name": NAME, "withRule": false, "seeds": 5}'
 */
import { loadMutated } from "../mutations/load-mutated.ts";
import { ADAPTIVE_RULES, FALSE_ALARMS } from "./rules.ts";

export type Order = { name: string; withRule: boolean; seeds: number };

export type Tally = {
  hours: number;
  /** Removals and lost masterships. */
  falseAlarms: number;
  /** The number of removals and readmissions after start-up. */
  viewChanges: number;
  /** The number of safety violations. */
  violations: number;
  filesLoaded: number;
};

const TOKEN_MS = 1000;
const FAULT_US = 60_000_000;
/** All nodes have joined after this many seconds. Earlier events are not counted. */
const STARTUP_S = 5;

async function runRule({ name, withRule, seeds }: Order): Promise<Tally> {
  const rule = ADAPTIVE_RULES.find((each) => each.name === name);
  if (rule === undefined) throw new Error(`no adaptive rule ${name}`);
  const loaded = withRule ? new Set<string>() : loadMutated({ edits: rule.off });
  const { runSeed } = await import("../run.ts");
  const tally: Tally = { hours: 0, falseAlarms: 0, viewChanges: 0, violations: 0, filesLoaded: 0 };
  for (let seed = 1; seed <= seeds; seed += 1) {
    const schedule = rule.schedule(seed, TOKEN_MS * 1000, FAULT_US);
    const result = await runSeed({
      seed,
      schedule,
      tokenMs: TOKEN_MS,
      faultUs: FAULT_US,
      healUs: 0,
      trace: true,
    });
    tally.hours += result.simulatedUs / 3_600_000_000;
    // Liveness is ignored, because the quarantine rule intends that a node may still be out at the end.
    tally.violations += result.violations.filter(({ invariant }) => invariant !== "LIVENESS").length;
    for (const line of result.trace) {
      if (Number.parseFloat(line) < STARTUP_S) continue;
      if (FALSE_ALARMS.some((code) => line.includes(` ${code}: `))) tally.falseAlarms += 1;
      // Every node logs that it adopted a view, so only the master's reasons are counted.
      if (line.includes(" NODE_READMITTED: ") || line.includes(" NODE_SILENT: ")) tally.viewChanges += 1;
    }
  }
  tally.filesLoaded = loaded.size;
  return tally;
}

const order = JSON.parse(process.argv[2] ?? "") as Order;
process.stdout.write(`${JSON.stringify(await runRule(order))}\n`);
