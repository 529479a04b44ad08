// Writes docs/reference/commands.md from the program's help. With --check it only tests whether the file is up to date.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { collectHelp, type CommandHelp, commandsIn, helpSection } from "./help.ts";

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

/** The entries of the help that many commands share, by their flags. */
const COMMON_OPTIONS = {
  "--run-dir <dir>": /\n {2}--run-dir <dir> +the node's run directory.*(?:\n {3,}.*)*/,
  "--state-dir <dir>": /\n {2}--state-dir <dir> +the node's state directory.*(?:\n {3,}.*)*/,
  "--json": /\n {2}--json +print JSON$/m,
  "--watch": /\n {2}--watch +refresh every second$/m,
  "-h, --help": /\n {2}-h, --help .*(?:\n {3,}.*)*/,
  "-V, --version": /\n {2}-V, --version .*(?:\n {3,}.*)*/,
};

/** Describes each common option, and names the commands that have it or those that lack it, whichever are fewer. */
function commonSection(helps: readonly CommandHelp[]): string {
  const leaves = helps.filter(({ help }) => commandsIn(help).length === 0);
  const names = (some: readonly CommandHelp[]) =>
    some.map(({ command }) => `\`${command.replace("quorate ", "")}\``).join(", ");
  const rows = Object.entries(COMMON_OPTIONS).map(([flags, entry]) => {
    const having = leaves.filter(({ help }) => entry.test(help));
    const lacking = leaves.filter((each) => !having.includes(each));
    const meaning = entry
      .exec(having[0]?.help ?? "")?.[0]
      .replace(flags, "")
      .replaceAll(/\s+/g, " ")
      .trim();
    const most = lacking.length === 0 ? "all" : `all but ${names(lacking)}`;
    return `| \`${flags}\` | ${meaning} | ${having.length < lacking.length ? names(having) : most} |`;
  });
  const note = "These are not repeated below. A command in which one means something else lists it itself.";
  return [
    "## Common options",
    "",
    note,
    "",
    "| option | meaning | commands |",
    "|---|---|---|",
    ...rows,
  ].join("\n");
}

function withoutCommonOptions({ command, help }: CommandHelp): CommandHelp {
  let rest = help;
  for (const entry of Object.values(COMMON_OPTIONS)) rest = rest.replace(entry, "");
  return { command, help: rest.replaceAll(/\n\n(?:Global )?Options:(?=\n\n|$)/g, "") };
}

// Commander wraps its help to the terminal's width, and the page must not depend on that.
process.stdout.columns = 80;

const commands = await collectHelp();
const sections = commands.map(withoutCommonOptions).map(helpSection);
const wanted = `${[INTRODUCTION, indexTable(commands), commonSection(commands), ...sections].join("\n\n")}\n`;
const file = join(import.meta.dirname, "../../../docs/reference/commands.md");

if (!process.argv.includes("--check")) writeFileSync(file, wanted);
else if (!existsSync(file) || readFileSync(file, "utf8") !== wanted) process.exitCode = 1;
