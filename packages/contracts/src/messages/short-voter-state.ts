/**
 * The short form of a voter state (ADR 72). It names the view without its
 * members, and has only the echoes that its receiver reads: its own, and those of the nodes outside the view, which a
 * master needs to fence them.
 */
import { z } from "zod";
import { type NodeId, NodeIdSchema } from "../cluster-config.ts";
import { compiled } from "../util/compiled.ts";
import {
  type CarriedVoterState,
  carryVoterState,
  EchoSchema,
  parseCarried,
  parseJsonOrNull,
  type ShortVoterState,
  ShortVoterStateSchema,
  VOTER_STATE_TEXT_MAX,
  type VoterState,
} from "./voter-state.ts";

export const EchoTextSchema = z.string().max(1024);

/** The short form as membership carries it, beside the whole one. Membership parses neither of the texts. */
export const CarriedShortFormSchema = z.object({
  /** Replaces the text of the whole form. It lacks the receiver's echo. */
  text: z.string().max(VOTER_STATE_TEXT_MAX),
  /** Receivers may have to answer, so they must not collect it into a batch. */
  isUrgent: z.boolean(),
  /** The nodes that may get the short form, each with its echo. */
  echoes: z.array(z.object({ node: NodeIdSchema, text: EchoTextSchema })),
});
export type CarriedShortForm = z.infer<typeof CarriedShortFormSchema>;

/** The part of the short form that all receivers share. */
export function shortFormOf(voterState: VoterState): ShortVoterState {
  const { term, number, members } = voterState.view;
  const inView = new Set(members.map(({ node }) => node));
  const echoes = voterState.echoes.filter(({ node }) => !inView.has(node));
  return { ...voterState, view: { term, number }, echoes };
}

export function isUrgentVoterState({ changed, master }: VoterState): boolean {
  return changed || master;
}

export function carryShortForm(voterState: VoterState, receivers: readonly NodeId[]): CarriedShortForm {
  return {
    text: carryVoterState(shortFormOf(voterState)).text,
    isUrgent: isUrgentVoterState(voterState),
    echoes: voterState.echoes
      .filter(({ node }) => receivers.includes(node))
      .map((echo) => ({ node: echo.node, text: JSON.stringify(echo) })),
  };
}

/** Returns null if a text does not match its schema. */
export function readShortVoterState(carried: CarriedVoterState, echoText: string): ShortVoterState | null {
  const shared = compiled(ShortVoterStateSchema).safeParse(parseCarried(carried));
  const echo = compiled(EchoSchema).safeParse(parseJsonOrNull(echoText));
  if (!shared.success || !echo.success) return null;
  shared.data.echoes.push(echo.data);
  return shared.data;
}
