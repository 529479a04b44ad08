import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

/** Cases that test the narrow margins of gates, handovers and the config store. */
export const narrowGates: readonly Generator[] = [
  inRounds({
    name: "frozen-command",
    about:
      "The actuator stops between two commands to the kernel, or the kernel is slow, while its node is cut off.",
    tokens: 7,
    play(round) {
      const node = round.master;
      const forTokens = round.between(0.1, 2.5);
      const cutAt = round.between(0, 1);
      round.cut(cutAt, node, round.random.pick(["both", "out", "in"]), "all", round.between(1.2, 3));
      const at = Math.max(0, cutAt + round.between(-0.5, 1));
      if (round.random.chance(0.3)) {
        round.delay(at, "kernel-slow", node, forTokens, 1.5);
        return;
      }
      const effect = round.random.pick(["gate-commit", "gate-commit", "gate-permit", "any"]);
      const side = round.random.pick(["before", "before", "after"] as const);
      round.trap(
        at,
        node,
        "actuator",
        { effect, side, skip: round.random.between(0, 1) },
        "pause",
        forTokens,
      );
    },
  }),
  inRounds({
    name: "hand-over-unheard",
    about:
      "A master that hears nobody any more hands over while its kernel or its actuator is slow; nobody reaches it to ask.",
    tokens: 6,
    play(round) {
      const node = round.master;
      const handAt = 0.5;
      round.cut(handAt - round.between(0.02, 0.3), node, "in", "all", 1.5);
      const upToTokens = round.between(0.2, 0.9);
      const forTokens = round.between(0.1, 0.8);
      const kernel = () => round.delay(handAt - round.between(0, 0.1), "kernel-slow", node, upToTokens, 1.5);
      round.oneOf(
        kernel,
        kernel,
        () => {
          const effect = round.random.pick(["gate-shut", "any"]);
          round.trap(handAt, node, "actuator", { effect, side: "before", skip: 0 }, "pause", forTokens);
        },
        () => round.delay(handAt - 0.05, "bus-slow", node, 0.18, 1.5),
        () =>
          round.crash(
            handAt + round.between(-0.02, 0.05),
            node,
            round.random.pick(["actuator", "evaluator"]),
            round.between(0.002, 0.05),
          ),
      );
      round.at(handAt, { kind: "move", target: `slave:h${round.number}` });
    },
  }),
  inRounds({
    name: "hand-over-in-trouble",
    about:
      "The mastership is given away while orders are slow, processes stop or restart, and the node is cut off.",
    tokens: 8,
    play(round) {
      const node = round.master;
      // This harmless fault binds the reference to the current master before the master changes.
      round.at(0, { kind: "bus-slow", node, upToUs: 1000, forUs: 1000 });
      const handAt = 1;
      const target = round.random.pick(round.ids);
      const move = () => round.at(handAt, { kind: "move", target });
      round.oneOf(
        move,
        move,
        () => round.at(handAt, { kind: "drain", node, downUs: round.us(round.between(0.1, 2)) }),
        () => round.setPrio(handAt, target, 200),
        () => round.at(handAt, { kind: "no-carrier", node, forUs: round.us(round.between(0.5, 3)) }),
        () => {
          round.at(handAt, { kind: "service-broken", node, forUs: round.us(3) });
          round.at(handAt, { kind: "service-crash", node });
        },
      );
      const count = round.random.between(1, 3);
      for (let index = 0; index < count; index += 1) {
        const at = Math.max(0.1, handAt + round.between(-0.6, 0.6));
        const forTokens = round.between(0.05, 1.5);
        round.oneOf(
          () => round.delay(at, "kernel-slow", node, forTokens, 1.5),
          () => round.delay(at, "bus-slow", node, Math.min(forTokens, 0.18), 1.5),
          () => round.crash(at, node, "actuator", round.between(0.002, 0.1)),
          () => round.crash(at, node, "evaluator", round.between(0.002, 0.1)),
          () => round.pause(at, node, round.random.pick(["actuator", "all"]), forTokens),
          () =>
            round.trap(
              handAt - 0.1,
              node,
              round.random.pick(["actuator", "evaluator"]),
              { effect: "any", side: "before", skip: round.random.between(0, 11) },
              round.random.pick(["crash", "pause"]),
              forTokens,
            ),
          () => round.cut(at, node, round.random.pick(["both", "in", "out"]), "all", forTokens),
        );
      }
    },
  }),
  inRounds({
    name: "changing-votes",
    about:
      "Votes and nodes change, and within a token the cluster is split, a disk is full, or somebody reboots.",
    tokens: 11,
    play(round) {
      const [first, second, third] = round.shuffled();
      if (first === undefined || second === undefined || third === undefined) return;
      // The operator sends changes to the first node. As master, it may accept one that never reaches another node.
      const asked = Math.min(...round.ids);
      if (round.random.chance(0.6)) round.at(0, { kind: "move", target: asked });
      const target = round.random.pick([asked, first]);
      round.at(0.5, { kind: "set-votes", node: target, votes: round.random.pick([0, 1, 2, 3, 5]) });
      if (round.random.chance(0.3)) round.at(0.55, { kind: "set-votes", node: second, votes: 3 });
      if (round.random.chance(0.4)) round.diskFull(round.between(0.3, 0.6), third, 5);
      const at = round.random.chance(0.5) ? round.between(0.1, 0.5) : round.between(0.45, 3);
      const { few, rest } = round.minority();
      const forTokens = round.between(1.2, 4);
      const split = () =>
        round.at(at, { kind: "partition", side: round.random.pick([few, rest]), forUs: round.us(forTokens) });
      round.oneOf(
        split,
        split,
        () => round.isolate(at, asked, forTokens),
        () => round.cut(at, round.master, "out", few, forTokens),
        () => round.powerCut(at, round.master, round.between(0.1, 2)),
      );
    },
  }),
  inRounds({
    name: "changing-nodes",
    about: "Nodes are added and taken off the list while the cluster is split or its master goes.",
    tokens: 12,
    play(round) {
      const node = round.random.pick(round.ids);
      const added = round.random.between(20, 79);
      if (round.random.chance(0.6))
        round.at(0.5, { kind: "add-node", node: added, prio: round.random.pick([1, 50, 150]) });
      else round.at(0.5, { kind: "remove-node", node });
      const forTokens = round.between(1.2, 4);
      const { few } = round.minority();
      const at = round.between(0.5, 5);
      if (round.random.chance(0.5))
        round.at(at, { kind: "partition", side: [...few, added], forUs: round.us(forTokens) });
      else round.cut(at, round.master, round.random.pick(["both", "out"]), "all", forTokens);
    },
  }),
  inRounds({
    name: "documents-in-doubt",
    about:
      "Configurations change while masters change, disks are slow or full, and registers are lost or set back.",
    tokens: 9,
    play(round) {
      const [first, second] = round.shuffled();
      if (first === undefined || second === undefined) return;
      round.setPrio(0.5, first, round.random.between(1, 90));
      if (round.random.chance(0.5)) round.setPrio(round.between(0.5, 2), second, round.random.between(1, 90));
      const count = round.random.between(1, 3);
      for (let index = 0; index < count; index += 1) {
        const node = round.random.pick([round.master, first, second]);
        const at = round.between(0.4, 2.5);
        const forTokens = round.between(0.05, 3);
        round.oneOf(
          () => round.diskFull(at, node, forTokens),
          () => round.delay(at, "disk-slow", node, 0.5, forTokens),
          () => round.loseState(at, node, "register", round.between(0.01, 0.5)),
          () => round.at(at, { kind: "partition", side: round.minority().few, forUs: round.us(forTokens) }),
          () => round.cut(at, node, round.random.pick(["both", "in", "out"]), "all", forTokens),
          () => round.crash(at, node, round.random.pick(["distributor", "evaluator", "all"]), forTokens),
          () => round.powerCut(at, node, forTokens),
          () =>
            round.trap(
              at,
              node,
              round.random.pick(["distributor", "evaluator"]),
              { effect: "persist", side: round.random.pick(["before", "after"]), skip: 0 },
              round.random.pick(["crash", "pause"]),
              forTokens,
            ),
        );
      }
    },
  }),
];
