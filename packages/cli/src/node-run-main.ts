/**
 * The entry point of `quorate node run`. It is a separate program because the supervisor runs as long as its host, and
 * would otherwise keep the whole command line's code in memory.
 */
import { PROCESS_OUTPUT } from "./output.ts";
import { addNodeRun } from "./program/node-run.ts";
import { newProgram, runProgram } from "./run-program.ts";

const args = process.argv.slice(2);
const program = newProgram(PROCESS_OUTPUT, args);
addNodeRun(program.command("node"));
const exitCode = await runProgram(program, args, PROCESS_OUTPUT);
// The exit is explicit because on a restart the child processes keep running, and Node would wait for them.
process.stdout.write("", () => process.exit(exitCode));
