import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

/** Cases that test the narrow margins of views, fencing and readmission. */
export const narrowViews: readonly Generator[] = [
  inRounds({
    name: "half-heard",
    about:
      "The master does not hear a node that the others hear and grant: only their word says when it is fenced.",
    tokens: 9,
    play(round) {
      const [node, voter] = round.shuffled();
      if (node === undefined || voter === undefined) return;
      const direction = round.random.pick(["out", "out", "both", "in"] as const);
      round.cut(0, node, direction, [round.master], round.between(1.5, 5));
      // A restarted voter has forgotten when it last granted the lease, so it must assume that this was at its restart.
      if (round.random.chance(0.6))
        round.crash(round.between(0.7, 1.4), voter, "evaluator", round.between(0.002, 0.1));
      if (round.random.chance(0.3))
        round.crash(round.between(0.9, 3), round.master, "evaluator", round.between(0.002, 0.1));
    },
  }),
  inRounds({
    name: "view-forgotten",
    about:
      "A node is away and knows nothing of it; those who adopted its removal restart, cut from their master.",
    tokens: 9,
    play(round) {
      const [node, ...others] = round.shuffled();
      if (node === undefined) return;
      round.cut(0, node, "both", [round.master], 6);
      for (const voter of others) {
        if (!round.random.chance(0.7)) continue;
        const at = round.between(1.5, 4.5);
        round.cut(at - round.between(0, 0.05), round.master, "out", [voter], round.between(0.1, 0.8));
        round.crash(at, voter, "evaluator", round.between(0.002, 0.1));
      }
    },
  }),
  inRounds({
    name: "heir-of-an-old-view",
    about: "Nodes are removed, then the master goes too, and who follows it has not seen the removal.",
    tokens: 10,
    play(round) {
      const [removed, nextMaster] = round.shuffled();
      if (removed === undefined || nextMaster === undefined) return;
      const at = round.between(0.85, 2.2);
      round.cut(0, removed, "both", [round.master], 4);
      round.cut(round.between(0.5, 1.05), round.master, "out", [nextMaster], round.between(0.2, 1.2));
      const goneTokens = round.between(1.5, 3);
      if (round.random.chance(0.5)) round.pause(at, round.master, "all", goneTokens);
      else round.powerCut(at, round.master, goneTokens);
    },
  }),
  inRounds({
    name: "out-and-back",
    about: "A removed node learns it, restarts, and hears late and old things on its way back.",
    tokens: 9,
    play(round) {
      const node = round.random.pick(round.ids);
      const awayTokens = round.between(1.05, 2.5);
      const direction = round.random.pick(["both", "in", "out"] as const);
      round.cut(0, node, direction, "all", awayTokens);
      const backAt = awayTokens + round.between(-0.3, 0.8);
      const downTokens = round.between(0.002, 0.3);
      round.oneOf(
        () => {
          round.crash(backAt, node, "evaluator", downTokens);
          round.crash(backAt + round.between(0.05, 1), node, "evaluator", downTokens);
        },
        () => round.crash(backAt, node, "actuator", downTokens),
        () => round.powerCut(backAt, node, downTokens),
        () => round.delay(backAt, "bus-slow", node, 0.4, 2),
        () => round.crash(backAt, round.master, "all", downTokens),
        () =>
          round.pause(
            awayTokens - 0.2,
            node,
            round.random.pick(["evaluator", "actuator", "membership", "all"]),
            round.between(0.2, 2),
          ),
      );
    },
  }),
  inRounds({
    name: "thawed-master",
    about:
      "The master or its evaluator stops for about a token, or two, and is cut off before or after it thaws.",
    tokens: 8,
    play(round) {
      const process = round.random.pick(["evaluator", "evaluator", "membership", "all"] as const);
      const forTokens = round.between(0.6, 2.2);
      round.pause(0.5, round.master, process, forTokens);
      if (round.random.chance(0.6))
        round.cut(
          0.5 + round.between(-0.5, forTokens + 0.5),
          round.random.pick([round.master, ...round.ids]),
          round.random.pick(["both", "in", "out"]),
          "all",
          round.between(0.2, 1.5),
        );
    },
  }),
];
