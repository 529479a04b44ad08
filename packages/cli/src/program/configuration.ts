import type { Command } from "commander";
import { wholeNumber } from "../argument-types.ts";
import { applyFile } from "../commands/config/replace.ts";
import { checkFile, showConfiguration, showHistory } from "../commands/config/show.ts";
import { restoreVersion } from "../commands/config/restore-version.ts";
import { setKeys } from "../commands/config/set.ts";
import type { NamingOutput } from "../naming-output.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

export function addConfig(program: Command, output: NamingOutput, setAction: SetAction): void {
  const config = program.command("config").description("show and change the configuration");
  const check = config
    .command("check")
    .description("check a file; exit code 78 if it has errors")
    .argument("<file>")
    .option("--json", "print JSON");
  setAction(check, async () => checkFile(check.args[0] ?? ""));
  const showing = withNodeOptions(
    config.command("show").description("show the configuration that is in force"),
  ).option("--effective", "show every value in effect, and whether it is a default");
  setAction(showing, (options) =>
    showConfiguration(options, showing.opts<{ effective?: boolean }>().effective === true),
  );
  const log = withNodeOptions(
    config.command("log").description("list the versions that this node has had"),
  ).option("-n, --limit <number>", "how many", wholeNumber(1, 1000), 20);
  setAction(log, (options) => showHistory(options, log.opts<{ limit: number }>().limit));
  const apply = withNodeOptions(config.command("apply"), "act")
    .description("put a file in force, on all nodes")
    .argument("<file>")
    .option("--dry-run", "show what would be changed, and change nothing")
    .option("--force", "also undo what other commands have changed since the file was copied");
  setAction(apply, (options) => applyFile({ ...options, ...apply.opts() }, apply.args[0] ?? "", output));
  const setting = withNodeOptions(config.command("set"), "act")
    .description("set keys of the section machines, on all nodes")
    .argument("<key=value...>", 'such as machines.ready_after=20s; the value "default" removes the key');
  setAction(setting, (options) => setKeys(options, setting.args));
  const restore = withNodeOptions(config.command("restore"), "act")
    .description("put an earlier version in force again")
    .argument("<version>", "its number or the start of its digest, from `quorate config log`")
    .option("--dry-run", "show what would be changed, and change nothing")
    .option("--force", "also undo what commands have changed after the next change");
  setAction(restore, (options) =>
    restoreVersion({ ...options, ...restore.opts() }, restore.args[0] ?? "", output),
  );
}
