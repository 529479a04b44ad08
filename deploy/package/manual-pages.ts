// Generates the man pages from the CLI's own help and from the manual.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { runCommand } from "../../packages/cli/src/index.ts";
import type { Release } from "./release.ts";

/** Returns what the CLI prints for these arguments. */
export async function cliOutput(...args: string[]): Promise<string> {
  let text = "";
  const write = (more: string) => {
    text += more;
  };
  const exitCode = await runCommand("quorate", args, { write, writeError: write, isTerminal: false });
  if (exitCode !== 0) throw new Error(`quorate ${args.join(" ")}: ${text}`);
  return text;
}

/** Returns the man pages by file name. */
export async function manualPages(root: string, release: Release): Promise<Map<string, string>> {
  const page = (name: string) => readFileSync(join(root, "docs", name), "utf8");
  const help = await cliOutput("--help");
  const commands = [
    "# NAME",
    "quorate, corolistener, corosync-quorumtool - high availability for virtual-machine hosts",
    "# DESCRIPTION",
    help.split("\n\n")[1] ?? "",
    "Called as `corolistener` it is `quorate nodes`, called as `corosync-quorumtool` it is `quorate quorum`.",
    "The whole manual is in `/usr/share/doc/quorate/manual`; *install.md* is where to begin.",
    "# AT 3 A.M.",
    sectionOf(page("manual/troubleshoot.md"), "At 3 a.m."),
    "# COMMANDS",
    ...(await helpOf([], help)),
    "# EXIT STATUS",
    sectionOf(page("reference/errors.md"), "Exit codes"),
    "# FILES",
    sectionOf(page("manual/install.md"), "Files and ports"),
    "# SEE ALSO",
    "**cluster.conf**(5)",
  ];
  const configuration = page("reference/configuration.md").replace(
    /^# .*$/m,
    "# NAME\n\ncluster.conf - configuration of a Quorate cluster\n\n# DESCRIPTION",
  );
  return new Map([
    ["quorate.1", toMan("quorate", 1, commands.join("\n\n"), release)],
    ["cluster.conf.5", toMan("cluster.conf", 5, configuration, release)],
  ]);
}

/** Collects the unmodified `--help` output of a command and of all its subcommands. */
async function helpOf(path: readonly string[], help: string): Promise<string[]> {
  const [, list = ""] = help.split("\nCommands:\n");
  const names = list.split("\n").flatMap((line) => /^ {2}([a-z]\S*)/.exec(line)?.[1] ?? []);
  const parts = [`## ${["quorate", ...path].join(" ")}`, `\`\`\`\n${help.trimEnd()}\n\`\`\``];
  for (const name of names.filter((one) => one !== "help")) {
    parts.push(...(await helpOf([...path, name], await cliOutput(...path, name, "--help"))));
  }
  return parts;
}

function sectionOf(page: string, heading: string): string {
  const [, after] = page.split(`\n## ${heading}\n`);
  if (after === undefined) throw new Error(`the manual has no section "${heading}"`);
  return after.split("\n## ")[0] ?? "";
}

function toMan(title: string, section: number, markdown: string, { epoch, version }: Release): string {
  const date = new Date(epoch * 1000).toISOString().slice(0, 10);
  const facts = { title, section, date, source: `Quorate ${version}` };
  const about = Object.entries(facts).flatMap(([name, value]) => ["-m", `${name}=${value}`]);
  // Man pages cannot show links, so only their text is kept.
  const text = markdown.replaceAll(/\[([^\]]+)\]\([^)]+\)/g, "$1").replaceAll(/<!--.*?-->/g, "");
  return execFileSync("lowdown", ["-s", "-tman", ...about], { input: text, encoding: "utf8" });
}
