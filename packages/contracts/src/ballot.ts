import { z } from "zod";
import { NodeIdSchema } from "./cluster-config.ts";
import { compiled } from "./compiled.ts";
import { VotersSchema } from "./voters.ts";

/** An instant or a duration in whole microseconds; instants are CLOCK_MONOTONIC of the node that wrote them. */
export const MicrosecondsSchema = z.int();

/** The kernel's boot id, 16 hex digits of it: changes with every boot, stays over a restart of our processes. */
export const BootIdSchema = z.string().regex(/^[0-9a-f]{16}$/);

export const TermSchema = z.int().min(0);

/** Names one ballot for ever: who built it is known from the envelope, this says in which boot and when. */
export const VoterStateNameSchema = z.object({ bootId: BootIdSchema, atUs: MicrosecondsSchema });
export type VoterStateName = z.infer<typeof VoterStateNameSchema>;

/** Names one content of the configuration register. Newer is the higher (term, version), term first. */
export const ConfigRefSchema = z.object({
  term: TermSchema,
  version: z.int().min(0),
  /** SHA-256 of the document's bytes, hex. */
  digest: z.string().regex(/^[0-9a-f]{64}$/),
});
export type ConfigRef = z.infer<typeof ConfigRefSchema>;

/** Negative when `left` is older than `right`, 0 when they name the same place in the register's order. */
export function compareConfigRefs(left: ConfigRef, right: ConfigRef): number {
  return left.term - right.term || left.version - right.version;
}

export const ViewMemberSchema = z.object({
  node: NodeIdSchema,
  /** The boot that is a member; null until the node was first seen. */
  bootId: BootIdSchema.nullable(),
});
export type ViewMember = z.infer<typeof ViewMemberSchema>;

/** The agreed set of members. A (term, number) has one content for ever. Members are sorted by node. */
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

/** What the sender knows of one peer's ballots; ages count from the first receipt, on the sender's clock. */
export const EchoSchema = z.object({
  node: NodeIdSchema,
  /** The newest ballot received from the peer. */
  received: VoterStateNameSchema.extend({ ageUs: MicrosecondsSchema }).nullable(),
  /** The newest ballot that the sender granted. */
  granted: VoterStateNameSchema.nullable(),
  /** Time since the sender's last grant to the peer, or since the sender started if it knows of none. */
  sinceLastGrantUs: MicrosecondsSchema,
});
export type Echo = z.infer<typeof EchoSchema>;

/**
 * Two hosts without a third vote (docs/adr/0042). `met`: the other one cannot lead without this one's vote, unless this one is
 * proved off. `off`: that was proved of the other one, and its vote is not waited for. `unknown`: neither, as after each boot.
 */
export const OtherHostSchema = z.enum(["unknown", "met", "off"]);
export type OtherHost = z.infer<typeof OtherHostSchema>;

/**
 * What a quorum-evaluator says to every other. Membership carries it unread (`CarriedVoterState`).
 * protocol.md, "Ballots, leases, promises".
 */
export const VoterStateSchema = z.object({
  node: NodeIdSchema,
  name: VoterStateNameSchema,
  /** Its content is new: an answer is wanted at once. An answer to it does not set this, or it would never end. */
  changed: z.boolean(),
  /** The sender's token: its promise lasts as long, so no lease may count on more. */
  tokenMs: z.int().min(1),
  term: TermSchema,
  /** Whom the sender voted for, or learnt to have won, in `term`. */
  follows: NodeIdSchema.nullable(),
  /** True while the sender holds the mastership of `term`. */
  master: z.boolean(),
  /** The newest term whose mastership or candidacy the sender gave up, and whom it would like next. */
  released: z
    .object({
      term: TermSchema,
      successor: NodeIdSchema.nullable(),
      /** Nodes that had the mastership in turn and could not serve: it goes to none of them again. */
      tried: z.array(NodeIdSchema),
    })
    .nullable(),
  /** The sender asks whether it could win `term`. Nothing is persisted for an answer. */
  preVote: z.object({ term: TermSchema }).nullable(),
  /** The sender's answer to somebody's preVote. */
  preVoteFor: z.object({ node: NodeIdSchema, term: TermSchema }).nullable(),
  view: ViewSchema,
  /** The sender learnt that it was removed from the view. */
  out: z.boolean(),
  /** The sender holds nothing that its placement does not give it, reported under this term and view. */
  clean: z.object({ term: TermSchema, viewTerm: TermSchema, viewNumber: z.int() }).nullable(),
  stored: ConfigRefSchema,
  /** From the master: what it knows to be committed. */
  committed: ConfigRefSchema.nullable(),
  /** Whether the sender could serve as master, and why not. */
  able: z.object({ ok: z.boolean(), code: z.string(), message: z.string() }),
  /** The sender lost its state: no vote, no grant, no place in any quorum. */
  amnesic: z.boolean(),
  /** The sender leaves: it asks to be removed from the view. */
  leaving: z.boolean(),
  /** Of two hosts without a third vote: how the sender stands to the other one. Absent: it goes by no such rule. */
  other: OtherHostSchema.optional(),
  /**
   * Term and version of the document that last changed who votes, with how much or by which token, up to `stored`. For who
   * stores that without those before it (docs/adr/0009). Absent: an earlier release.
   */
  votesSince: z.tuple([TermSchema, z.int().min(0)]).optional(),
  /** Whose quorum counts beside that of `stored`, for the same; absent: nobody's. */
  jointWith: z.array(VotersSchema).optional(),
  /** Sorted by node. */
  echoes: z.array(EchoSchema),
});
export type VoterState = z.infer<typeof VoterStateSchema>;

/** More than 64 nodes need; a longer one is not believed. */
export const VOTER_STATE_TEXT_MAX = 64 * 1024;

/**
 * A ballot as membership carries it: in the open what membership itself goes by, the rest a text that it never
 * reads. Only quorum-evaluators look into it, at one door (`readVoterState`).
 */
export const CarriedVoterStateSchema = z.object({
  node: NodeIdSchema,
  name: VoterStateNameSchema,
  leaving: z.boolean(),
  stored: ConfigRefSchema,
  text: z.string().max(VOTER_STATE_TEXT_MAX),
});
export type CarriedVoterState = z.infer<typeof CarriedVoterStateSchema>;

export function carryVoterState(voterState: VoterState): CarriedVoterState {
  const { node, name, leaving, stored } = voterState;
  // JSON leaves out what is undefined. A rest pattern would copy field by field, outside of compiled code.
  const rest = { ...voterState, node: undefined, name: undefined, leaving: undefined, stored: undefined };
  return { node, name, leaving, stored, text: JSON.stringify(rest) };
}

/** Null when the text has not the agreed form. */
export function readVoterState(carried: CarriedVoterState): VoterState | null {
  const { node, name, leaving, stored, text } = carried;
  let rest: unknown;
  try {
    rest = JSON.parse(text);
  } catch {
    return null;
  }
  if (typeof rest !== "object" || rest === null) return null;
  const parsed = compiled(VoterStateSchema).safeParse(Object.assign(rest, { node, name, leaving, stored }));
  return parsed.success ? parsed.data : null;
}
