import { z } from "zod";
import { ReceivedCodeSchema } from "./reason.ts";
import { NodeIdSchema } from "../cluster-config.ts";
import { compiled } from "../util/compiled.ts";
import { VotersSchema } from "../voters.ts";

/** An instant or a duration in whole microseconds; instants are CLOCK_MONOTONIC of the node that wrote them. */
export const MicrosecondsSchema = z.int();

/** The first 16 hex digits of the kernel's boot id. It changes with every boot, but not when Quorate restarts. */
export const BootIdSchema = z.string().regex(/^[0-9a-f]{16}$/);

export const TermSchema = z.int().min(0);

/**
 * Identifies one voter state of a node by the boot and the instant in which it was built. The enclosing message names
 * the node.
 */
export const VoterStateNameSchema = z.object({ bootId: BootIdSchema, atUs: MicrosecondsSchema });
export type VoterStateName = z.infer<typeof VoterStateNameSchema>;

/** Identifies one config revision. Revisions are ordered by term, then by version. */
export const ConfigRefSchema = z.object({
  term: TermSchema,
  version: z.int().min(0),
  /** The SHA-256 of the revision's bytes, in hex. */
  digest: z.string().regex(/^[0-9a-f]{64}$/),
});
export type ConfigRef = z.infer<typeof ConfigRefSchema>;

/** Returns a negative number if `left` is older than `right`, and 0 if both have the same term and version. */
export function compareConfigRefs(left: ConfigRef, right: ConfigRef): number {
  return left.term - right.term || left.version - right.version;
}

export const ViewMemberSchema = z.object({
  node: NodeIdSchema,
  /** Membership belongs to one boot of the node. This is null until the node is first seen. */
  bootId: BootIdSchema.nullable(),
});
export type ViewMember = z.infer<typeof ViewMemberSchema>;

/** The agreed set of members, sorted by node. The content of a (term, number) never changes. */
export const ViewSchema = z.object({
  term: TermSchema,
  number: z.int().min(0),
  members: z.array(ViewMemberSchema),
});
export type View = z.infer<typeof ViewSchema>;

export function compareViews(
  left: { term: number; number: number },
  right: { term: number; number: number },
): number {
  return left.term - right.term || left.number - right.number;
}

/**
 * The sender's acknowledgement of one peer's voter states. Ages count from the first receipt, on the sender's clock.
 */
export const EchoSchema = z.object({
  node: NodeIdSchema,
  /** The newest voter state received from the peer. */
  received: VoterStateNameSchema.extend({ ageUs: MicrosecondsSchema }).nullable(),
  /** The peer's newest voter state for which the sender granted a node lease. */
  granted: VoterStateNameSchema.nullable(),
  /** Time since the sender's last grant to the peer, or since the sender started if it knows of none. */
  sinceLastGrantUs: MicrosecondsSchema,
});
export type Echo = z.infer<typeof EchoSchema>;

/**
 * How one host of a two-node cluster without a third vote regards the other (docs/adr/0042).
 * - `met`: the other host cannot become master without this host's vote, unless this host is proved to be off.
 * - `off`: the other host is proved to be off, so its vote is not needed.
 * - `unknown`: neither holds, as after every boot.
 */
export const OtherHostSchema = z.enum(["unknown", "met", "off"]);
export type OtherHost = z.infer<typeof OtherHostSchema>;

/**
 * The state that a quorum-evaluator sends to all others in each heartbeat. Membership carries it without parsing it
 * (`CarriedVoterState`). See docs/protocol.md, "Leases and promises".
 */
