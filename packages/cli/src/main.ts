import { basename } from "node:path";
import { isMainThread } from "node:worker_threads";
import { serveSeeds } from "@quorate/sim";
import { tolerateClosedOutput } from "./closed-output.ts";
import { CommandAudit } from "./command-audit.ts";
import { PROCESS_OUTPUT } from "./output.ts";
import { runCommand } from "./program.ts";

const calledAs = basename(process.env["QUORATE_CALLED_AS"] ?? process.argv[1] ?? "quorate").replace(
  /\.[mc]?[jt]s$/,
  "",
);
tolerateClosedOutput();
// The bundle is a single file, so this is also the entry point of the simulator's worker threads.
if (!isMainThread) serveSeeds();
else {
  const exitCode = await runCommand(calledAs, process.argv.slice(2), PROCESS_OUTPUT, new CommandAudit());
  // The process exits only after stdout is flushed, so that a slow reader gets all of the output.
  process.stdout.write("", () => process.exit(exitCode));
}
