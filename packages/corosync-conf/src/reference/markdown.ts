import { CONFIG_REFERENCE, REFERENCE_SECTIONS } from "./reference.ts";
import type { ReferenceKey, ReferenceSection } from "./types.ts";
import { RESTART_MS, TOKEN_MINIMUM_MS, TOKEN_RESTART_MS, timingOf } from "../timing.ts";
import { expectation, type ValueType } from "../values/value-types.ts";

const INTRODUCTION = `# Configuration reference

<!-- Generated from packages/corosync-conf/src/reference by \`node deploy/checks/generated.ts --write\`. Do not edit. -->

The configuration is one file, \`/etc/quorate/cluster.conf\`, which is the same on every node. It has the grammar of
corosync.conf, and an existing corosync.conf works as it is. Only the list of nodes is required. The manual shows how to
[change the configuration](../manual/change-configuration.md).

\`quorate config check FILE\` lists every error in a file, with its line, column and remedy. It exits with 78 if a node
would not start with that file. \`quorate config show --effective\` prints every value in force, and where it comes from.

## Syntax

- Each line is a comment, \`section {\`, \`}\` or \`key: value\`. Blanks and tabs around these do not matter. A section on
  one line, such as \`node { nodeid: 1 }\`, is refused.
- A comment begins with \`#\` and needs its own line. After a value, \`#\` and the rest of the line are part of the value,
  as in corosync, and you get a warning.
- A value may contain blanks, \`:\`, \`#\` and \`}\`. It cannot contain \`{\`, which always starts a section.
- Repeated sections are merged, except those that describe one item each, such as \`node\`. A key that is given twice
  with different values is refused.
- Numbers are whole and decimal. Durations are in milliseconds, and have no unit. A duration that looks like seconds,
  such as \`shutdown_grace: 60\`, still counts as milliseconds, and you get a warning.
- A boolean is \`on\`, \`yes\`, \`1\` or \`true\`, or else \`off\`, \`no\`, \`0\` or \`false\`.
- Do not quote values. A number, an address or a keyword in quotes is refused. Quotes and invisible blanks around a name,
  an interface or a text for another program are removed, with a warning. They are kept in \`command\`, where the shell
  reads them, and in \`cluster_name\`, because a running cluster must not change its name.
- Unknown sections and keys are kept, and have no effect. You get a warning if the name looks misspelt or is in a
  section that only Quorate reads, and otherwise a note.
- When Quorate changes a value, it keeps the rest of the file byte for byte, including comments and line endings. If
  the file has \`version: 2\`, \`corosync -t\` accepts the result.

## What is refused

| subject | a file is refused if |
| --- | --- |
| values | its syntax is broken, or a value has the wrong type or is out of range |
| nodes | it has no node or two node lists, a node lacks \`nodeid\` or \`ring0_addr\`, an id or an address occurs twice, or all nodes have \`prio: 0\` |
| rings | the nodes use different ring numbers, a ring mixes IPv4 and IPv6, or a ring has two \`interface\` sections |
| votes and timing | all nodes together would have no quorum, or the timing is unsafe |
| cluster addresses | one occurs twice, belongs to a node, or is not an address that a host can have |
| the managed service | it has both \`unit\` and \`command\`, or neither; a port is missing, occurs twice or belongs to the message servers |
| corosync's features | it has \`two_node\` without a power device for each node, or it needs a quorum \`device\` to survive the loss of one node |

In the last case the cluster would stop at a failure that the file is meant to survive. Add a witness or power devices,
or delete the setting.

You get only a warning if the failure of one node would stop the cluster, as with a single node, or with two nodes and no
third vote. Such a cluster is safe, but not highly available.
`;

/** Renders the whole of docs/reference/configuration.md. */
export function renderReference(): string {
  const parts = [INTRODUCTION, timingTable(), "## Sections and keys\n"];
  for (const section of REFERENCE_SECTIONS) {
    const rows = CONFIG_REFERENCE.filter((row) => row.section === section.section);
    const honoured = rows.filter((row) => row.use === "honoured");
    if (section.use === "honoured" && honoured.length > 0) parts.push(sectionTable(section, honoured));
  }
  parts.push(notHonouredTable(), ignoredTable());
  return `${parts.join("\n").trimEnd()}\n`;
}

