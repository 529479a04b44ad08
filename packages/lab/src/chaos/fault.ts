/** The definition of a fault: how it is injected, which reactions it allows, and which targets must still be met. */
import { z } from "zod";
import { SampleSchema } from "../bench/results.ts";
import { DEFAULT_TOPOLOGY } from "../configuration.ts";
import { ConvergedSchema } from "../cluster/converged.ts";
import type { Injection } from "./injection.ts";
import { ReplaySchema } from "./recordings.ts";

/** The token of every chaos lab. */
export const CHAOS_TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;

/** The node that the fault is injected into. `all` means every node at once. */
export type Victim = "master" | "slave" | "all";

/**
 * The reaction that a fault allows.
 * - nothing: master, term and view must not change.
 * - view: the node may leave the view and return.
 * - failover: in addition, the master may change once.
 * - anything: changes are displayed but not checked.
 */
export type AllowedReaction = "nothing" | "view" | "failover" | "anything";

/**
 * The host set-up that a fault needs.
 * - faketime: the wall clock of Quorate's processes can be stepped.
 * - small-disk: the state directory has 64 MB.
 * - own-disk: the state directory is a file system that can be frozen.
 * - dual-stack: there is also an IPv6 cluster address.
 *
 * All kinds except `plain` have a second ring, which does not carry the cluster address.
 */
export type HostKind = "plain" | "faketime" | "small-disk" | "two-rings" | "own-disk" | "dual-stack";

/** An upper limit for one value of every sample. */
export type Target = { value: string; limit: number };

/**
 * The node on which `quorate why` is run (the victim or another), and the pattern that the cause's `kind: phrase` must
 * match.
 */
export type ExpectedCause = { asked: "struck" | "other"; kind: RegExp };

export type Fault = {
  /** `<family>-<victim>`. */
  name: string;
  title: string;
  victim: Victim;
  /** The number of samples to take. */
  n: number;
  hosts: HostKind;
  /** True if the fault applies only to a lab with VMs. */
  needsGuests: boolean;
  /** Faults of one group share a lab and alternate. */
  group: string;
  /**
   * The number of samples after which the lab is rebuilt, because a node that is removed often is kept out longer each
   * time.
   */
  samplesPerLab: number;
  allows: AllowedReaction;
  /** The minimum time from the end of the fault until convergence counts, so that delayed effects are seen. */
  watchMs: number;
  targets: readonly Target[];
  /** What `quorate why` must report. Null if the fault leads to no decision, in which case the command is not run. */
  expectedCause: ExpectedCause | null;
  /** Injects and reverts the fault. The fault lasts from call to return, unless it calls `began` or `ended`. */
  inject: (injection: Injection) => Promise<unknown>;
};

export const ChaosSampleSchema = SampleSchema.extend({
  /** The fault, its victim and its wall-clock times in ms. */
  injected: z.object({
    fault: z.string(),
    node: z.int().nullable(),
    fromMs: z.number(),
    toMs: z.number(),
    details: z.array(z.string()),
  }),
  hasGuests: z.boolean(),
  before: ConvergedSchema,
  /** Null if the cluster did not converge in time. */
  after: ConvergedSchema.nullable(),
  /** The hosts that held the cluster address, in chronological order. */
  holders: z.array(z.object({ host: z.int(), vip: z.string(), fromMs: z.number(), toMs: z.number() })),
  /** The answer of `quorate why`, or null if it was not run. */
  cause: z
    .object({
      asked: z.int(),
      expected: z.string(),
      /** The kind of cause that it named, or null if it named none. */
      kind: z.string().nullable(),
      printed: z.string(),
      isRight: z.boolean(),
      /** The text that `quorate why` prints on a host other than the victim. */
      text: z.string().default(""),
    })
    .nullable(),
  /** The result of replaying all nodes' recordings, or null if recording was disabled. */
  replay: ReplaySchema.nullable().default(null),
});
export type ChaosSample = z.infer<typeof ChaosSampleSchema>;

/** A sample is marked as late if the observer's own probes were delayed by more than this. */
const LATE_MS = 10;

export function isLate(sample: ChaosSample): boolean {
  return (sample.values["lateness_ms"] ?? 0) > LATE_MS;
}
