import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

const MAX_PRIO = 90;

/** Cases with so few faults that their outcome is predictable. */
export const narrowQuiet: readonly Generator[] = [
  inRounds({
    name: "removed-one-waits",
    about: "A node that was removed and a member could both follow a dead master: the member does.",
    tokens: 8,
    once: true,
    play(round) {
      const { master, others } = round.assignRoles();
      const [removed, member] = others;
      round.cut(0.6, removed, "out", [master], 6);
      round.isolate(3, master, 4);
      if (round.canLead(member)) round.expect(4.9, member);
    },
  }),
  inRounds({
    name: "thawed-first",
    about: "All evaluators stop, the master's thaws a little earlier: it must not take the others for gone.",
    tokens: 6,
    once: true,
    play(round) {
      const { master, others } = round.assignRoles();
      const forTokens = round.between(1.1, 1.6);
      round.pause(1, master, "evaluator", forTokens);
      for (const node of others) round.pause(1, node, "evaluator", forTokens + round.between(0.03, 0.08));
      round.expect(1 + forTokens + 0.7, "master:thawed", [...round.ids]);
    },
  }),
  inRounds({
    name: "thawed-reads",
    about:
      "What a silent node says while the master's evaluator is stopped is read before anybody is removed.",
    tokens: 6,
    once: true,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node] = others;
      const pauseAt = 1 + round.between(0.4, 0.6);
      const forTokens = round.between(0.6, 0.75);
      round.cut(1, node, "out", [master], pauseAt - 0.95);
      round.pause(pauseAt, master, "evaluator", forTokens);
      round.expect(pauseAt + forTokens + 0.2, "master:thawed", [...round.ids]);
    },
  }),
  inRounds({
    name: "higher-term",
    about:
      "A candidate stops with its vote on the disk, the master is heard again, and then the candidate too.",
    tokens: 9,
    once: true,
    play(round) {
      const { master, others } = round.assignRoles();
      const [candidate, voter] = others;
      // Without its actuator the voter is not eligible, so only the other node becomes a candidate.
      round.crash(0, voter, "actuator", 4);
      round.cut(1, master, "out", "all", round.between(1.15, 1.3));
      round.trap(1.75, candidate, "evaluator", { effect: "persist", side: "after", skip: 0 }, "pause", 0.8);
      round.expect(4.2, master);
      const prio = round.random.between(1, MAX_PRIO);
      round.setPrio(5, voter, prio);
    },
  }),
  inRounds({
    name: "foreign-answers",
    about: "Another computer has answered for the address for long when the mastership moves.",
    tokens: 9,
    play(round) {
      round.at(0.5, { kind: "foreign-claim", forUs: round.us(6) });
      round.isolate(3.5, round.master, round.between(1.2, 3));
    },
  }),
];
