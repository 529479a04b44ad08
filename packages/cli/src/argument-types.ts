import { parseMoment, parseRelocateAfter } from "@quorate/queries";
import { NodeIdSchema, QuorateError } from "@quorate/contracts";
import { spanMs } from "@quorate/corosync-conf";
import { InvalidArgumentError, Option } from "commander";

/** Parsers for the values of command-line options. Each throws InvalidArgumentError with a hint for the user. */

export function wholeNumber(minimum: number, maximum: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\s*\d+\s*$/.test(text) || value < minimum || value > maximum) {
      throw new InvalidArgumentError(`Give a whole number from ${minimum} to ${maximum}.`);
    }
    return value;
  };
}

export function minutes(text: string): number {
  const value = Number(text);
  if (!/^\s*\d+(\.\d+)?\s*$/.test(text) || value <= 0)
    throw new InvalidArgumentError("Give a number of minutes: 60, or 0.5.");
  return value;
}

export function nodeId(text: string): number {
  const parsed = NodeIdSchema.safeParse(/^\d+$/.test(text) ? Number(text) : Number.NaN);
  if (!parsed.success) throw new InvalidArgumentError("Give a node id from 1 to 4294967295.");
  return parsed.data;
}

export function moment(text: string): number {
  const atMs = parseMoment(text, Date.now());
  if (atMs === null) throw new InvalidArgumentError("Give a time: 10:15, '5m ago', 2026-11-22T10:15:03Z.");
  return atMs;
}

export function relocateAfter(typed: string): number | "default" {
  try {
    return parseRelocateAfter(typed) ?? "default";
  } catch (error) {
    throw error instanceof QuorateError ? new InvalidArgumentError(error.hint) : error;
  }
}

/** Returns milliseconds. A bare number is refused: it means those in the configuration, and seconds in most tools. */
export function timeLimit(text: string): number {
  const ms = spanMs(text.trim());
  if (ms === null || ms === 0) throw new InvalidArgumentError("Give a time above 0 with its unit: 90s, 5m.");
  return ms;
}

const TOKEN_LIFETIME_MAXIMUM_DAYS = 3650;

export function tokenLifetime(text: string): number {
  const ms = spanMs(text.trim());
  if (ms === null || ms === 0 || ms > TOKEN_LIFETIME_MAXIMUM_DAYS * 86_400_000)
    throw new InvalidArgumentError(
      `Give a time with its unit, at most ${TOKEN_LIFETIME_MAXIMUM_DAYS}d: 8h, 90d.`,
    );
  return ms;
}

function chosen(value: string, choices: readonly string[]): string {
  const choice = choices.find((each) => each === value.trim().toLowerCase());
  if (choice === undefined) throw new InvalidArgumentError(`Allowed choices are ${choices.join(", ")}.`);
  return choice;
}

/** Creates an option that accepts one of `choices`, in upper or lower case. */
export function choiceOption(flags: string, description: string, choices: readonly string[]): Option {
  return new Option(flags, description).choices(choices).argParser((text) => chosen(text, choices));
}

/** Collects a list. The user may repeat the option, or separate the values by spaces or commas. */
export function collectList(text: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), ...text.split(/[\s,]+/).filter((value) => value !== "")];
}

export function choicesOption(flags: string, description: string, choices: readonly string[]): Option {
  return new Option(flags, description)
    .choices(choices)
    .argParser((text, before: readonly string[] | undefined) => [
      ...(before ?? []),
      ...collectList(text, undefined).map((value) => chosen(value, choices)),
    ]);
}
