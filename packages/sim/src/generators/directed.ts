import type { Random } from "../random.ts";
import type { FaultAction, NodeRef } from "../schedule.ts";
import { drawLengthUs, drawNoise, drawTrap, sorted } from "./draw.ts";
import type { Generator, GeneratorInput } from "./generator.ts";

/** Produces the faults that hit a node within one token of a network cut of the same node. */
type InjectFaults = (input: GeneratorInput, node: NodeRef, atUs: number) => FaultAction[];

/**
 * Builds a generator that works in rounds. Each round cuts one node off in one or both directions, and injects further
 * faults within a token before or after the cut. The cluster has a few tokens to recover between rounds, so that each
 * begins with a master.
 */
function nearCut(name: string, about: string, weight: number, inject: InjectFaults): Generator {
  return {
    name,
    about,
    weight,
    generate(input) {
      const { random, tokenUs, faultUs } = input;
      const actions: FaultAction[] = [];
      let round = 0;
      let atUs = 3 * tokenUs + random.between(0, tokenUs);
      while (atUs < faultUs - 2 * tokenUs) {
        const tag = `r${round++}`;
        const node: NodeRef = random.chance(0.7) ? `master:${tag}` : `slave:${tag}`;
        const cutFirst = random.chance(0.5);
        const apartUs = Math.round(random.pick([0.01, 0.05, 0.3, 1]) * random.next() * tokenUs);
        const peers: NodeRef[] | "all" =
          random.chance(0.7) || input.cluster.nodes.length < 3 ? "all" : [`slave:${tag}x`];
        actions.push({
          atUs: cutFirst ? atUs : atUs + apartUs,
          kind: "cut",
          node,
          direction: random.pick(["both", "both", "in", "out"] as const),
          peers,
          forUs: drawLengthUs(random, tokenUs),
        });
        actions.push(...inject(input, node, cutFirst ? atUs + apartUs : atUs));
        atUs += Math.round(tokenUs * (2 + 3 * random.next()));
      }
      return { noise: drawNoise(random), actions: sorted(actions) };
    },
  };
}

const process = (random: Random) =>
  random.pick(["evaluator", "evaluator", "actuator", "membership", "all"] as const);

function crash({ random, tokenUs }: GeneratorInput, node: NodeRef, atUs: number): FaultAction {
  return { atUs, kind: "crash", node, process: process(random), downUs: drawLengthUs(random, tokenUs / 2) };
}

function pause({ random, tokenUs }: GeneratorInput, node: NodeRef, atUs: number): FaultAction {
  return { atUs, kind: "pause", node, process: process(random), forUs: drawLengthUs(random, tokenUs) };
}

/** A random instant within one token after `atUs`. */
function soonAfter({ random, tokenUs }: GeneratorInput, atUs: number): number {
  return atUs + random.between(0, tokenUs);
}

export const directed: readonly Generator[] = [
  nearCut(
    "restart-near-cut",
    "a process restarts within a token of a cut of its node",
    2,
    (input, node, atUs) => [crash(input, node, atUs)],
  ),
  nearCut("double-crash-near-cut", "a process dies twice within a token of a cut", 2, (input, node, atUs) => {
    const { random, tokenUs } = input;
    const dies = { kind: "crash", node, process: process(random) } as const;
    const downUs = random.between(20_000, tokenUs / 3);
    return [
      { atUs, ...dies, downUs },
      { atUs: soonAfter(input, atUs + downUs), ...dies, downUs: random.between(20_000, tokenUs) },
    ];
  }),
  nearCut(
    "reboot-near-cut",
    "a host reboots within a token of a cut, at times quickly",
    2,
    (input, node, atUs) => [
      { atUs, kind: "power-cut", node, downUs: input.random.between(10_000, input.tokenUs * 2) },
    ],
  ),
  nearCut("amnesia-near-cut", "a node loses its state within a token of a cut", 2, (input, node, atUs) => {
    const what = input.random.pick(["evaluator", "evaluator", "register"] as const);
    return [{ atUs, kind: "lose-state", node, what, downUs: drawLengthUs(input.random, input.tokenUs / 2) }];
  }),
  nearCut("freeze-near-cut", "processes are frozen within a token of a cut", 3, (input, node, atUs) => [
    pause(input, node, atUs),
  ]),
  nearCut("trap-near-cut", "a process is struck between two effects near a cut", 3, (input, node, atUs) => [
    drawTrap(input, node, atUs),
    drawTrap(input, node, soonAfter(input, atUs)),
  ]),
  nearCut("hand-over-near-cut", "the mastership is moved within a token of a cut", 3, (input, node, atUs) => {
    const { random, tokenUs } = input;
    const order: FaultAction = random.chance(0.6)
      ? { atUs, kind: "move", target: `slave:${node}m` }
      : { atUs, kind: "drain", node, downUs: random.between(200_000, tokenUs) };
    const kind = random.pick(["none", "trap", "pause", "bus-slow", "crash"] as const);
    const laterUs = atUs + random.between(0, Math.round(tokenUs / 10));
    switch (kind) {
      case "trap":
        return [drawTrap(input, node, atUs), order];
      case "pause":
        return [order, pause(input, node, laterUs)];
      case "bus-slow":
        return [{ atUs, kind, node, upToUs: drawLengthUs(random, tokenUs), forUs: tokenUs }, order];
      case "crash":
        return [
          order,
          { atUs: laterUs, kind, node, process: process(random), downUs: random.between(20_000, tokenUs) },
        ];
      default:
        return [order];
    }
  }),
  nearCut(
    "slow-orders-near-cut",
    "kernel commands and local messages are late near a cut",
    3,
    (input, node, atUs) => {
      const { random, tokenUs } = input;
      const kind = random.chance(0.5) ? "kernel-slow" : "bus-slow";
      const slow: FaultAction = {
        atUs,
        kind,
        node,
        upToUs: drawLengthUs(random, tokenUs),
        forUs: 2 * tokenUs,
      };
      return random.chance(0.5) ? [slow] : [slow, pause(input, node, soonAfter(input, atUs))];
    },
  ),
  nearCut(
    "membership-change-near-cut",
    "votes, nodes and priorities change near a cut",
    2,
    ({ random, cluster }, node, atUs) => {
      const kind = random.pick(["set-prio", "set-prio", "set-votes", "add-node", "remove-node"] as const);
      switch (kind) {
        case "set-prio":
          return [{ atUs, kind, node, prio: random.between(1, 300) }];
        case "set-votes":
          return [{ atUs, kind, node, votes: random.between(1, 3) }];
        case "add-node":
          return [{ atUs, kind, node: cluster.nodes.length + 1 + random.between(0, 1), prio: 50 }];
        case "remove-node":
          return [{ atUs, kind, node }];
      }
    },
  ),
  nearCut(
    "token-change-near-cut",
    "the token becomes up to three times as long, and what it was, near a cut and a restart",
    1,
    (input, node, atUs) => {
      const { random, cluster, tokenUs, faultUs } = input;
      // The last rounds restore the original token, which the checkers assume, early enough for the change to complete.
      const isLast = atUs > faultUs - 12 * tokenUs;
      const tokenMs = cluster.tokenMs * (isLast ? 1 : random.pick([1, 1.5, 2, 3] as const));
      const restart = crash(input, node, soonAfter(input, atUs));
      return [{ atUs, kind: "set-token", tokenMs }, ...(isLast ? [] : [restart])];
    },
  ),
];
