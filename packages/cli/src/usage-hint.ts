import { nearestWord } from "@quorate/corosync-conf";
import type { Command } from "commander";

/** Returns the commands that have no subcommands. */
function leavesOf(command: Command): Command[] {
  return command.commands.flatMap((each) => (each.commands.length === 0 ? [each] : leavesOf(each)));
}

/** Returns the deepest command that the leading arguments name. */
function commandAt(program: Command, words: readonly string[]): Command {
  let command = program;
  for (const word of words) {
    const next = command.commands.find((each) => each.name() === word);
    if (next === undefined) break;
    command = next;
  }
  return command;
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

/** Detects a time such as `10 s`, which the shell splits into two arguments, and returns it joined. */
function partedTime(words: readonly string[]): string | null {
  const at = words.findIndex(
    (word, index) =>
      /^\d+$/.test(word) && /^(ms|s|sec|m|min|h|d|day|hour|minute|second)s?$/i.test(words[index + 1] ?? ""),
  );
  return at === -1 ? null : `${words[at]}${words[at + 1]}`;
}

/** Suggests commands for an unknown name: an exact match at any level, else a similar name, preferably under `here`. */
function meantCommands(program: Command, here: Command, word: string): string[] {
  const all = leavesOf(program);
  const named = (commands: readonly Command[], name: string | undefined) =>
    commands.filter((each) => each.name() === name).map(pathOf);
  const near = (commands: readonly Command[]) =>
    named(commands, nearestWord(word, [...new Set(commands.map((each) => each.name()))]));
  const lists = word === "list" || word === "ls" ? named(all, `${here.name()}s`) : [];
  return (
    [lists, named(all, word.toLowerCase()), near(here.commands), near(all)].find(
      ({ length }) => length > 0,
    ) ?? []
  );
}

/**
 * Returns a hint for a command line that commander rejects. Commander's own suggestions cover only one level of
 * commands.
 */
export function usageHint(program: Command, words: readonly string[], complaint: string): string {
  const command = commandAt(program, words);
  const time = complaint.includes("too many arguments") ? partedTime(words) : null;
  if (time !== null) return `  what to do: write the time as one word: ${time}\n`;
  const [, kind, word = ""] = /unknown (command|option) '([^']+)'/.exec(complaint) ?? [];
  const flags = command.options.flatMap(({ long }) => long ?? []);
  const option = kind === "option" ? nearestWord(word, flags) : undefined;
  const meant =
    kind === "command" ? meantCommands(program, command, word) : option === undefined ? [] : [option];
  if (meant.length > 0) return `  what to do: did you mean ${meant.join(" or ")}?\n`;
  return `  what to do: ${pathOf(command)} --help lists the arguments and options.\n`;
}
