import type { NodeId } from "@quorate/contracts";
import type { FaultAction, FaultKind, NodeRef } from "../schedule.ts";
import { drawLengthUs, drawNode, drawNoise, drawProcess, drawTrap, ids, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";

/** Most schedules inject no fault for this long, so that a first master is elected undisturbed. */
const CALM_TOKENS = 3;

/** Injects every kind of fault at random, about one per token. */
export const mixed: Generator = {
  name: "mixed",
  about: "every kind of fault at random instants, on any node",
  weight: 4,
  generate(input) {
    const { random, tokenUs, faultUs } = input;
    const actions: FaultAction[] = [];
    let atUs = random.chance(0.2) ? 0 : CALM_TOKENS * tokenUs;
    const everyUs = tokenUs * random.pick([0.4, 0.8, 1.5, 3]);
    const faults = faultsOf(input);
    let tag = 0;
    while (atUs < faultUs) {
      actions.push({ atUs, ...random.pick(faults)(drawNode(input, `m${tag++}`), atUs) });
      atUs += random.between(1, Math.round(everyUs * 2));
    }
    return { noise: drawNoise(random), actions: sorted(actions) };
  },
};

/** Returns functions that each draw one fault. A fault that should be more frequent is listed more than once. */
function faultsOf(input: GeneratorInput): ((node: NodeRef, atUs: number) => FaultKind)[] {
  const { random, tokenUs } = input;
  const all = ids(input);
  const anyNode = (): NodeId => random.pick(all);
  const process = () => drawProcess(random);
  const lengthUs = () => drawLengthUs(random, tokenUs);
  const downUs = (minUs: number, maxTokens: number) => random.between(minUs, maxTokens * tokenUs);
  return [
    (node) => ({
      kind: "crash",
      node,
      process: process(),
      downUs: downUs(50_000, random.chance(0.7) ? 0.5 : 4),
    }),
    (node) => ({ kind: "crash", node, process: "all", downUs: downUs(100_000, 1) }),
    (node) => ({ kind: "pause", node, process: process(), forUs: lengthUs() }),
    (node) => ({ kind: "pause", node, process: "all", forUs: lengthUs() }),
    (node, atUs) => drawTrap(input, node, atUs),
    (node, atUs) => drawTrap(input, node, atUs),
    (node) => ({
      kind: "slow",
      node,
      process: process(),
      forUs: lengthUs(),
      eachUs: random.between(500, 20_000),
    }),
    (node) => ({ kind: "power-cut", node, downUs: downUs(200_000, 5) }),
    (node) => ({ kind: "cut", node, direction: "both", peers: "all", forUs: lengthUs() }),
    (node) => ({
      kind: "cut",
      node,
      direction: random.pick(["in", "out"] as const),
      peers: random.chance(0.5) ? "all" : [anyNode()],
      forUs: lengthUs(),
    }),
    (node) => ({ kind: "cut", node, direction: "both", peers: "all", rings: [0], forUs: lengthUs() }),
    () => ({ kind: "partition", side: all.filter(() => random.chance(0.5)), forUs: lengthUs() }),
    () => ({ kind: "switch-down", forUs: lengthUs() }),
    () => ({ kind: "loss", rate: random.pick([0.1, 0.3, 0.6]), forUs: lengthUs() }),
    (node) => ({ kind: "loss", node, rate: random.pick([0.3, 0.6, 0.9]), forUs: lengthUs() }),
    (node) => ({
      kind: "network-delay",
      ...(random.chance(0.5) ? { node } : {}),
      upToUs: lengthUs(),
      forUs: lengthUs(),
    }),
    (node) => ({ kind: "replay", from: node, count: random.between(1, 40) }),
    (node) => ({ kind: "bus-loss", node, downUs: downUs(50_000, 2) }),
    (node) => ({ kind: "bus-slow", node, upToUs: lengthUs(), forUs: lengthUs() }),
    (node) => ({ kind: "disk-full", node, forUs: lengthUs() }),
    (node) => ({ kind: "disk-slow", node, upToUs: random.between(5_000, tokenUs), forUs: lengthUs() }),
    (node) => ({
      kind: "lose-state",
      node,
      what: random.pick(["evaluator", "evaluator", "register", "incarnation"] as const),
      downUs: downUs(100_000, 2),
    }),
    (node) => ({ kind: "kernel-slow", node, upToUs: lengthUs(), forUs: lengthUs() }),
    (node) => ({ kind: "flush-ruleset", node }),
    (node) => ({ kind: "remove-address", node }),
    () => ({ kind: "foreign-claim", forUs: lengthUs() }),
    (node) => ({ kind: "no-carrier", node, forUs: lengthUs() }),
    (node) => ({ kind: "service-crash", node }),
    (node) => ({ kind: "service-broken", node, forUs: lengthUs() }),
    (node) => ({ kind: "wall-step", node, byMs: random.pick([-3_600_000, -5000, 5000, 3_600_000]) }),
    () => ({ kind: "move", target: anyNode() }),
    (_node, atUs) => ({ kind: "move", target: `slave:${atUs}` }),
    (node) => ({ kind: "drain", node, downUs: downUs(200_000, 2) }),
    () => ({ kind: "set-prio", node: anyNode(), prio: random.between(1, 300) }),
    () => ({ kind: "set-votes", node: anyNode(), votes: random.between(1, 3) }),
    () => ({ kind: "add-node", node: all.length + 1, prio: 50 }),
    () => ({ kind: "remove-node", node: anyNode() }),
  ];
}
