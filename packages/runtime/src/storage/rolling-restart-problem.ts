import { z } from "zod";
import { optionalRunFile } from "./optional-run-file.ts";

/** `<run-dir>/renewal.json` records why a rolling restart left old processes running. It only exists while some do. */
const ProblemSchema = z.object({ process: z.string(), why: z.string() });
export type RollingRestartProblem = z.infer<typeof ProblemSchema>;

export const { read: readRollingRestartProblem, store: storeRollingRestartProblem } = optionalRunFile(
  "renewal.json",
  ProblemSchema,
  0o600,
);
