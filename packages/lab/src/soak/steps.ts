/** The random choices of the soak test's administrator. Pure: a seed gives the same steps everywhere. */
import { createHash } from "node:crypto";
import { TOOL_MODES, type ToolMode } from "./world.ts";

/** How often each kind is drawn, relative to the others. */
const WEIGHTS = {
  define: 7,
  start: 3,
  stop: 2,
  forget: 4,
  rename: 2,
  move: 3,
  "interrupted-move": 3,
  policy: 2,
  rules: 4,
  hang: 2,
  several: 2,
  rebalance: 2,
  mistake: 2,
  unmanaged: 6,
  virsh: 3,
  limit: 2,
  drain: 1,
  "master-move": 1,
  backup: 1,
  crash: 2,
  "power-cut": 3,
  partition: 1,
  blip: 1,
  heal: 4,
  disk: 6,
  "by-hand": 4,
  blackout: 1,
  "tool-power": 6,
  "tool-edit": 9,
  "power-command": 3,
} as const;

export type StepKind = keyof typeof WEIGHTS;
export const STEP_KINDS = Object.keys(WEIGHTS) as StepKind[];

export function kindsOf(mode: ToolMode): StepKind[] {
  return STEP_KINDS.filter((kind) => mode === "follow" || !kind.startsWith("tool-"));
}

/** The tests pin seeds that are drawn from these kinds. */
const DEFAULT_KINDS = kindsOf("ignore").filter((kind) => kind !== "power-command");

/** It has a hash of its own, so a seed's steps are the same whether its mode is drawn or given. */
export function drawMode(seed: number): ToolMode {
  return pick(TOOL_MODES, createHash("sha256").update(`${seed} libvirt-tools`).digest().readUInt8());
}

/**
 * A step does not depend on the steps before it, so any of them can be left out when a sequence is shrunk. Its numbers
 * choose among whatever hosts, VMs and variants there are when it is its turn.
 */
export type Step = { kind: StepKind; host: number; target: number; guest: number; variant: number };

export const HEAL: Step = { kind: "heal", host: 0, target: 0, guest: 0, variant: 0 };

/**
 * The kinds of steps in one round: about half of them (swarm testing). With all kinds in every round, the commonest
 * fault ends each round before a rarer one can show, and steps that undo each other never build up a deep state.
 */
export function drawKinds(seed: number, allowed: readonly StepKind[]): StepKind[] {
  const isDrawn = (kind: StepKind) =>
    createHash("sha256").update(`${seed} ${kind}`).digest().readUInt8() < 128;
  return allowed.filter((kind) => kind === "heal" || isDrawn(kind));
}

export function drawSteps(seed: number, count: number, kinds: readonly StepKind[] = DEFAULT_KINDS): Step[] {
  const weighted = kinds.flatMap((kind) => Array.from({ length: WEIGHTS[kind] }, () => kind));
  return Array.from({ length: count }, (_, index) => {
    const bytes = createHash("sha256").update(`${seed} ${index}`).digest();
    const draw = (place: number) => bytes.readUInt16BE(2 * place);
    return {
      kind: pick(weighted, draw(0)),
      host: draw(1),
      target: draw(2),
      guest: draw(3),
      variant: draw(4),
    };
  });
}

export function pick<Choice>(choices: readonly Choice[], number: number): Choice {
  const choice = choices[number % choices.length];
  if (choice === undefined) throw new Error("there is nothing to choose from");
  return choice;
}
