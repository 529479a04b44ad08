/**
 * An account is another host's own explanation of an incident. From outside, a dead host and a cut cable look alike,
 * but the host itself knows the difference once it can be asked.
 */
import type { Decision, NodeId } from "@quorate/contracts";
import { asRows, inOrder, type JournalRow } from "@quorate/journal-file";
import { adviceFor } from "./advice.ts";
import { type Explanation, explain } from "./explain.ts";
import type { Account } from "./schema.ts";
import { headlineOf, severitiesOf, incidents } from "./headlines.ts";
import { numberFact, peerOf } from "./rows.ts";

/** Causes that this host can only observe from outside. */
const REMOTE_CAUSES: readonly string[] = [
  "peer-silent",
  "peer-left",
  "peer-removed",
  "evaluator-silent",
  "one-way",
  "handed-over",
  // Whether the others still heard this host distinguishes a one-way fault from a full cut.
  "cut-off",
];

/** The maximum number of accounts. When a host has lost all its peers, they would all report the same. */
const MAX_ACCOUNTS = 2;

/** A host notices its own problem at most this long before the others miss it. */
const BEFORE_MS = 2000;

/** Returns the other hosts that the cause is about. */
export function hostsInvolved({ cause, decision }: Explanation): NodeId[] {
  if (cause === null || !REMOTE_CAUSES.includes(cause.kind)) return [];
  const nodes = cause.rows.map((row) => numberFact(row, "releasedBy") ?? peerOf(row));
  return [...new Set(nodes)]
    .filter((node) => node !== null)
    .filter((node) => node !== decision.node)
    .slice(0, MAX_ACCOUNTS);
}

/**
 * Returns the time from which other hosts' incidents belong to this one: just before those hosts were last heard, if
 * that is known.
 */
export function beganMs({ cause, decision }: Explanation): number {
  const heard = (cause?.rows ?? []).map((row) => row.wallMs - (numberFact(row, "silentMs") ?? 0));
  return Math.min(decision.wallMs, ...heard) - BEFORE_MS;
}

/** Builds a host's account from its decisions, whose times must already be converted to the local clock. */
export function accountOf(node: NodeId, decisions: readonly Decision[], sinceMs: number): Account {
  const rows: JournalRow[] = inOrder(asRows(decisions, []));
  const severities = severitiesOf(rows);
  const incident = incidents(rows, severities).find((each) => (each.at(-1)?.wallMs ?? 0) >= sinceMs);
  const headline = headlineOf(incident ?? [], severities);
  if (headline === null) return { node, sentence: null, cause: null, problem: null };
  const { sentence, cause } = explain(rows, headline);
  return {
    node,
    sentence,
    cause: cause === null ? null : { kind: cause.kind, phrase: cause.phrase },
    problem: null,
  };
}

/** Removes the guesses from the explanation once every host involved has given its account. */
export function withoutGuesses(explanation: Explanation, accounts: readonly Account[]): Explanation {
  const { cause } = explanation;
  const isCutFromAll =
    cause?.kind === "cut-off" &&
    accounts.length > 0 &&
    accounts.every((account) => account.cause?.kind === "cut-off");
  if (isCutFromAll) {
    const phrase = "no host heard any other: the network between them was down (a switch, or its power)";
    return { ...explanation, sentence: explanation.sentence.replace(cause.phrase, phrase) };
  }
  const areAllExplained = accounts.length > 0 && accounts.every(({ sentence }) => sentence !== null);
  if (!areAllExplained || cause?.sure === undefined) return explanation;
  return { ...explanation, sentence: explanation.sentence.replace(cause.phrase, cause.sure) };
}

/** Returns advice on preventing the cause. The cause that the affected host itself reports takes precedence. */
export function advise({ cause }: Explanation, accounts: readonly Account[]): string | null {
  const reportedKinds = [...accounts.map((account) => account.cause?.kind), cause?.kind];
  // A one-way fault goes first: the host that hears nothing reports a cut, but a peer that still hears it knows better.
  const kinds = reportedKinds.toSorted(
    (left, right) => Number(right === "one-way") - Number(left === "one-way"),
  );
  return kinds.map(adviceFor).find((advice) => advice !== null) ?? null;
}

export function accountText({ node, sentence, problem }: Account): string {
  if (problem !== null) return `Node ${node} itself may know more and cannot be asked now: ${problem}`;
  return `Node ${node} itself says: ${sentence ?? "nothing; it noticed nothing at that time."}`;
}
