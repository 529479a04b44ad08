/** The random choices of the twin test. They depend only on the seed and on the plain twin, so never on Quorate. Pure. */
import { createHash } from "node:crypto";
import { pick } from "../steps.ts";
import type { Facts } from "./facts.ts";
import { DISTURBANCES, OPERATIONS, type Situation, type TwinStep } from "./operations.ts";
import type { TwinStorage } from "./twin.ts";

export type RoundPlan = {
  /** It also names the round's VMs. */
  seed: number;
  storage: TwinStorage;
  /** Returns the steps from this number on that belong together, or none when the round is over. */
  next: (step: number, facts: Facts) => readonly TwinStep[];
};

export function chooser(key: string): Situation["one"] {
  let count = 0;
  return (...choices) =>
    pick(choices, createHash("sha256").update(`${key} ${count++}`).digest().readUInt32BE());
}

export function drawRound(seed: number, length: number): RoundPlan {
  return {
    seed,
    storage: seed % 2 === 0 ? "files" : "nbd",
    next: (step, facts) => (step > length ? [] : drawSteps({ facts, step, one: chooser(`${seed} ${step}`) })),
  };
}

function drawSteps(situation: Situation): TwinStep[] {
  const weighted = [...Object.values(OPERATIONS), ...DISTURBANCES]
    .filter(({ fits }) => fits(situation.facts))
    .flatMap((operation) => Array.from({ length: operation.weight }, () => operation));
  const steps = [situation.one(...weighted).steps(situation)].flat();
  return steps.map((step) => (typeof step === "string" ? { script: step } : step));
}
