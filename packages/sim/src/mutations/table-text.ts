import { type Mutation, seedsMax, whereOf } from "./mutation.ts";
import { isCaught, type Row } from "./run-table.ts";

/** The text for the column "caught by". */
export function outcomeOf(row: Row): string {
  if (row.failure !== null) return `failed: ${row.failure.split("\n")[0] ?? ""}`;
  if (row.caught === null) {
    const other = row.unexpected[0];
    return other === undefined ? "not caught" : `not caught; ${other.invariant} broke: ${other.message}`;
  }
  return row.caught.invariant;
}

/** Formats a result as one line for the terminal. */
export function lineOf(row: Row): string {
  const { mutation } = row;
  const columns = [
    (isCaught(row) ? "ok" : "MISS").padEnd(4),
    mutation.name.padEnd(40),
    whereOf(mutation).padEnd(34),
    outcomeOf(row).padEnd(9),
    `${row.seeds}/${seedsMax(mutation)} seeds`.padEnd(14),
    row.caught === null ? "" : `${row.caught.generator} seed ${row.caught.seed}, ${row.caught.nodes} nodes`,
    row.controls.length === 0 ? "" : `(${row.controls.length} seeds also fail without the mutation)`,
  ];
  return columns.join("  ").trimEnd();
}

const HEAD = `<!-- Written by \`npm run sim:mutations -- --write\`. Not to be edited by hand. -->

# What the simulator catches

A simulator that finds nothing proves little unless it can find bugs. Each mutation removes one safety check from the code
that Node.js loads (never on disk), and the simulator runs the mutated cluster until an invariant is violated. A mutation
that is not caught within its stated number of seeds fails \`npm run sim:mutations\`. Where one check backs up another,
both are removed together; the notes say so.

For every catch, the same seed is run with the check in place and must violate nothing. **†** marks the rules that were
added to the design because the first small model violated an invariant without them. "Seeds" gives the runs needed and
the runs allowed. INV-1 to INV-11 are the invariants of [the protocol](../protocol.md), LIVENESS the bounds on recovery, LOST a guest that goes back in time,
and CASE a directed case that asserts the rule itself.

`;

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replaceAll("\n", " ");
}

/** Generates docs/evidence/mutations.md. */
export function pageOf(
  all: readonly Row[],
  settled: readonly Mutation[],
  total: number,
  origin: string,
): string {
  const rows = all.filter((row) => row.mutation.settled === undefined);
  const lines = [
    "| mutation | the rule | where | caught by | seeds | generator |",
    "|---|---|---|---|---|---|",
    ...rows.map((row) =>
      [
        "",
        `\`${row.mutation.name}\``,
        cell(row.mutation.rule),
        cell(whereOf(row.mutation)),
        isCaught(row) ? outcomeOf(row) : `**${cell(outcomeOf(row))}**`,
        `${row.seeds}/${seedsMax(row.mutation)}`,
        row.caught === null ? "" : `${row.caught.generator}, ${row.caught.nodes} nodes`,
        "",
      ]
        .join(" | ")
        .trim(),
    ),
  ];
  const caught = rows.filter(isCaught).length;
  const untried = total - rows.length;
  const rest =
    untried === 0
      ? ""
      : ` ${untried} more have not been run to completion: \`npm run sim:mutations -- --missing\` continues with them.`;
  const share = caught === rows.length ? `All ${caught}` : `${caught} of ${rows.length}`;
  const summary = `${origin}. ${share} mutations were caught.${rest}\n\n`;
  const notes = rows
    .filter((row) => row.mutation.note !== undefined)
    .map((row) => `- \`${row.mutation.name}\`: ${row.mutation.note}`);
  const noted = notes.length === 0 ? "" : `\n## Notes\n\n${notes.join("\n")}\n`;
  const reasons = settled.map(
    (mutation) => `- \`${mutation.name}\` (${whereOf(mutation)}). ${mutation.rule} ${mutation.settled}`,
  );
  const left = reasons.length === 0 ? "" : `\n${SETTLED}${reasons.join("\n")}\n`;
  return `${HEAD}${summary}${lines.join("\n")}\n${noted}${left}`;
}

const SETTLED = `## Mutations that no invariant catches

The simulator does not catch these. Each entry says why: another check covers the case, the check protects something
that no invariant describes, or only a test outside the simulator reaches it.

`;
