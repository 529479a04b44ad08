import type { Generator, GeneratorInput } from "./generator.ts";
import { mixed } from "./mixed.ts";
import { inRounds } from "./rounds.ts";

/** The ids that `clusterOf` gives to two hosts and a witness. */
const [FIRST, SECOND, WITNESS] = [1, 2, 3];

export const mixedWithWitness: Generator = {
  name: "witness-mixed",
  about: "every kind of fault at random instants, on two hosts and a witness",
  weight: 2,
  hasWitness: true,
  generate(input: GeneratorInput) {
    const nodes = [...input.cluster.nodes, { id: WITNESS, prio: 0, votes: 1 }];
    return mixed.generate({ ...input, cluster: { ...input.cluster, nodes } });
  },
};

const snapshotRestored = inRounds({
  name: "witness-set-back",
  about:
    "A configuration is committed by one host and the witness, which is then set back to a snapshot while that host is away.",
  tokens: 14,
  hasWitness: true,
  play(round) {
    round.at(0, { kind: "move", target: FIRST });
    round.at(1, { kind: "set-back", node: WITNESS, afterUs: round.us(round.between(4, 5)) });
    const apart = (at: number, peer: number, tokens: number) => round.cut(at, FIRST, "both", [peer], tokens);
    apart(1.2, SECOND, 8);
    round.setPrio(round.between(2.6, 3.2), FIRST, round.random.between(1, 90));
    apart(round.between(4, 5), WITNESS, 4);
  },
});

export const witness: readonly Generator[] = [mixedWithWitness, snapshotRestored];
