/** Renders docs/reference/decisions.md from the tables of rules. generate.ts writes the file, and a test checks it. */
import { DECISION_RULES, type DecisionTable, SHARED_DECISIONS, STATUS_FINDINGS } from "./rules.ts";

function table(rules: DecisionTable): string[] {
  const cell = (text: string) => text.replaceAll("|", "\\|");
  return [
    "| code | weight | rule | otherwise |",
    "|---|---|---|---|",
    ...Object.keys(rules)
      .toSorted((left, right) => left.localeCompare(right))
      .map((code) => {
        const rule = rules[code];
        return `| \`${code}\` | ${rule?.weight ?? ""} | ${cell(rule?.rule ?? "")} | ${cell(rule?.otherwise ?? "")} |`;
      }),
    "",
  ];
}

/** Renders each service's reason codes, with the rule behind each and what would have changed the outcome. */
export function decisionsMarkdown(): string {
  const sections = Object.entries(DECISION_RULES).flatMap(([service, rules]) => [
    `## ${service}`,
    "",
    ...table(rules),
  ]);
  return [
    "# Decisions and their rules",
    "",
    "<!-- Generated from packages/contracts/src/reasons (`npm run generate` there); do not edit. -->",
    "",
    "Each decision of a node's processes has a code. `quorate log` prints it in parentheses, and an event has it as `reason`.",
    "`quorate why` prints the rule that was applied, and what would have led to another outcome. What *token*, *quorum*,",
    "*lease* and the other words mean: the [glossary](../glossary.md).",
    "",
    "Codes are in capitals. Those of membership have hyphens instead; those of the supervisor, of operators' changes and of",
    "`quorate status` are in small letters with underscores. Search for them as they are written here: they do not change.",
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
    "## What `quorate status` finds",
    "",
    "It lists these as problems, beside the codes above. *Otherwise* is what ends it.",
    "",
    ...table(STATUS_FINDINGS),
  ]
    .join("\n")
    .trimEnd()
    .concat("\n");
}
