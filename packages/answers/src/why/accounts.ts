/**
 * What another host says of the same time. From outside a dead host and a cut cable look alike; the host itself knows, once
 * it can be asked.
 */
import type { Decision, NodeId } from "@quorate/contracts";
import { asRows, inOrder, type JournalRow } from "@quorate/journal-file";
import { adviceFor } from "./advice.ts";
import { type Explanation, explain } from "./explain.ts";
import type { Account } from "./form.ts";
import { headlineOf, severitiesOf, incidents } from "./headlines.ts";
import { numberFact, peerOf } from "./rows.ts";

/** Causes that this host sees from outside only. */
const OF_OTHERS: readonly string[] = [
  "peer-silent",
  "peer-left",
  "peer-removed",
  "evaluator-silent",
  "one-way",
  "handed-over",
  // Whether the others still heard it tells a one-way fault from a cut.
  "cut-off",
];

/** Of a host that lost all others each of them would say the same. */
const ASKED_MOST = 2;

/** A host notices its own trouble before others miss it: by no more than this. */
const BEFORE_MS = 2000;

/** The hosts that the cause is about. */
export function hostsBehind({ cause, decision }: Explanation): NodeId[] {
  if (cause === null || !OF_OTHERS.includes(cause.kind)) return [];
  const nodes = cause.rows.map((row) => numberFact(row, "releasedBy") ?? peerOf(row));
  return [...new Set(nodes)]
    .filter((node) => node !== null)
    .filter((node) => node !== decision.node)
    .slice(0, ASKED_MOST);
}

/** From when on the others' own stories belong to it: since they were last heard, where that is known. */
export function beganMs({ cause, decision }: Explanation): number {
  const heard = (cause?.rows ?? []).map((row) => row.wallMs - (numberFact(row, "silentMs") ?? 0));
  return Math.min(decision.wallMs, ...heard) - BEFORE_MS;
}

/** `decisions` are that host's, dated by the clock of the one that asks. */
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

/** Without the guesses, when every host that they are about has told its side. */
export function toldByAll(explanation: Explanation, accounts: readonly Account[]): Explanation {
  const { cause } = explanation;
  const isCutFromAll =
    cause?.kind === "cut-off" &&
    accounts.length > 0 &&
    accounts.every((account) => account.cause?.kind === "cut-off");
  if (isCutFromAll) {
    const phrase = "no host heard any other: the network between them was down (a switch, or its power)";
    return { ...explanation, sentence: explanation.sentence.replace(cause.phrase, phrase) };
  }
  const isTold = accounts.length > 0 && accounts.every(({ sentence }) => sentence !== null);
  if (!isTold || cause?.sure === undefined) return explanation;
  return { ...explanation, sentence: explanation.sentence.replace(cause.phrase, cause.sure) };
}

/** Against the cause, as the host that it is about names it, where that is known. */
export function advise({ cause }: Explanation, accounts: readonly Account[]): string | null {
  const told = [...accounts.map((account) => account.cause?.kind), cause?.kind];
  // Whoever cannot hear takes that for a cut; who hears him all the same knows better.
  const kinds = told.toSorted((left, right) => Number(right === "one-way") - Number(left === "one-way"));
  return kinds.map(adviceFor).find((advice) => advice !== null) ?? null;
}

export function accountText({ node, sentence, problem }: Account): string {
  if (problem !== null) return `Node ${node} itself may know more and cannot be asked now: ${problem}`;
  return `Node ${node} itself says: ${sentence ?? "nothing; it noticed nothing at that time."}`;
}
