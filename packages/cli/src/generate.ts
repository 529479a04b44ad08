// Writes docs/reference/commands.md from the program's help. With --check it only tests whether the file is up to date.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { collectHelp, type CommandHelp, helpSection } from "./help.ts";

const INTRODUCTION = `# Commands

This page is generated from \`quorate COMMAND --help\` by \`node deploy/checks/generated.ts --write\`. Do not edit it.

Called as \`corolistener\`, the program runs \`quorate nodes\`. Called as \`corosync-quorumtool\`, it runs \`quorate quorum\`.
The exit codes are listed with the [errors](errors.md#exit-codes).`;

/** Renders a table that links to each top-level command and to its subcommands. */
function indexTable(helps: readonly CommandHelp[]): string {
  const paths = helps.map(({ command }) => command.split(" "));
  const link = (path: string[], from: number) => `[${path.slice(from).join(" ")}](#${path.join("-")})`;
  const rows = paths
    .filter((path) => path.length === 2)
    .map((parent) => {
      const children = paths.filter((path) => path.length > 2 && path[1] === parent[1]);
      return `| ${link(parent, 1)} | ${children.map((child) => link(child, 2)).join(", ")} |`;
    });
  return ["| command | subcommands |", "|---|---|", ...rows].join("\n");
}

// Commander wraps its help to the terminal's width, and the page must not depend on that.
process.stdout.columns = 80;

const commands = await collectHelp();
const wanted = `${[INTRODUCTION, indexTable(commands), ...commands.map(helpSection)].join("\n\n")}\n`;
const file = join(import.meta.dirname, "../../../docs/reference/commands.md");

if (!process.argv.includes("--check")) writeFileSync(file, wanted);
else if (!existsSync(file) || readFileSync(file, "utf8") !== wanted) process.exitCode = 1;
