import type { Generator } from "../generator.ts";
import { inRounds } from "../rounds.ts";

const refusing = inRounds({
  name: "disk-refuses",
  about: "The master's disk refuses writes. The role moves, and then any other host may die.",
  tokens: 14,
  play(round) {
    const { master } = round.assignRoles();
    const at = 1.5 + round.between(0, 0.5);
    round.diskFull(at, master, 9);
    // The master first waits to see whether other disks refuse writes too. A host that dies during that wait must not
    // cause an outage either.
    const dies = round.random.pick([round.between(1.1, 3), round.between(5, 6)]);
    round.powerCut(at + dies, `slave:dies${round.number}`, 2);
    for (const later of [0.1, 1.2, 2]) round.at(at + dies + later, { kind: "expect-reached" });
  },
});

const refusingTwo = inRounds({
  name: "disks-refuse",
  about: "All disks but one refuse writes: nobody could elect another master, so the role stays.",
  tokens: 11,
  play(round) {
    const { master, others } = round.assignRoles();
    const at = 1.5 + round.between(0, 0.5);
    const [, ...rest] = others;
    for (const node of [master, ...rest]) round.diskFull(at + round.between(0, 0.02), node, 6);
    for (const later of [0.6, 1.3, 3.5, 5.5]) round.expect(at + later, master);
  },
});

const refusingAmidFaults = inRounds({
  name: "disk-refuses-in-trouble",
  about: "Disks refuse while masters change, evaluators die and hosts reboot around that.",
  tokens: 10,
  play(round) {
    const { master, others } = round.assignRoles();
    const at = 1 + round.between(0, 1);
    const [one, two] = others;
    const node = round.random.pick([master, one]);
    const forTokens = round.between(0.5, 5);
    round.diskFull(at, node, forTokens);
    const near = () => at + round.between(0, 2.5);
    for (let crashes = round.random.between(1, 3); crashes > 0; crashes -= 1)
      round.crash(near(), node, "evaluator", round.between(0.02, 0.5));
    const cut = round.random.pick([master, one, two]);
    round.cut(
      near(),
      cut,
      round.random.pick(["both", "in", "out"] as const),
      round.random.chance(0.5) ? "all" : [round.random.pick([master, one, two])],
      round.between(0.8, 3),
    );
    if (round.random.chance(0.5)) round.powerCut(near(), node, 0.3);
    if (round.random.chance(0.4)) round.at(near(), { kind: "move", target: two });
  },
});

const refusingHigherTerm = inRounds({
  name: "disk-refuses-a-higher-term",
  about: "A master whose disk refuses writes hears a candidate that stopped with its vote on the disk.",
  tokens: 10,
  play(round) {
    const { master, others } = round.assignRoles();
    const [candidate, voter] = others;
    round.crash(0, voter, "actuator", 4);
    round.diskFull(0.9, master, 6);
    round.cut(1, master, "out", "all", round.between(1.15, 1.3));
    round.trap(1.75, candidate, "evaluator", { effect: "persist", side: "after", skip: 0 }, "pause", 0.8);
  },
});

const CASES = [refusing, refusingTwo, refusingAmidFaults, refusingHigherTerm];

/** Cases in which hosts cannot write to their disks. They run only when named. */
export const narrowDisks: readonly Generator[] = CASES.map((spec) => ({ ...spec, weight: 0 }));
