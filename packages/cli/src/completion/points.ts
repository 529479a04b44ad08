import type { Command, Option } from "commander";
import { listedCommands } from "../program/help-groups.ts";

/** A position on the command line after the name of a command, and what may follow there. */
export interface CompletionPoint {
  /** `/` for the program itself, `/node/prio` for a command. */
  path: string;
  commands: { name: string; description: string }[];
  options: { flags: string[]; description: string; values: Values }[];
  /** What the command's arguments may be. */
  values: Values;
}

/** The value to complete: none, free text, a file name, or one of a list. */
export type Values = "none" | "any" | "file" | readonly string[];

/** Lists the completion points of a command and all of its subcommands, from the program's own definitions. */
export function completionPoints(command: Command, path = "/"): CompletionPoint[] {
  const visible = listedCommands(command);
  const [argument] = command.registeredArguments;
  const point: CompletionPoint = {
    path,
    commands: visible.map((one) => ({ name: one.name(), description: one.summary() || one.description() })),
    options: [...optionsOf(command), { flags: ["-h", "--help"], description: "help", values: "none" }],
    values: argument === undefined ? "none" : valuesOf(argument.name(), argument.argChoices),
  };
  const below = path === "/" ? "" : path;
  return [point, ...visible.flatMap((one) => completionPoints(one, `${below}/${one.name()}`))];
}

function optionsOf(command: Command): CompletionPoint["options"] {
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => ({
      flags: [option.short, option.long].filter((flag) => typeof flag === "string"),
      description: option.description,
      values: option.required || option.optional ? valuesOf(valueName(option), option.argChoices) : "none",
    }));
}

/** Returns the placeholder's name, such as `dir` for `--run-dir <dir>`. */
function valueName({ flags }: Option): string {
  return /[<[]([^>\].]+)/.exec(flags)?.[1] ?? "";
}

const FILES: readonly string[] = ["file", "dir", "path"];

function valuesOf(name: string, choices: readonly string[] | undefined): Values {
  if (choices !== undefined) return choices;
  return FILES.includes(name) ? "file" : "any";
}
