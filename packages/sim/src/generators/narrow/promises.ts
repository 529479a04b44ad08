import { type NodeRef, QUIET } from "../../schedule.ts";
import type { Generator } from "../generator.ts";
import { inRounds, type Round } from "../rounds.ts";

/**
 * A minority stops hearing the master and needs one more vote to elect another. Then a voter that supported the master
 * is cut off from it too, and `inject` makes it forget its promise. Only that promise now prevents a second master.
 */
function deafVoter(round: Round, inject: (voter: NodeRef, atTokens: number) => void): void {
  const { few, rest } = round.minority();
  round.cut(0, round.master, "out", few, 4);
  const injectAt = round.between(1.05, 2.2);
  const voter = round.random.pick(rest);
  round.cut(injectAt - round.between(0, 0.15), round.master, "out", [voter], 1.5);
  inject(voter, injectAt);
}

/** Cases that test the narrow margins of votes, promises and leases. */
export const narrowPromises: readonly Generator[] = [
  inRounds({
    name: "deaf-voter-restarts",
    about:
      "A voter is cut from its master and its evaluator restarts, once or twice, while others wait for its vote.",
    tokens: 8,
    play(round) {
      deafVoter(round, (node, at) => {
        const process = round.random.pick(["evaluator", "evaluator", "all"] as const);
        round.crash(at, node, process, round.between(0.002, 0.1));
        if (round.random.chance(0.3))
          round.crash(at + round.between(0.02, 0.3), node, "evaluator", round.between(0.002, 0.1));
      });
    },
  }),
  inRounds({
    name: "deaf-voter-reboots",
    about: "A voter is cut from its master and its host reboots at once, while others wait for its vote.",
    tokens: 8,
    play(round) {
      deafVoter(round, (node, at) => round.powerCut(at, node, round.between(0, 0.05)));
    },
  }),
  inRounds({
    name: "deaf-voter-forgets",
    about: "A voter is cut from its master and loses its state, while others wait for its vote.",
    tokens: 12,
    play(round) {
      deafVoter(round, (node, at) => round.loseState(at, node, "evaluator", round.between(0.002, 0.1)));
    },
  }),
  inRounds({
    name: "forgetful-heirs",
    about:
      "One node misses a change, one of those who stored it loses its state, and the third goes: two are left to elect.",
    tokens: 11,
    play(round) {
      const { few, rest } = round.minority();
      for (const node of few) round.isolate(0, node, 2);
      round.setPrio(0.2, round.random.pick(rest), 100 + round.number);
      round.loseState(round.between(1, 1.8), round.random.pick(rest), "evaluator", round.between(0.002, 0.1));
      round.isolate(round.between(1.8, 2.2), round.master, 4);
    },
  }),
  inRounds({
    name: "split-vote",
    about:
      "The master goes, and while the others elect, their voter states are late, they stop, restart or are cut for moments.",
    tokens: 7,
    play(round) {
      const goneTokens = round.between(1.5, 3);
      if (round.random.chance(0.5)) round.isolate(0, round.master, goneTokens);
      else round.pause(0, round.master, "all", goneTokens);
      const count = round.random.between(1, 4);
      for (let index = 0; index < count; index += 1) {
        const node = round.random.pick(round.ids);
        const at = round.between(0.9, 1.5);
        const forTokens = round.between(0.02, 0.25);
        const skip = round.random.between(0, 2);
        const side = round.random.pick(["before", "after"] as const);
        const trap = (effect: string, inject: "pause" | "crash") =>
          round.trap(0.8, node, "evaluator", { effect, side, skip }, inject, forTokens);
        round.oneOf(
          () => round.delay(at, "network-delay", node, forTokens, 0.5),
          () => trap("persist", "pause"),
          () => trap(round.random.pick(["persist", "ballot"]), "crash"),
          () => round.cut(at, node, "out", "all", forTokens),
          () => round.delay(at, "bus-slow", node, forTokens, 0.5),
        );
      }
    },
  }),
  inRounds({
    name: "unheard-after-the-votes",
    about:
      "A node is elected on the spot, and is cut off within the milliseconds between its votes and its first lease.",
    tokens: 6,
    play(round) {
      const { few, rest } = round.minority();
      const target = round.random.pick(rest);
      const moveAt = round.between(1.1, 1.6);
      // The minority's promises to the old master have expired by then, and it does not hear that master again before
      // it votes.
      const deafUntil = moveAt + round.between(0.02, 0.06);
      round.cut(0, round.master, "out", few, deafUntil);
      round.at(moveAt, { kind: "move", target });
      // Closing the gate, releasing the mastership and voting take about ten milliseconds, regardless of the token.
      const at = moveAt + round.toTokens(round.between(10_000, 16_500));
      const direction = round.random.pick(["out", "out", "both"] as const);
      round.cut(at, target, direction, "all", round.between(0.4, 1.5));
      if (round.random.chance(0.3))
        round.trap(
          moveAt,
          round.random.pick(few),
          "evaluator",
          { effect: "ballot", side: "after", skip: round.random.between(0, 2) },
          "crash",
          round.between(0.002, 0.1),
        );
    },
  }),
  inRounds({
    name: "halves",
    about: "The cluster is split in two equal or nearly equal parts, for long enough to elect.",
    tokens: 7,
    play(round) {
      const order = round.shuffled();
      const side = order.slice(0, Math.floor(order.length / 2));
      round.at(0.5, { kind: "partition", side, forUs: round.us(round.between(1.2, 4)) });
    },
  }),
  inRounds({
    name: "clean-cut",
    about: "The master is cut off and nothing else happens: the others take over as early as they ever may.",
    tokens: 7,
    play(round) {
      const direction = round.random.pick(["both", "out"] as const);
      round.cut(round.between(0, 0.2), round.master, direction, "all", round.between(1.2, 3));
    },
  }),
  inRounds({
    name: "master-restarts-cut",
    about:
      "The master's evaluator, or its host, restarts around a cut of it, before and after, one way and both.",
    tokens: 7,
    play(round) {
      const node = round.master;
      const direction = round.random.pick(["both", "in", "out"] as const);
      round.cut(1, node, direction, "all", round.between(0.2, 3));
      const at = 1 + round.between(-1, 1);
      const downTokens = round.between(0.002, 1.5);
      if (round.random.chance(0.3)) {
        round.powerCut(at, node, downTokens);
        round.at(at + round.between(0, 1), { kind: "replay", from: round.random.pick(round.ids), count: 60 });
      } else {
        const process = round.random.pick(["evaluator", "evaluator", "actuator", "all"] as const);
        round.crash(at, node, process, downTokens);
      }
      if (round.random.chance(0.3)) round.crash(at + round.between(0.05, 0.6), node, "evaluator", 0.02);
    },
  }),
  inRounds({
    name: "master-forgets",
    about:
      "A master that some never heard of restarts, unheard by those who kept it in office: its own word is all there is.",
    tokens: 8,
    play(round) {
      const { few, rest } = round.minority();
      const [node, ...voters] = rest;
      if (node === undefined) return;
      const at = round.between(1.6, 2.4);
      round.cut(0, node, "out", few, at + round.between(0, 0.1));
      round.at(0.3, { kind: "move", target: node });
      round.cut(
        at - round.between(0, 0.06),
        node,
        round.random.pick(["in", "both"]),
        voters,
        round.between(0.4, 1.2),
      );
      // Without its actuator the node is not a candidate, and its kernel keeps the gate open.
      round.crash(at, node, "actuator", 2);
      round.crash(at, node, "evaluator", round.between(0.002, 0.3));
    },
  }),
  // This case has no rounds, because it relies on the end of the fault phase to power all hosts on together.
  {
    name: "cold-start",
    about:
      "A node misses a change that ranks it first; then all lose their power at once and come back together.",
    weight: 1,
    generate({ cluster, tokenUs, faultUs, random }) {
      const from = faultUs - 14 * tokenUs;
      // The operator sends changes to the first node that is up, so the last node is the one that is cut off.
      const node = Math.max(...cluster.nodes.map(({ id }) => id));
      const others = cluster.nodes.filter(({ id }) => id !== node);
      return {
        noise: QUIET,
        actions: [
          { atUs: from, kind: "cut", node, direction: "both", peers: "all", forUs: 20 * tokenUs },
          { atUs: from + random.between(0, 2 * tokenUs), kind: "set-prio", node, prio: 250 },
          ...others.map(({ id }) => ({
            atUs: faultUs - tokenUs,
            kind: "power-cut" as const,
            node: id,
            downUs: 3 * tokenUs,
          })),
        ],
      };
    },
  },
  inRounds({
    name: "replays",
    about: "What was recorded comes again after reboots, restarts and cuts of its sender or its receivers.",
    tokens: 7,
    play(round) {
      const [node, other] = round.shuffled();
      if (node === undefined || other === undefined) return;
      const target = round.random.pick([round.master, node]);
      const downTokens = round.between(0, 1.5);
      round.oneOf(
        () => round.powerCut(0.5, target, downTokens),
        () => round.crash(0.5, target, "all", downTokens),
        () => round.isolate(0.5, target, downTokens),
      );
      for (let index = 0; index < 6; index += 1)
        round.at(0.5 + round.between(0, 4), {
          kind: "replay",
          from: round.random.pick([target, other]),
          count: 128,
        });
    },
  }),
];
