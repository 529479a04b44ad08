import type { Caught } from "./run-mutation.ts";

/** Formats the results of a run as a Markdown table. */
export function tableOf(rows: readonly Caught[]): string {
  const cells = rows.map(({ mutation: { name, rule, note }, finding, seedsRun }) => [
    name,
    note === undefined ? rule : `${rule} ${note}`,
    finding.invariant,
    finding.attempt.generator,
    `${finding.seed}`,
    `${seedsRun}`,
  ]);
  const head = ["mutation", "rule", "caught by", "generator", "seed", "seeds tried"];
  return [head, head.map(() => "---"), ...cells]
    .map((row) => `| ${row.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |\n`)
    .join("");
}
