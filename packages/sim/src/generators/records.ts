/** The narrow cases of replicating the cluster's records. */
import type { Generator } from "./generator.ts";
import { type Round, withFixedRoles } from "./rounds.ts";

/** When the faults begin, in tokens. The first records are committed by then. */
const AT = 3;

function recordsCase(
  name: string,
  about: string,
  play: (round: Round) => void,
  hasWitness?: true,
): Generator {
  return withFixedRoles({
    name: `records-${name}`,
    about,
    play,
    ...(hasWitness && { hasWitness }),
  });
}

function stop(round: Round, at: number): void {
  round.at(at, { kind: "vm-command", vm: "vm2", command: "stop", via: 1 });
}

const storedAlone = recordsCase(
  "stored-alone",
  "Only the master's disk takes a command, and the master then dies.",
  (round) => {
    const tokens = round.between(0.5, 1);
    for (const node of round.ids.slice(1)) round.diskFull(AT, node, tokens);
    stop(round, AT + 0.1);
    round.powerCut(AT + tokens - 0.01, 1, 12);
  },
);

/** Node 2 misses a command, and is elected because the master dies. */
function missCommand(round: Round): void {
  const tokens = round.between(1, 2);
  round.crash(AT, 2, "distributor", tokens + 0.1);
  stop(round, AT + 0.1);
  round.powerCut(AT + tokens, 1, 12);
}

const missed = recordsCase("missed", "The next master has missed a command.", missCommand);

const lostFile = recordsCase(
  "lost-file",
  "The next master has missed a command, and the only living host that stored it has lost its records.",
  (round) => {
    missCommand(round);
    round.loseState(AT + 0.9, 3, "records", 1.3);
  },
);

/** The master's evaluator freezes, so its distributor takes commands as if it were still master. */
function commandFrozenMaster(round: Round): void {
  round.pause(AT + 4, 1, "evaluator", 10);
  stop(round, AT + round.between(8, 9));
}

const staleMaster = recordsCase(
  "stale-master",
  "A master that does not know of its successor takes a command, and still reaches the third host.",
  (round) => {
    round.cut(AT + 4, 1, "both", [2], 12);
    commandFrozenMaster(round);
  },
);

const failedBarrier = recordsCase(
  "failed-barrier",
  "One of two hosts takes a command that it cannot commit with the witness. It dies, and the other returns.",
  (round) => {
    round.powerCut(AT, 2, 12);
    commandFrozenMaster(round);
    round.powerCut(AT + 11, 1, 14);
  },
  true,
);

export const recordsGenerators: readonly Generator[] = [
  storedAlone,
  missed,
  lostFile,
  staleMaster,
  failedBarrier,
];
