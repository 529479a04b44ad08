import { connect } from "node:net";
import { join } from "node:path";
import {
  type AuditRecord,
  type Decision,
  FromJournalSchema,
  JOURNAL_FILE,
  JOURNAL_SOCKET,
  type ToJournal,
} from "@quorate/contracts";
import { asRows, inOrder, type JournalQuery, type JournalRow, readJournal } from "@quorate/journal-file";
import { ASK_LIMIT_MS } from "./bus-client.ts";

export interface JournalView {
  rows: JournalRow[];
  /** Why rows may be missing, or null if the result is complete. */
  problem: string | null;
}

/**
 * Reads the journal file, and adds the decisions that the journal service holds in memory because it could not write
 * them. This works without the bus and without any service. Throws what `readJournal` throws.
 */
export async function queryJournal(
  where: { stateDir: string; runDir: string },
  query: JournalQuery,
): Promise<JournalView> {
  const rows = readJournal(join(where.stateDir, JOURNAL_FILE), query);
  const { decisions, problem } = await askJournal(where.runDir);
  const wanted = decisions.filter(
    ({ wallMs, service, code }) =>
      query.codes?.includes(code) !== false &&
      wallMs >= (query.fromMs ?? 0) &&
      wallMs <= (query.untilMs ?? Number.POSITIVE_INFINITY) &&
      (query.services === undefined || query.services.length === 0 || query.services.includes(service)),
  );
  return { rows: inOrder([...rows, ...asRows(wanted, rows)]), problem };
}

export interface JournalAnswer {
  /** False if the service is not running or its answer is invalid. */
  answers: boolean;
  /** The decisions that are not on disk yet, oldest first. */
  decisions: Decision[];
  /** Why the service does not answer or cannot write to disk, or null if all is well. */
  problem: string | null;
}

/** Asks the journal service for its unwritten decisions. Never throws, and takes at most `ASK_LIMIT_MS`. */
export function askJournal(runDir: string): Promise<JournalAnswer> {
  return request(runDir, { kind: "ask" });
}

/** Returns whether the journal service has taken the record. Never throws, and takes at most `ASK_LIMIT_MS`. */
export async function addToAudit(runDir: string, record: AuditRecord): Promise<boolean> {
  return (await request(runDir, { kind: "audit", record })).answers;
}

function request(runDir: string, message: ToJournal): Promise<JournalAnswer> {
  return new Promise((resolve) => {
    const decisions: Decision[] = [];
    const socket = connect(join(runDir, JOURNAL_SOCKET));
    const end = (problem: string | null, answers = false) => {
      clearTimeout(limit);
      socket.destroy();
      resolve({ answers, decisions, problem });
    };
    const limit = setTimeout(() => end("the journal service does not answer"), ASK_LIMIT_MS);
    let rest = "";
    socket.setEncoding("utf8");
    socket.on("connect", () => socket.write(`${JSON.stringify(message)}\n`));
    socket.on("data", (text: string) => {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const parsed = FromJournalSchema.safeParse(parse(line));
        if (!parsed.success)
          return end("the journal service answers in a form that this version does not know");
        if (parsed.data.kind === "unwritten") decisions.push(parsed.data.decision);
        if (parsed.data.kind === "end") return end(parsed.data.problem, true);
      }
    });
    socket.on("error", () => end("the journal service does not run"));
    socket.on("close", () => end("the journal service does not answer"));
  });
}

function parse(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
