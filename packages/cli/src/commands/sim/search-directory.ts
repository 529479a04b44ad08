/**
 * The directory of a search for bugs (`quorate sim --minutes`). It stores the search's progress, and a replayable file
 * for each run that violated an invariant.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { writeFileDurablySync } from "@quorate/runtime";
import type { RunOptions, RunResult } from "@quorate/sim";
import { z } from "zod";

const ProgressSchema = z.object({
  /** All seeds below this one are done. */
  next: z.int().min(0),
  /** The number of seeds that were run. */
  seeds: z.int().min(0),
  simulatedHours: z.number().min(0),
});
export type SearchProgress = z.infer<typeof ProgressSchema>;

/**
 * The schedule is not validated here. An action that this version of the simulator does not know fails when it is run.
 */
const SavedRunSchema = z.object({
  run: z.looseObject({ seed: z.int().min(0) }),
  isShrunk: z.boolean(),
  violations: z.array(z.object({ invariant: z.string(), message: z.string() })).min(1),
});
export type SavedRun = {
  readonly run: RunOptions;
  readonly isShrunk: boolean;
  readonly violations: string[];
};

const PROGRESS_FILE = "search.json";
const RUN_FILE = /^seed-\d+\.json$/;

export class SearchDirectory {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
    mkdirSync(path, { recursive: true });
  }

  /** Returns null if no search has used this directory yet. */
  progress(): SearchProgress | null {
    const file = join(this.path, PROGRESS_FILE);
    return existsSync(file) ? parse(ProgressSchema, file) : null;
  }

  saveProgress(progress: SearchProgress): void {
    writeFileDurablySync(join(this.path, PROGRESS_FILE), `${JSON.stringify(progress)}\n`);
  }

  /**
   * Saves a failed run with its cluster and schedule, because a later version might generate different ones from the
   * same seed.
   */
  saveRun(run: RunOptions, result: RunResult, isShrunk: boolean): string {
    const file = join(this.path, `seed-${run.seed}.json`);
    const { cluster, schedule } = result;
    const violations = result.violations.map(({ invariant, message }) => ({ invariant, message }));
    const saved = { run: { ...run, cluster, schedule }, isShrunk, violations };
    writeFileDurablySync(file, `${JSON.stringify(saved, null, 1)}\n`);
    return file;
  }

  /** Returns the paths of all saved runs. */
  runs(): string[] {
    const names = readdirSync(this.path).filter((name) => RUN_FILE.test(name));
    return names.sort().map((name) => join(this.path, name));
  }
}

export function readSavedRun(file: string): SavedRun {
  const { run, isShrunk, violations } = parse(SavedRunSchema, file);
  return { run, isShrunk, violations: violations.map(({ invariant }) => invariant) };
}

function parse<Value>(schema: z.ZodType<Value>, file: string): Value {
  let raw: unknown;
  try {
    raw = JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    throw refused(file, (error as Error).message);
  }
  const parsed = schema.safeParse(raw);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw refused(file, `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "unexpected format"}`);
}

function refused(file: string, why: string): QuorateError {
  return new QuorateError(
    "USAGE",
    `${file} cannot be read: ${why}`,
    "Name a file that `quorate sim --minutes` has saved, or remove this one.",
  );
}
