import { nearestWord } from "@quorate/corosync-conf";
import type { Command } from "commander";
import { listedCommands } from "./program/help-groups.ts";

/** What virsh and other tools call a command of `quorate vm`. Some of these words are also commands for whole hosts. */
const VM_SYNONYMS = new Map([
  ["reboot", ["restart"]],
  ["shutdown", ["stop"]],
  ["migrate", ["move"]],
  ["status", ["list", "show"]],
  ["add", ["define", "adopt"]],
  ["remove", ["forget", "release"]],
  ["undefine", ["forget", "release"]],
]);

/** Returns the commands that have no subcommands. */
function leavesOf(command: Command): Command[] {
  return listedCommands(command).flatMap((each) => (each.commands.length === 0 ? [each] : leavesOf(each)));
}

/** Returns the deepest command that the leading arguments name. */
export function commandAt(program: Command, args: readonly string[]): Command {
  let command = program;
  for (const arg of args) {
    const next = command.commands.find((each) => each.name() === arg);
    if (next === undefined) break;
    command = next;
  }
  return command;
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

/** Detects a time such as `10 s`, which the shell splits into two arguments, and returns it joined. */
function splitTime(args: readonly string[]): string | null {
  const at = args.findIndex(
    (arg, index) =>
      /^\d+$/.test(arg) && /^(ms|s|sec|m|min|h|d|day|hour|minute|second)s?$/i.test(args[index + 1] ?? ""),
  );
  return at === -1 ? null : `${args[at]}${args[at + 1]}`;
}

/** Suggests commands for an unknown name: an exact match at any level, else a similar name, preferably under `here`. */
function suggestCommands(program: Command, here: Command, arg: string): string[] {
  const synonyms = here.name() === "vm" ? VM_SYNONYMS.get(arg.toLowerCase()) : undefined;
  if (synonyms !== undefined) return synonyms.map((name) => `${pathOf(here)} ${name}`);
  const all = leavesOf(program);
  const named = (commands: readonly Command[], name: string | undefined) =>
    commands.filter((each) => each.name() === name).map(pathOf);
  const near = (commands: readonly Command[]) =>
    named(commands, nearestWord(arg, [...new Set(commands.map((each) => each.name()))]));
  const lists = arg === "list" || arg === "ls" ? named(all, `${here.name()}s`) : [];
  return (
    [lists, named(all, arg.toLowerCase()), near(here.commands), near(all)].find(({ length }) => length > 0) ??
    []
  );
}

/**
 * Returns a hint for a command line that commander rejects. Commander's own suggestions cover only one level of
 * commands.
 */
export function usageHint(program: Command, args: readonly string[], errorText: string): string {
  const command = commandAt(program, args);
  const time = errorText.includes("too many arguments") ? splitTime(args) : null;
  if (time !== null) return `  what to do: write the time as one word: ${time}\n`;
  const [, kind, arg = ""] = /unknown (command|option) '([^']+)'/.exec(errorText) ?? [];
  const flags = command.options.flatMap(({ long }) => long ?? []);
  const option = kind === "option" ? nearestWord(arg, flags) : undefined;
  const suggestions =
    kind === "command" ? suggestCommands(program, command, arg) : option === undefined ? [] : [option];
  if (suggestions.length > 0) return `  what to do: did you mean ${suggestions.join(" or ")}?\n`;
  return `  what to do: ${pathOf(command)} --help lists the arguments and options.\n`;
}
