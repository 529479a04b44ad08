import { setTimeout as delay } from "node:timers/promises";
import {
  clock,
  day,
  locateNode,
  queryJournal,
  nodeIdOf,
  type NodeDirs,
  type Readable,
  readableFor,
  runningConfiguration,
} from "@quorate/queries";
import { peerOf } from "@quorate/queries/incidents";
import { AUDIT_CODES, type DecisionWeight } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Output, colorsFor } from "../../output.ts";
import type { Colors } from "../status/status-text.ts";
import { valueText } from "./why-text.ts";

export interface JournalLogOptions {
  limit: number;
  sinceMs?: number | undefined;
  /** Shows only rows about this node. A row is about the peer that it names, or else about the node that wrote it. */
  node?: string | undefined;
  services: readonly string[];
  level: DecisionWeight;
  /** Shows the audit trail, whatever the weight of its rows. */
  audit?: boolean | undefined;
  follow?: boolean | undefined;
  json?: boolean | undefined;
}

export const LEVELS: readonly DecisionWeight[] = ["detail", "notable", "important"];
const FOLLOW_EVERY_MS = 500;
/** How many rows are read at once. It is far more than are shown, because the filters are applied afterwards. */
const SCAN_ROWS = 20_000;

/** Prints this node's decisions and their reasons, one per line, oldest first. With `follow` it runs until a signal. */
export async function showJournal(
  output: Output,
  paths: NodeDirs,
  options: JournalLogOptions,
): Promise<void> {
  const where = locateNode(paths);
  const colors = colorsFor(output);
  const config = runningConfiguration(where.stateDir);
  const node = options.node === undefined ? null : nodeIdOf(options.node, config);
  const isWanted = (row: JournalRow) =>
    (options.audit === true || LEVELS.indexOf(row.weight) >= LEVELS.indexOf(options.level)) &&
    (node === null || (peerOf(row) ?? row.node) === node);
  const query = {
    limit: Math.max(SCAN_ROWS, options.limit),
    ...(options.audit === true ? { codes: AUDIT_CODES } : {}),
    services: options.services,
    ...(options.sinceMs === undefined ? {} : { fromMs: options.sinceMs }),
  };
  const { rows, problem } = await queryJournal(where, query);
  const readable = readableFor(config, [rows]);
  const print = (row: JournalRow) =>
    output.write(options.json === true ? `${JSON.stringify(row)}\n` : journalLine(row, readable, colors));
  for (const row of rows.filter(isWanted).slice(-options.limit)) print(row);
  if (problem !== null) output.writeError(`quorate: the journal may be incomplete: ${problem}\n`);
  const seen = new Set(rows.map(({ run, seq }) => `${run} ${seq}`));
  let newestId = Math.max(0, ...rows.map(({ id }) => id));
  while (options.follow === true) {
    await delay(FOLLOW_EVERY_MS);
    // The reads overlap, because rows that were buffered in memory get their ids in the file later.
    const { rows: more } = await queryJournal(where, { ...query, afterId: Math.max(0, newestId - 100) });
    for (const row of more) {
      const name = `${row.run} ${row.seq}`;
      if (seen.has(name)) continue;
      seen.add(name);
      newestId = Math.max(newestId, row.id);
      if (isWanted(row)) print(row);
    }
  }
}

/** Formats a row as one line: time, service, message, changed value and code. */
function journalLine(row: JournalRow, readable: Readable, colors: Colors): string {
  const changed = row.event === null || (row.old === null && row.new === null) ? "" : ` [${change(row)}]`;
  const line = `${day(row.wallMs)} ${clock(row.wallMs)}  ${row.service.padEnd(18)} ${readable.text(row.message)}${changed} (${row.code})`;
  switch (row.weight) {
    case "important":
      return `${colors.bad(line)}\n`;
    case "notable":
      return `${line}\n`;
    case "detail":
      return `${colors.faint(line)}\n`;
  }
}

function change(row: JournalRow): string {
  const name = row.event?.replace(/^[a-z]+\./, "").replaceAll("_", " ") ?? "";
  const isShort = (value: unknown) => typeof value !== "object" || value === null;
  return isShort(row.old) && isShort(row.new)
    ? `${name}: ${valueText(row.old)} -> ${valueText(row.new)}`
    : name;
}
