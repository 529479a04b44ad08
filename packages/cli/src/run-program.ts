import { failureJson } from "@quorate/queries";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { QUORATE_VERSION } from "@quorate/runtime";
import { Command, CommanderError } from "commander";
import { failureText, type Output } from "./output.ts";
import { usageHint } from "./usage-hint.ts";

/** Creates the root command, without subcommands. Its usage errors come with a hint that is derived from `args`. */
export function newProgram(output: Output, args: readonly string[]): Command {
  const program: Command = new Command("quorate")
    .description("Keeps a cluster address, a service and virtual machines running when hosts fail.")
    .version(QUORATE_VERSION)
    .exitOverride()
    .showSuggestionAfterError(false)
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => output.write(text),
      writeErr: (text) => output.writeError(text),
      outputError: (text, write) => write(`${text}${usageHint(program, args, text)}`),
    });
  return program;
}

/** Runs the program and prints any error with its remedy. Returns the error's exit code, or 0 if nothing was thrown. */
export async function runProgram(
  program: Command,
  args: readonly string[],
  output: Output,
  onError?: (error: QuorateError) => void,
): Promise<number> {
  try {
    await program.parseAsync(args, { from: "user" });
    return EXIT_CODES.ok;
  } catch (error) {
    if (error instanceof CommanderError) {
      return error.exitCode === 0 ? EXIT_CODES.ok : EXIT_CODES.usage;
    }
    if (!(error instanceof QuorateError)) throw error;
    onError?.(error);
    if (args.includes("--json")) output.write(`${JSON.stringify(failureJson(error))}\n`);
    output.writeError(failureText(error));
    return error.exitCode;
  }
}
