import { rmSync } from "node:fs";
import { join } from "node:path";
import { readRunFile, writeRunFileSync } from "@quorate/runtime";
import { z } from "zod";

/** `<run-dir>/renewal.json` records why a rolling restart left old processes running. It only exists while some do. */
const ProblemSchema = z.object({ process: z.string(), why: z.string() });
export type RollingRestartProblem = z.infer<typeof ProblemSchema>;

function pathOf(runDir: string): string {
  return join(runDir, "renewal.json");
}

/** Returns null if no rolling restart has failed. */
export function readRollingRestartProblem(runDir: string): RollingRestartProblem | null {
  try {
    return readRunFile(pathOf(runDir), ProblemSchema);
  } catch {
    return null;
  }
}

/** Writes or removes the file. This is best effort, because the log and the journal also record the problem. */
export function storeRollingRestartProblem(runDir: string, problem: RollingRestartProblem | null): void {
  try {
    if (problem === null) rmSync(pathOf(runDir), { force: true });
    else writeRunFileSync(pathOf(runDir), problem, 0o600);
  } catch {
    // The run directory may be full.
  }
}