export const VoterStateSchema = z.object({
  node: NodeIdSchema,
  name: VoterStateNameSchema,
  /**
   * The content has changed, so peers should reply at once. A reply does not set this, or the exchange would never end.
   */
  changed: z.boolean(),
  /** The sender's token. Its promises last that long, so no lease may rely on a longer one. */
  tokenMs: z.int().min(1),
  term: TermSchema,
  /** The node that the sender voted for in `term`, or that it knows to have won that term. */
  follows: NodeIdSchema.nullable(),
  /** True while the sender holds the mastership of `term`. */
  master: z.boolean(),
  /** The newest term in which the sender gave up its mastership or candidacy, and its preferred successor. */
  released: z
    .object({
      term: TermSchema,
      successor: NodeIdSchema.nullable(),
      /** Nodes that were master one after another and could not serve. The role is not handed to them again. */
      tried: z.array(NodeIdSchema),
    })
    .nullable(),
  /** The sender asks whether it could win `term`. Voters answer without persisting anything. */
  preVote: z.object({ term: TermSchema }).nullable(),
  /** The sender's answer to another node's `preVote`. */
  preVoteFor: z.object({ node: NodeIdSchema, term: TermSchema }).nullable(),
  view: ViewSchema,
  /** The sender knows that it was removed from the view. */
  out: z.boolean(),
  /** The term and view under which the sender has found that it runs nothing that is not placed on it. */
  clean: z.object({ term: TermSchema, viewTerm: TermSchema, viewNumber: z.int() }).nullable(),
  stored: ConfigRefSchema,
  /** Set by the master: the newest config revision that it knows to be committed. */
  committed: ConfigRefSchema.nullable(),
  /** Whether the sender is eligible to be master and, if not, why. */
  able: z.object({ ok: z.boolean(), code: ReceivedCodeSchema, message: z.string() }),
  /** The sender has lost its stored votes, so it does not vote, grant leases or count towards a quorum. */
  amnesic: z.boolean(),
  /** The sender is shutting down and asks to be removed from the view. */
  leaving: z.boolean(),
  /** How the sender regards the other host of a two-node cluster. It is absent if the two-node rule does not apply. */
  other: OtherHostSchema.optional(),
  /**
   * The term and version of the last config revision, up to `stored`, that changed the voters, their votes or the
   * token. A node needs it when it stores `stored` without the revisions before it (docs/adr/0009).
   */
  votesSince: z.tuple([TermSchema, z.int().min(0)]),
  /**
   * Earlier sets of voters whose quorum is still required beside that of `stored`, for the same purpose. Absent means
   * none.
   */
  jointWith: z.array(VotersSchema).optional(),
  /** One for each other node. The short form has only the receiver's and those of the nodes outside `view`. */
  echoes: z.array(EchoSchema),
});
export type VoterState = z.infer<typeof VoterStateSchema>;

/** The short form names the view without its members. See `short-voter-state.ts`. */
export const ShortVoterStateSchema = VoterStateSchema.extend({ view: ViewSchema.omit({ members: true }) });
export type ShortVoterState = z.infer<typeof ShortVoterStateSchema>;

/** This is more than a cluster of 64 nodes needs. A longer text is rejected. */
export const VOTER_STATE_TEXT_MAX = 64 * 1024;

/**
 * A voter state as membership carries it. The fields that membership needs are in the clear, and the rest is opaque
 * text. Only the quorum-evaluator parses that text, in `readVoterState`.
 */
export const CarriedVoterStateSchema = z.object({
  node: NodeIdSchema,
  name: VoterStateNameSchema,
  leaving: z.boolean(),
  stored: ConfigRefSchema,
  text: z.string().max(VOTER_STATE_TEXT_MAX),
});
export type CarriedVoterState = z.infer<typeof CarriedVoterStateSchema>;

export function carryVoterState(voterState: VoterState | ShortVoterState): CarriedVoterState {
  const { node, name, leaving, stored } = voterState;
  // JSON.stringify omits undefined fields. A rest pattern would be slower: V8 copies it field by field, outside
  // compiled code.
  const rest = { ...voterState, node: undefined, name: undefined, leaving: undefined, stored: undefined };
  return { node, name, leaving, stored, text: JSON.stringify(rest) };
}

/** Returns null if the text does not match the schema. */
export function readVoterState(carried: CarriedVoterState): VoterState | null {
  const parsed = compiled(VoterStateSchema).safeParse(parseCarried(carried));
  return parsed.success ? parsed.data : null;
}

/** Joins the text and the clear fields, without validating them. The clear fields win. */
export function parseCarried({ node, name, leaving, stored, text }: CarriedVoterState): unknown {
  const rest = parseJsonOrNull(text);
  return typeof rest === "object" && rest !== null
    ? Object.assign(rest, { node, name, leaving, stored })
    : null;
}

export function parseJsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
