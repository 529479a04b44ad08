import type { Random } from "../random.ts";
import { adoption } from "./adoption.ts";
import { boundVms } from "./bound.ts";
import { commandGenerators } from "./commands.ts";
import { directed } from "./directed.ts";
import { diskMoves } from "./disk-moves.ts";
import { fullDisks } from "./full-disks.ts";
import type { Generator } from "./generator.ts";
import { leaseGrace } from "./lease-grace.ts";
import { liveChanges } from "./live-changes.ts";
import { vmGenerators } from "./vms.ts";
import { migrations } from "./migrations.ts";
import { mixed } from "./mixed.ts";
import { narrow } from "./narrow/index.ts";
import { recordsGenerators } from "./records.ts";
import { relocateAfter } from "./relocate-after.ts";
import { restarts } from "./restarts.ts";
import { ringZero } from "./ring-zero.ts";
import { slowSteps } from "./slow-steps.ts";
import { stalls } from "./stalls.ts";
import { storageGenerators } from "./storage.ts";
import { storedProofs } from "./stored-proofs.ts";
import { toolGenerators } from "./tools.ts";
import { twoHosts } from "./two-hosts.ts";
import { ungated } from "./ungated.ts";
import { witness } from "./witness.ts";

/** All generators. A seed draws one by weight. Names must stay stable because reports refer to them. */
export const GENERATORS: readonly Generator[] = [
  mixed,
  ...directed,
  ...narrow,
  ...vmGenerators,
  ...witness,
  ...twoHosts,
  ...relocateAfter,
  ...storageGenerators,
  ...slowSteps,
  ...commandGenerators,
  ...stalls,
  ...toolGenerators,
  ...leaseGrace,
  ...ringZero,
  ...migrations,
  ...diskMoves,
  ...fullDisks,
  ...ungated,
  ...storedProofs,
  ...adoption,
  ...boundVms,
  ...liveChanges,
  ...recordsGenerators,
  ...restarts,
];

export function generatorNamed(name: string): Generator | undefined {
  return GENERATORS.find((generator) => generator.name === name);
}

export function drawGenerator(random: Random): Generator {
  const total = GENERATORS.reduce((sum, generator) => sum + generator.weight, 0);
  let left = random.next() * total;
  for (const generator of GENERATORS) {
    left -= generator.weight;
    if (left < 0) return generator;
  }
  return mixed;
}
