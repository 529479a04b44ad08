import { rmSync } from "node:fs";
import { join } from "node:path";
import { type Problem, ReasonSchema, type ReceivedReason } from "@quorate/contracts";
import { readRunFile, writeRunFileSync } from "@quorate/runtime";
import { z } from "zod";

/** `<run-dir>/notify.json` says why notifications are not delivered. It only exists while something is wrong. */
const FileSchema = z.object({ problems: z.array(ReasonSchema) });

function pathOf(runDir: string): string {
  return join(runDir, "notify.json");
}

export function readNotifyProblems(runDir: string): ReceivedReason[] {
  try {
    return readRunFile(pathOf(runDir), FileSchema).problems;
  } catch {
    return [];
  }
}

export function storeNotifyProblems(runDir: string, problems: readonly Problem[]): void {
  try {
    if (problems.length === 0) rmSync(pathOf(runDir), { force: true });
    else writeRunFileSync(pathOf(runDir), { problems }, 0o600);
  } catch {
    // The run directory may be full. The journal has the failed deliveries too.
  }
}
