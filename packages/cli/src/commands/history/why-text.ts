import { accountText, clock, day, duration, type WhyAnswer, withoutMillis } from "@quorate/queries";
import type { JournalRow } from "@quorate/journal-file";
import type { Colors } from "../status/status-text.ts";
import { wrap } from "../../wrap.ts";

const WIDTH = 110;
const SUMMARY_INDENT = 8;
const DETAIL_INDENT = 11;

/** Formats the output of `quorate why`: cause, effect and current state. With `verbose`, the evidence follows. */
export function explanationText(answer: WhyAnswer, colors: Colors, verbose: boolean): string {
  const { summary, later, advice, lostRings, notes, readable } = answer;
  const line = (name: string, text: string) => field(`${name}:`, readable.text(text), SUMMARY_INDENT);
  const lines = [
    ...lostRings.flatMap((problem) => line("Fault", problem)),
    ...(lostRings.length === 0 ? [] : ["", "The last incident, which may have nothing to do with that:"]),
    ...line("Cause", summary.cause),
    ...line("Effect", summary.effect),
    ...(summary.now === null ? [] : line("Now", summary.now)),
    "",
    ...(later === null ? [] : line("Later", withoutMillis(later.sentence))),
    ...(advice === null ? [] : line("Advice", advice)),
    ...notes.flatMap((note) => line("Note", note)),
  ];
  if (!verbose) {
    // The cause is provisional while the journal of a host that was involved is missing.
    const missing = answer.accounts.filter(({ problem }) => problem !== null);
    lines.push(...missing.flatMap((account) => line("Note", accountText(account))));
    return `${[...lines, colors.faint("Add --verbose for the evidence.")].join("\n")}\n`;
  }
  if (lines.at(-1) !== "") lines.push("");
  return `${[...lines, ...details(answer), ...chains(answer, colors)].join("\n")}\n`;
}

function details({ explanation, accounts, away, wrongNow, tokenMs, readable }: WhyAnswer): string[] {
  const { decision, sentence, since, rule, otherwise } = explanation;
  const line = (name: string, text: string | null) =>
    text === null || text === "" ? [] : field(name, readable.text(text), DETAIL_INDENT);
  const at = `${day(decision.wallMs)} ${clock(decision.wallMs)}`;
  const mentionsToken = tokenMs !== null && /\btokens?\b/.test(`${rule} ${otherwise}`);
  return [
    ...line("Event", sentence),
    ...accounts.flatMap((account) => line("Other host", accountText(account))),
    ...away.flatMap(({ what, name, ms }) => line("Downtime", `${name ?? what}: ${duration(ms)}`)),
    ...line("Since", since),
    ...wrongNow.flatMap((problem) => line("Problem", problem)),
    ...line("Decision", `${at}, ${decision.service}: ${decision.message} (${decision.code})`),
    ...line("Facts", factsText(decision)),
    ...line("Rule", rule),
    ...line("Otherwise", otherwise),
    ...(mentionsToken ? line("Token", `${duration(tokenMs)} in this cluster (totem.token)`) : []),
  ];
}

function chains({ explanation, readable }: WhyAnswer, colors: Colors): string[] {
  const { decision, cause, before, after } = explanation;
  const causes = new Set(cause?.rows ?? []);
  const chain = (title: string, rows: readonly JournalRow[]) => {
    const lines = rows.map((row) => {
      const text = readable.text(rowText(row, decision));
      return causes.has(row) ? colors.bad(`> ${text}`) : `  ${text}`;
    });
    return rows.length === 0 ? [] : ["", title, ...lines];
  };
  const host = readable.host(decision.node);
  return [...chain(`Before, on ${host} (> marks the cause)`, before), ...chain(`After, on ${host}`, after)];
}

function rowText(row: JournalRow, decision: JournalRow): string {
  const when =
    day(row.wallMs) === day(decision.wallMs) ? clock(row.wallMs) : `${day(row.wallMs)} ${clock(row.wallMs)}`;
  return `${when}  ${row.service.padEnd(17)}  ${row.message}`;
}

function factsText(row: JournalRow): string {
  const facts = Object.entries(row.facts).map(([name, value]) => factText(name, value));
  if (row.old !== null || row.new !== null) facts.unshift(`${valueText(row.old)} -> ${valueText(row.new)}`);
  if (row.term !== null && row.facts["term"] === undefined) facts.push(`term ${row.term}`);
  if (row.view !== null) facts.push(`view ${row.view}`);
  if (row.config !== null) facts.push(`configuration ${row.config}`);
  return facts.length === 0 ? "none" : facts.join("; ");
}

/** Durations are stored in micro- or milliseconds, as their names say. */
function factText(name: string, value: unknown): string {
  const [, what, unit] =
    /^(silent|unheard|late|pause|away|took|lease|relocateAfter)(Us|Ms)$/.exec(name) ?? [];
  if (what === undefined || typeof value !== "number") return `${name} ${String(value)}`;
  return `${what} ${duration(unit === "Us" ? value / 1000 : value)}`;
}

export function valueText(value: unknown): string {
  if (value === null || value === undefined) return "none";
  return typeof value === "string" ? value : JSON.stringify(value);
}

function field(name: string, text: string, indent: number): string[] {
  const [first = "", ...rest] = wrap(text, WIDTH - indent);
  return [`${name.padEnd(indent)}${first}`, ...rest.map((line) => `${" ".repeat(indent)}${line}`)];
}
