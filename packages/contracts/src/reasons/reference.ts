/** Renders docs/reference/decisions.md from the tables of rules. generate.ts writes the file, and a test checks it. */
import { DECISION_RULES, type DecisionTable, SHARED_DECISIONS } from "./rules.ts";

function table(rules: DecisionTable): string[] {
  const rows = Object.entries(rules)
    .toSorted(([left], [right]) => left.localeCompare(right))
    .map(([code, { weight, rule }]) => `| \`${code}\` | ${weight} | ${rule.replaceAll("|", "\\|")} |`);
  return ["| code | weight | rule |", "|---|---|---|", ...rows, ""];
}

/** Renders each service's reason codes, with the rule behind each. */
export function decisionsMarkdown(): string {
  const sections = Object.entries(DECISION_RULES).flatMap(([service, rules]) => [
    `## ${service}`,
    "",
    ...table(rules),
  ]);
  return [
    "# Decisions and their rules",
    "",
    "<!-- Generated from packages/contracts/src/reasons by `node deploy/checks/generated.ts --write`. Do not edit. -->",
    "",
    "Each decision of a node's processes has a code. `quorate log` prints it in parentheses, and an event has it as `reason`.",
    "This page gives the rule behind each code. `quorate why --verbose` also says what would have led to another outcome.",
    "The codes are stable. Those that `quorate status` prints are under [problems](problems.md), and the [glossary](../glossary.md) defines the terms.",
    "",
    "| weight | what it is about |",
    "|---|---|",
    "| important | who is master, who serves, who was removed, what others changed |",
    "| notable | what happened to this node or to another one |",
    "| detail | how something came about; the journal forgets it first |",
    "",
    ...sections,
    "## Any process",
    "",
    ...table(SHARED_DECISIONS),
  ]
    .join("\n")
    .trimEnd()
    .concat("\n");
}
