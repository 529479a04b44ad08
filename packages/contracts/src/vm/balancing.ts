/** Rebalancing, failback and the return after a drain. See docs/adr/0059-rebalance-by-single-live-migrations.md. */
import { z } from "zod";
import { type NodeId, NodeIdSchema } from "../cluster-config.ts";

/** The causes of a move that the VM can do without. Such a move is a live migration or does not happen. */
export const OptionalCauseSchema = z.enum(["rebalance", "failback", "undrain"]);
export type OptionalCause = z.infer<typeof OptionalCauseSchema>;

/** Why a VM was last moved. Its source writes this into the VM's record, so every later master knows it. */
export const MoveMarkSchema = z.object({
  /** `operator`, `drain` or an `OptionalCause`. It is a string, because a later version may know more causes. */
  cause: z.string(),
  to: NodeIdSchema,
  /** The drained host that the VM has left, and to which it has not been moved back. */
  drainedFrom: NodeIdSchema.optional(),
  /** The number of failbacks since the VM last ran on one host for a day. */
  failbacks: z.int().min(1).optional(),
  /** The VM has run on one host for a day since. */
  isOld: z.boolean().optional(),
});
export type MoveMark = z.infer<typeof MoveMarkSchema>;

export function isOptionalMove(mark: MoveMark | undefined): boolean {
  return OptionalCauseSchema.options.some((cause) => cause === mark?.cause);
}

/** What a request for an optional move rests on. `why` is a clause, such as `to even out the load`. */
export const MovePurposeSchema = z.object({
  cause: OptionalCauseSchema,
  from: NodeIdSchema,
  why: z.string().max(1000),
});
export type MovePurpose = z.infer<typeof MovePurposeSchema>;

/** Why a VM with `failback` is not on a host that it prefers. */
export const FailbackWaitSchema = z.object({
  to: NodeIdSchema,
  why: z.string(),
  inMs: z.int().min(0).optional().describe("When that ends by itself; missing: that is not known."),
});
export type FailbackWait = z.infer<typeof FailbackWaitSchema>;

/** The most live migrations in one plan of `quorate rebalance`. */
export const REBALANCE_MOVES_MAXIMUM = 100;

const LoadChangeSchema = z.object({ before: z.int(), after: z.int() });

export const PlannedMoveSchema = z.object({
  vm: z.string(),
  from: NodeIdSchema,
  to: NodeIdSchema,
  why: z.string(),
  fromPercent: LoadChangeSchema.describe("The load of the source."),
  toPercent: LoadChangeSchema.describe("The load of the target."),
  withDisks: z.literal(true).optional().describe("Its local disks go along."),
});
export type PlannedMove = z.infer<typeof PlannedMoveSchema>;

export const MovePlanSchema = z.object({
  moves: z.array(PlannedMoveSchema).describe("The live migrations, in the order in which they are made."),
  stays: z
    .array(z.object({ vm: z.string(), why: z.string(), isRefusedByHost: z.boolean().optional() }))
    .describe("The VMs that should move and cannot."),
  failbacks: z
    .array(FailbackWaitSchema.extend({ vm: z.string() }))
    .optional()
    .describe("Why the VMs of `moves` that have `failback` have not made that move by themselves."),
  hosts: z
    .array(LoadChangeSchema.extend({ node: NodeIdSchema }))
    .describe("The load of each host that takes VMs, in percent of its limit."),
  /** Why the plan is not longer. */
  end: z
    .enum(["even", "limit", "no-move", "tolerance", "effort"])
    .describe(
      "Why there are no more moves: the hosts are even, the limit is reached, no VM that may move would help, " +
        "fewer host failures would be survived, or that took too long to calculate.",
    ),
});
export type MovePlan = z.infer<typeof MovePlanSchema>;

/** The most combinations of failed hosts that are tried to find how many may fail. */
export const FAILURE_SETS_LIMIT = 60;

/** Returns the binomial coefficient: the number of subsets of size `count`. */
export function binomial(of: number, count: number): number {
  return count === 0 ? 1 : (binomial(of - 1, count - 1) * of) / count;
}

export function* subsets(ids: readonly NodeId[], count: number): Generator<NodeId[]> {
  if (count === 0) return void (yield []);
  for (const [index, id] of ids.entries()) {
    for (const rest of subsets(ids.slice(index + 1), count - 1)) yield [id, ...rest];
  }
}
