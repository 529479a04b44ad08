/**
 * Stores the samples of all series in one file, which is written after every sample. An interrupted benchmark therefore
 * resumes, and `--only` adds to the stored samples. Samples of different builds are never mixed.
 */
import { createHash } from "node:crypto";
import { globSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { orNull } from "../or-null.ts";
import { ROOT } from "../paths.ts";
import { replaceFile } from "../record.ts";

export const SampleSchema = z.object({
  /** Measured values by name. Each name ends with its unit. */
  values: z.record(z.string(), z.number()),
  /** Which case of the series this was, e.g. `master nats-server`. */
  label: z.string(),
  /** The computer's one-minute load average when the sample was taken. */
  load: z.number(),
});
export type Sample = z.infer<typeof SampleSchema>;

type Stored<One extends Sample> = { build: string; series: Record<string, One[]> };

export class Results<One extends Sample = Sample> {
  readonly #path: string;
  readonly #build: string;
  readonly #schema: z.ZodType<Stored<One>>;
  #series: Record<string, One[]> = {};

  private constructor(path: string, build: string, sample: z.ZodType<One>) {
    this.#path = path;
    this.#build = build;
    this.#schema = z.object({ build: z.string(), series: z.record(z.string(), z.array(sample)) });
    this.#read();
  }

  static open(path: string, build: string): Results;
  static open<One extends Sample>(path: string, build: string, sample: z.ZodType<One>): Results<One>;
  static open(path: string, build: string, sample: z.ZodType<Sample> = SampleSchema): Results {
    return new Results(path, build, sample);
  }

  of(series: string): readonly One[] {
    return this.#series[series] ?? [];
  }

  /** Rereads the file first, to preserve samples that a concurrent run has added. */
  add(series: string, sample: One): void {
    this.#read();
    this.#write(series, [...this.of(series), sample]);
  }

  forget(series: string): void {
    this.#read();
    this.#write(series, []);
  }

  #read(): void {
    // The result is null if the file is missing or has another format.
    const stored = orNull(() => this.#schema.parse(JSON.parse(readFileSync(this.#path, "utf8"))));
    this.#series = stored?.build === this.#build ? stored.series : {};
  }

  #write(series: string, samples: One[]): void {
    this.#series[series] = samples;
    mkdirSync(dirname(this.#path), { recursive: true });
    replaceFile(this.#path, `${JSON.stringify({ build: this.#build, series: this.#series }, null, 1)}\n`);
  }
}

/** Identifies the build under test by a digest of the programs that the hosts run. */
export function buildDigest(): string {
  const hash = createHash("sha256");
  for (const path of globSync(["packages/cli/dist/*.js", "services/*/dist/*.js"], { cwd: ROOT }).sort()) {
    hash.update(path).update(readFileSync(join(ROOT, path)));
  }
  return hash.digest("hex").slice(0, 16);
}
