/** Recognises the failure of a switch. Each host's journal shows only that its own link went down. */
import type { JournalRow } from "@quorate/journal-file";
import { isJoining } from "../incidents/rows.ts";
import { CAUSE_MS, SKEW_MS, TOGETHER_MS } from "../incidents/timing.ts";
import { ALL_CUT_OFF, type Cause, NOTICED_LATE_US } from "./cause.ts";
import { carrier } from "./local-causes.ts";
import { allPeersLost } from "./peer-causes.ts";
import { around, CAUSE_US, roleAfter } from "./rows.ts";

/** The causes that a single host diagnoses when in fact all hosts have lost their link. */
const LOCAL_VIEWS: readonly string[] = ["no-carrier", "cut-off", "handed-over", "peer-silent"];

/** A time in which a host had neither a link nor a peer. */
type Isolation = { fromMs: number; silences: JournalRow[] };

/** Returns the common cause in place of the one that `own` shows, if all hosts that can be asked lost their link together. */
export function withCommonOutage(
  cause: Cause | null,
  own: readonly JournalRow[],
  journals: readonly (readonly JournalRow[])[],
): Cause | null {
  if (cause === null || !LOCAL_VIEWS.includes(cause.kind) || journals.length < 2) return cause;
  const atMs = Math.min(...cause.rows.map(({ wallMs }) => wallMs));
  const mine = isolationAt(own, atMs);
  if (mine === null) return cause;
  const isCommon = journals.every((rows) => {
    const theirs = isolationAt(rows, mine.fromMs);
    return theirs !== null && Math.abs(theirs.fromMs - mine.fromMs) < TOGETHER_MS;
  });
  return isCommon ? { kind: "cut-off", phrase: ALL_CUT_OFF, isCommon: true, rows: mine.silences } : cause;
}

function isolationAt(rows: readonly JournalRow[], atMs: number): Isolation | null {
  const suspension = rows.findLast((row) => roleAfter(row) === "suspended" && row.wallMs < atMs + CAUSE_MS);
  if (suspension === undefined) return null;
  const near = around(rows, suspension, CAUSE_US, NOTICED_LATE_US);
  const [link, peers] = [carrier(near), allPeersLost(near, suspension)];
  const [down] = link?.rows ?? [];
  if (link?.kind !== "no-carrier" || down === undefined || peers === null) return null;
  const back = rows.slice(rows.indexOf(suspension)).find(isJoining);
  const untilMs = (back?.wallMs ?? Number.POSITIVE_INFINITY) + SKEW_MS;
  const isWithin = atMs > down.wallMs - TOGETHER_MS && atMs < untilMs;
  return isWithin ? { fromMs: down.wallMs, silences: peers.rows } : null;
}
