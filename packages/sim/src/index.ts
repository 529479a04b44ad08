export { serveSeeds, type Campaign, type CampaignOptions, runCampaign } from "./campaign.ts";
export { GENERATORS, generatorNamed } from "./generators/index.ts";
export type { Generator, GeneratorInput } from "./generators/generator.ts";
export {
  type ClusterSetup,
  type Invariant,
  MAX_NODES,
  type RunOptions,
  type RunResult,
  type Violation,
} from "./options.ts";
export { clusterOf, runSeed } from "./run.ts";
export type { FaultAction, NodeRef, Noise, ProcessName, Schedule, TrapPoint } from "./schedule.ts";
export { firstDifference } from "./scenario/difference.ts";
export { expectedLog, readScenario, type Scenario, scenarioNames } from "./scenario/directory.ts";
export { runScenario, type ScenarioResult } from "./scenario/run-scenario.ts";
export { shrink, type ShrinkOptions } from "./shrink.ts";
export { campaignJson, campaignText, runText } from "./format.ts";
