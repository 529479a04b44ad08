import type { Generator } from "./generators/generator.ts";
import { drawGenerator, GENERATORS, generatorNamed } from "./generators/index.ts";
import { withWorkload } from "./generators/workload.ts";
import type { ClusterSetup, RunOptions, RunResult } from "./options.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";

export const DEFAULT_TOKEN_MS = 1000;
/** By default a run lasts one simulated minute, with faults during the first three quarters. */
export const DEFAULT_FAULT_US = 45_000_000;
export const DEFAULT_HEAL_US = 15_000_000;
/** Simulated power devices switch a host off within this many tokens, unless a fault delays them. */
const HEAD_START_TOKENS = 3;

/**
 * Builds the cluster for a seed. Size and token are as given; rings, transport and priorities are drawn from the seed.
 */
export function clusterOf(
  seed: number,
  nodes: number,
  tokenMs: number,
  { hasWitness, hasDevices, hasTwoRings }: Pick<Generator, "hasWitness" | "hasDevices" | "hasTwoRings"> = {},
): ClusterSetup {
  const random = Random.forked(seed, "cluster");
  return {
    tokenMs,
    nodes: Array.from({ length: nodes }, (_, index) => ({
      id: index + 1,
      prio: random.chance(0.1) && index > 2 ? 0 : 100 - index,
      votes: 1,
    })),
    rings: random.chance(0.3) || hasTwoRings === true ? 2 : 1,
    transport: random.chance(0.3) ? "udp" : "udpu",
    ...(hasWitness === true ? { witness: nodes + 1 } : {}),
    ...(hasDevices === true ? { headStartMs: HEAD_START_TOKENS * tokenMs } : {}),
  };
}

/**
 * Runs one seed with a generated or given schedule, until the end or the first violation. Equal options give equal
 * results. It throws only for an unknown generator.
 */
export async function runSeed(options: RunOptions): Promise<RunResult> {
  const { seed } = options;
  const faultUs = options.faultUs ?? DEFAULT_FAULT_US;
  const healUs = options.healUs ?? DEFAULT_HEAL_US;
  const generator =
    options.generator === undefined
      ? withWorkload(drawGenerator(Random.forked(seed, "generator")))
      : generatorNamed(options.generator);
  if (generator === undefined) {
    const known = GENERATORS.map((each) => each.name).join(", ");
    throw new Error(`no generator ${options.generator}; there are ${known}`);
  }
  const areTwo = generator.hasWitness === true || generator.hasDevices === true;
  const cluster =
    options.cluster ??
    clusterOf(seed, areTwo ? 2 : (options.nodes ?? 3), options.tokenMs ?? DEFAULT_TOKEN_MS, generator);
  const tokenUs = cluster.tokenMs * 1000;
  const random = Random.forked(seed, `schedule ${generator.name}`);
  const schedule = options.schedule ?? generator.generate({ cluster, tokenUs, faultUs, random });
  const simulation = new Simulation({
    cluster,
    schedule,
    noiseSeed: seed,
    faultUs,
    healUs,
    trace: options.trace ?? false,
    freeze: options.freeze ?? false,
    ...(options.recorderOf === undefined ? {} : { recorderOf: options.recorderOf }),
  });
  await simulation.run();
  const { world, liveness, skipped } = simulation;
  return {
    seed,
    generator: options.schedule === undefined ? generator.name : "given",
    cluster,
    schedule,
    violations: world.violations,
    holes: Object.fromEntries(world.checker.holes),
    faults: Object.fromEntries([...world.faults].toSorted(([left], [right]) => (left < right ? -1 : 1))),
    skipped,
    simulatedUs: world.nowUs,
    events: world.events,
    elections: world.checker.elections,
    holderAfterUs: liveness.holderAfterUs,
    settledAfterUs: liveness.settledAfterUs,
    digest: world.digest,
    trace: world.trace,
  };
}
