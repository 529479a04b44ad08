import { DEFAULT_RUN_DIR } from "@quorate/runtime";
import type { Command } from "commander";
import type { CommandResult } from "../output.ts";

export interface CommonOptions {
  runDir?: string;
  stateDir?: string;
  json?: boolean;
  watch?: boolean;
}

/** Sets a command's action to a function whose result is printed as text or JSON. */
export type SetAction = (command: Command, run: (options: CommonOptions) => Promise<CommandResult>) => void;

/** Adds the options that locate the node. The kind "act" also adds `--json`, and "show" adds `--json` and `--watch`. */
export function withNodeOptions(command: Command, kind: "show" | "act" | "place" = "show"): Command {
  command
    .option("--run-dir <dir>", `the node's run directory (default ${DEFAULT_RUN_DIR})`)
    .option("--state-dir <dir>", `the node's state directory (default: the one that the running node uses)`);
  if (kind === "place") return command;
  command.option("--json", "print JSON");
  return kind === "show" ? command.option("--watch", "refresh every second") : command;
}
