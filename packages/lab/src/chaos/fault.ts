/** What a fault is: how it is done, what it excuses, what has to hold all the same. */
import { z } from "zod";
import { SampleSchema } from "../bench/results.ts";
import { DEFAULT_TOPOLOGY } from "../configuration.ts";
import { ConvergedSchema } from "../converged.ts";
import type { Injection } from "./injection.ts";
import { ReplaySchema } from "./recordings.ts";

/** Of every lab of chaos. */
export const CHAOS_TOKEN_MS = DEFAULT_TOPOLOGY.tokenMs;

/** Whom it strikes. `all`: everybody at once. */
export type Struck = "master" | "slave" | "all";

/**
 * What the fault excuses.
 * nothing: master, term and view stay. view: the node may leave the view and return. failover: besides, one change
 * of master. anything: shown, not judged.
 */
export type Excuse = "nothing" | "view" | "failover" | "anything";

/**
 * How the hosts are made. faketime: our processes' wall clock can be stepped. small-disk: 64 MB of state folder.
 * own-disk: the state folder is a file system that can be frozen. dual-stack: a cluster address of IPv6 too.
 * All but the plain ones have a second network between them, which does not carry the address.
 */
export type HostKind = "plain" | "faketime" | "small-disk" | "two-rings" | "own-disk" | "dual-stack";

/** A value of every sample that must not exceed the limit. */
export type Reach = { value: string; limit: number };

/** Who is asked: the struck node, or one that was not; what `kind: phrase` of the cause has to match. */
export type ExpectedCause = { asked: "struck" | "other"; kind: RegExp };

export type Fault = {
  /** `<family>-<whom>`. */
  name: string;
  title: string;
  struck: Struck;
  /** Samples wanted. */
  n: number;
  hosts: HostKind;
  /** There is nothing to strike without virtual machines. */
  needsGuests: boolean;
  /** Faults of one group share a lab and take turns. */
  group: string;
  /** So many samples on one lab, then a new one: who was removed often is kept out ever longer. */
  samplesPerLab: number;
  excuse: Excuse;
  /** At least so long after the fault is over before "converged" counts: later effects must have shown. */
  watchMs: number;
  reach: readonly Reach[];
  /** What `quorate why` has to say of it. Null: nothing is decided, so nothing is asked. */
  expectedCause: ExpectedCause | null;
  /** Does it and undoes it. It is in force from call to return, unless it says otherwise by `began` and `ended`. */
  inject: (injection: Injection) => Promise<unknown>;
};

export const ChaosSampleSchema = SampleSchema.extend({
  /** What was done, to whom, and when: wall clock, ms. */
  injected: z.object({
    fault: z.string(),
    node: z.int().nullable(),
    fromMs: z.number(),
    toMs: z.number(),
    details: z.array(z.string()),
  }),
  before: ConvergedSchema,
  /** Null: the cluster did not converge in time. */
  after: ConvergedSchema.nullable(),
  /** Who held the cluster address, in order of time. */
  holders: z.array(z.object({ host: z.int(), vip: z.string(), fromMs: z.number(), toMs: z.number() })),
  /** What `quorate why` said; null when it was not asked. */
  cause: z
    .object({
      asked: z.int(),
      expected: z.string(),
      /** The kind of cause that it named; null when it named none. */
      kind: z.string().nullable(),
      printed: z.string(),
      isRight: z.boolean(),
      /** What `quorate why` prints on a host that was not struck, for who only knows that something happened. */
      text: z.string().default(""),
    })
    .nullable(),
  /** What became of the recordings of all nodes; null when none were asked for. */
  replay: ReplaySchema.nullable().default(null),
});
export type ChaosSample = z.infer<typeof ChaosSampleSchema>;

/** A sample in which the observer itself stood still for longer is marked. */
const LATE_MS = 10;

export function isLate(sample: ChaosSample): boolean {
  return (sample.values["lateness_ms"] ?? 0) > LATE_MS;
}
