import { type Problem, ReasonSchema, type ReceivedReason } from "@quorate/contracts";
import { z } from "zod";
import { optionalRunFile } from "./optional-run-file.ts";

/** `<run-dir>/notify.json` says why notifications are not delivered. It only exists while something is wrong. */
const FileSchema = z.object({ problems: z.array(ReasonSchema) });

const file = optionalRunFile("notify.json", FileSchema, 0o600);

export function readNotifyProblems(runDir: string): ReceivedReason[] {
  return file.read(runDir)?.problems ?? [];
}

export function storeNotifyProblems(runDir: string, problems: readonly Problem[]): void {
  file.store(runDir, problems.length === 0 ? null : { problems: [...problems] });
}