function timingTable(): string {
  const tokens = [TOKEN_MINIMUM_MS, 300, TOKEN_RESTART_MS, 1000, 3000];
  const timings = tokens.map(timingOf);
  const cells = (label: string, value: (timing: (typeof timings)[number]) => number): string =>
    tableRow([label, ...timings.map((timing) => `${Math.round(value(timing) * 10) / 10}`)]);
  return [
    "## What follows from `token`, in milliseconds",
    "",
    tableRow(["", ...tokens.map((tokenMs) => `T = ${tokenMs}`)]),
    tableRow(["---", ...tokens.map(() => "---:")]),
    cells("heartbeat interval: T/10", ({ heartbeatMs }) => heartbeatMs),
    cells("lease: T less 1 % for clock error", ({ leaseMs }) => leaseMs),
    cells("margin M for a late renewal of the gate: max(20, T/20)", ({ permitMs }) => permitMs),
    cells("shortest safe lease: 4 * T/10 + 2 * M + 20", ({ leaseNeedMs }) => leaseNeedMs),
    cells("longest gap of the address after the master's death: 1.3 T", ({ tokenMs }) => tokenMs * 1.3),
    "",
    `T is the token. A lease must outlast two lost heartbeats and the renewal that follows them, so the smallest token is ${TOKEN_MINIMUM_MS}.`,
    "Just before a renewal, the gate has the lease minus T/4, M and 20 ms left.",
    `With a token of ${TOKEN_RESTART_MS} or more, that covers the restart of a crashed Quorate process, which takes up to ${RESTART_MS} ms on a slow host.`,
    "[Sizing](sizing.md#choose-the-token) says how to choose the token.",
    "",
  ].join("\n");
}

function sectionTable(section: ReferenceSection, rows: readonly ReferenceKey[]): string {
  const title = section.section === "" ? "Outside of all sections" : `\`${section.section}\``;
  const lines = [
    `### ${title}`,
    "",
    section.description,
    "",
    tableRow(["key", "value", "default", "meaning"]),
    tableRow(["---", "---", "---", "---"]),
    ...rows.map((row) => tableRow([keyCell(row), valueCell(row.type), defaultCell(row), meaningCell(row)])),
    "",
  ];
  return lines.join("\n");
}

function notHonouredTable(): string {
  const keys = CONFIG_REFERENCE.filter((row) => row.use === "notHonoured");
  const sections = REFERENCE_SECTIONS.filter((row) => row.use === "notHonoured");
  return [
    "## Features of corosync that Quorate lacks",
    "",
    "`quorate check` and `quorate status` report these settings as `not_honoured`. Ignoring them never endangers data.",
    "",
    tableRow(["setting", "what it does in corosync", "the effect of ignoring it"]),
    tableRow(["---", "---", "---"]),
    ...keys.map((row) => tableRow([`\`${row.section}.${row.key}\``, row.description, row.tradeOff ?? ""])),
    ...sections.map((row) => tableRow([`\`${row.section} { … }\``, row.description, row.ignoring ?? ""])),
    "",
  ].join("\n");
}

function ignoredTable(): string {
  const byDescription = new Map<string, string[]>();
  for (const row of CONFIG_REFERENCE.filter((candidate) => candidate.use === "ignored")) {
    const name = row.section === "" ? row.key : `${row.section}.${row.key}`;
    byDescription.getOrInsert(row.description, []).push(`\`${name}\``);
  }
  const sections = REFERENCE_SECTIONS.filter((row) => row.use === "ignored");
  return [
    "## Settings of corosync that have no effect",
    "",
    tableRow(["setting", "why"]),
    tableRow(["---", "---"]),
    ...[...byDescription].map(([description, names]) => tableRow([names.join(", "), description])),
    ...sections.map((row) => tableRow([`\`${row.section} { … }\``, row.description])),
    "",
  ].join("\n");
}

function keyCell(row: ReferenceKey): string {
  const also = row.also === undefined ? "" : `, also ${row.also.map((key) => `\`${key}\``).join(", ")}`;
  return `\`${row.key}\`${also}`;
}

/** Names the common types briefly, because the page's section "Syntax" explains them once. */
function valueCell(type: ValueType): string {
  if (type.kind === "integer") return `${type.minimum} to ${type.maximum}`;
  if (type.kind === "duration") return `${type.minimum} to ${type.maximum} ms`;
  return type.kind === "boolean" ? "boolean" : expectation(type);
}

function meaningCell({ description, tradeOff }: ReferenceKey): string {
  return tradeOff === undefined ? description : `${description} ${tradeOff}`;
}

function defaultCell(row: ReferenceKey): string {
  if (row.default === undefined) return row.defaultDescription ?? "none";
  return `\`${row.default}\`${row.defaultNote === undefined ? "" : ` (${row.defaultNote})`}`;
}

function tableRow(cells: readonly string[]): string {
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}
