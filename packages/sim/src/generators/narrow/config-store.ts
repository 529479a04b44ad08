import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

const MAX_PRIO = 90;

/** Cases that test the config store, and changes of the voters. */
export const narrowConfigStore: readonly Generator[] = [
  inRounds({
    name: "late-document",
    about:
      "A change of a master that nobody hears any more waits for a slow disk, whose node votes meanwhile.",
    tokens: 8,
    play(round) {
      const { master, others } = round.assignRoles();
      const [slow, nextMaster] = others;
      const changeAt = 1;
      round.cut(changeAt - 0.3, master, "both", [nextMaster], 4);
      // Only the write of the revision is slow, so the write of the vote overtakes it.
      round.delay(changeAt - 0.02, "disk-slow", slow, 2.2, 0.06);
      round.setPrio(changeAt, round.random.pick(round.ids), round.random.between(1, MAX_PRIO));
      round.cut(changeAt + round.between(0.008, 0.05), master, "out", [slow], 3);
    },
  }),
  inRounds({
    name: "unsure-writes",
    about:
      "The master's disk fails a change that may have been written all the same, and another change follows.",
    tokens: 6,
    play(round) {
      const { master } = round.assignRoles();
      const forTokens = round.between(0.05, 0.6);
      round.diskFull(0.98, master, forTokens);
      for (const at of [1, 1.1, 1.4, 1.8])
        round.setPrio(
          at + round.between(0, 0.1),
          round.random.pick(round.ids),
          round.random.between(1, MAX_PRIO),
        );
    },
  }),
  inRounds({
    name: "remembered-by-one",
    about: "A voter of the new master loses its state and hears only the old one, whose term is nearly over.",
    tokens: 10,
    play(round) {
      const { master, others } = round.assignRoles();
      const [forgetful, nextMaster] = others;
      const lostAt = 0.6 + round.between(1.2, 1.5);
      round.cut(0.6, master, "both", [nextMaster], 5);
      round.cut(0.6, master, "both", [forgetful], lostAt - 0.6);
      round.cut(lostAt, nextMaster, "both", [forgetful], 4);
      round.loseState(lostAt, forgetful, "evaluator", 0.005);
    },
  }),
  inRounds({
    name: "lease-of-the-old-votes",
    about: "The votes change, a node that has not heard of it leaves, and one that has may judge alone.",
    tokens: 11,
    play(round) {
      const { master, others } = round.assignRoles();
      const [node, heavy] = others;
      const changeAt = 2.2;
      round.cut(0.6, node, "both", [heavy], 6);
      round.crash(changeAt - 0.2, node, "distributor", 4);
      round.at(changeAt, { kind: "set-votes", node: heavy, votes: 3 });
      const leaveAt = changeAt + round.random.pick([round.between(0.02, 0.3), round.between(1.2, 1.8)]);
      round.cut(leaveAt - round.between(0, 0.03), master, "out", [node], 2);
      round.at(leaveAt, { kind: "drain", node, downUs: round.us(1) });
      round.at(8, { kind: "set-votes", node: heavy, votes: 1 });
    },
  }),
  inRounds({
    name: "change-slept-through",
    about:
      "A node is away while votes change, and stores only the next change, which takes that back and which another one has not heard of when the network parts.",
    tokens: 13,
    play(round) {
      const { master, others } = round.assignRoles();
      const [away, late, ...rest] = others;
      // With three nodes, a change that gives the absent node more votes could not be committed without that node.
      const isAwayHeavy = rest.length >= 2 && round.random.next() < 0.5;
      const heavy = isAwayHeavy ? away : late;
      const backAt = round.between(2.4, 2.8);
      const hosts = [master, late, ...rest];
      const awayTokens = backAt - 0.6 + round.between(0.02, 0.1);
      round.cut(0.6, away, "both", hosts, awayTokens);
      round.at(1, { kind: "set-votes", node: heavy, votes: 3 });
      round.crash(backAt - 0.05, late, "distributor", 6);
      round.at(backAt, { kind: "set-votes", node: heavy, votes: 1 });
      const partAt = backAt + (isAwayHeavy ? round.between(2.4, 3.2) : round.between(0.9, 1.6));
      for (const node of isAwayHeavy ? [away, late] : [late]) {
        const peers = [master, ...rest, ...(isAwayHeavy ? [] : [away])];
        round.cut(partAt, node, "both", peers, 3);
      }
    },
  }),
];
