import { setTimeout as delay } from "node:timers/promises";
import { type InspectColor, styleText } from "node:util";
import { failureJson } from "@quorate/queries";
import { EXIT_CODES, printable, QuorateError } from "@quorate/contracts";
import { type Colors, PLAIN } from "./commands/status/status-text.ts";

/** The standard output and standard error of a command. */
export interface Output {
  write(text: string): void;
  writeError(text: string): void;
  /** Whether the output is a terminal, which allows colour and clearing the screen. */
  readonly isTerminal: boolean;
}

export const PROCESS_OUTPUT: Output = {
  write: (text) => void process.stdout.write(text),
  writeError: (text) => void process.stderr.write(text),
  isTerminal: process.stdout.isTTY,
};

/** https://no-color.org: any value but the empty one means no colour. */
export function colorsFor(output: Output, environment: NodeJS.ProcessEnv = process.env): Colors {
  if ((environment["NO_COLOR"] ?? "") !== "" || !output.isTerminal) return PLAIN;
  // `output` need not be this process's standard output, which styleText would otherwise examine.
  const style = (format: InspectColor) => (text: string) =>
    styleText(format, text, { validateStream: false });
  return { good: style("green"), bad: style("red"), faint: style("dim") };
}

export interface ShowOptions {
  json?: boolean | undefined;
  watch?: boolean | undefined;
}

/** A command's result as JSON and as text, with its exit code. */
export interface CommandResult {
  json: unknown;
  text: string;
  /** Text for standard error, printed in addition to the result. */
  errorText?: string;
  exit?: number;
}

const WATCH_EVERY_MS = 1000;

/**
 * Prints a command's result once or, with --watch, every second until a signal. With both --watch and --json each
 * result is one line.
 */
export async function show(
  output: Output,
  options: ShowOptions,
  run: () => Promise<CommandResult>,
): Promise<number> {
  for (;;) {
    let result: CommandResult;
    try {
      result = await run();
    } catch (error) {
      // With --watch the error is shown and polling continues, so that the user sees the node come back.
      if (options.watch !== true || !(error instanceof QuorateError)) throw error;
      result = { json: failureJson(error), text: failureText(error) };
    }
    if (options.json === true) {
      output.write(`${JSON.stringify(result.json, null, options.watch === true ? 0 : 2)}\n`);
    } else {
      if (options.watch === true && output.isTerminal) output.write("\u001b[H\u001b[2J");
      output.write(result.text);
    }
    if (result.errorText !== undefined) output.writeError(result.errorText);
    if (options.watch !== true) return result.exit ?? EXIT_CODES.ok;
    await delay(WATCH_EVERY_MS);
  }
}

export function failureText(error: QuorateError): string {
  return printable(`quorate: ${error.message}\n  what to do: ${error.hint}\n`);
}
