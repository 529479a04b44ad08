import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

/** Each of these is the shortest sequence of faults that depends on one particular rule. */
export const narrowRules: readonly Generator[] = [
  inRounds({
    name: "votes-too-soon",
    about:
      "A named successor is unheard, another is elected, restarts unheard by its voters, and is asked for its own vote.",
    tokens: 9,
    play(round) {
      const { master: voter, others } = round.assignRoles();
      const [nextMaster, deaf] = others;
      const cutAt = 0.6;
      const restartAt = cutAt + round.between(1.5, 2.3);
      // The restarted node listens for half a token and then announces that its mastership is over. The deaf node hears
      // it only after that.
      const openAt = restartAt + 0.5 + round.between(0.03, 0.2);
      round.cut(cutAt, deaf, "both", [nextMaster], openAt - cutAt);
      round.cut(cutAt, deaf, "out", [voter], 0.8);
      // Nothing may be committed in the new term, or the deaf node would be refused votes for its old configuration.
      round.crash(0.5, nextMaster, "distributor", 5);
      round.at(cutAt + 0.02, { kind: "move", target: deaf });
      round.cut(restartAt - round.between(0, 0.05), nextMaster, "in", [voter], 1.3);
      // Without its actuator the node is not a candidate, and its kernel keeps the gate open.
      round.crash(restartAt, nextMaster, "actuator", 2);
      round.crash(restartAt, nextMaster, "evaluator", round.between(0.002, 0.03));
    },
  }),
  inRounds({
    name: "sleeping-master",
    about: "The master's evaluator is away for tokens, and nobody else can serve meanwhile.",
    tokens: 9,
    play(round) {
      const { master, others } = round.assignRoles();
      for (const node of others) round.crash(0.5, node, "actuator", 5);
      round.crash(0.6, master, "evaluator", round.between(2.6, 3.8));
    },
  }),
  inRounds({
    name: "boots-together",
    about: "Everybody loses the power at nearly the same time: nobody is left to say who was away.",
    tokens: 8,
    play(round) {
      for (const node of round.ids) round.powerCut(0.5 + round.between(0, 0.3), node, round.between(0, 0.5));
    },
  }),
  inRounds({
    name: "grant-forgotten",
    about: "The master is deaf to a node that a voter granted until just before that voter restarts.",
    tokens: 7,
    play(round) {
      const [node, voter] = round.assignRoles().others;
      const cutAt = 0.6;
      const crashAt = cutAt + round.between(0.3, 1);
      // The node is in contact only with the voter, and loses that contact just before the voter restarts.
      round.cut(cutAt, node, "both", [round.master], 4);
      round.cut(crashAt - round.between(0.005, 0.05), node, "out", [voter], 1.3);
      round.crash(crashAt, voter, "evaluator", round.between(0.002, 0.05));
    },
  }),
  inRounds({
    name: "half-adopted",
    about:
      "A voter does not hear that a node was removed, and grants it again after it was asked for its last grant.",
    tokens: 7,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node, voter] = others;
      const cutAt = 0.6;
      const removedAt = cutAt + 1.02;
      round.cut(cutAt, node, "both", [master], 4);
      const unheardAt = removedAt - round.between(0.12, 0.4);
      round.cut(unheardAt, node, "out", [voter], removedAt + round.between(0.08, 0.3) - unheardAt);
      round.cut(removedAt - round.between(0, 0.06), master, "out", [voter], 1.2);
    },
  }),
  inRounds({
    name: "out-with-open-gates",
    about: "A removed node says so at once, and its actuator, which should have shut the gates, is stopped.",
    tokens: 8,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node] = others;
      round.cut(0.6, node, "out", [master], round.between(1, 1.4));
      round.pause(0.6 + round.between(0.7, 0.98), node, "actuator", round.between(0.5, 2));
    },
  }),
];
