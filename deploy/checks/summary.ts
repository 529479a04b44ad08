// Formats the summary at the end of a run. It may be all that is kept of a CI run, so it names every failure.
import type { FileDuration } from "./test-report.ts";

export type Failure = {
  readonly what: string;
  readonly details?: readonly string[];
  readonly remedy?: string | undefined;
  readonly rerun?: string;
};

export type Result = {
  readonly passed: number;
  readonly failures: readonly Failure[];
  /** The duration of each test file. Only test checks have this. */
  readonly files?: readonly FileDuration[];
};

export type Outcome =
  | (Result & { readonly name: string; readonly seconds: number })
  | { readonly name: string; readonly obstacle: string };

const SLOW_FILE_SECONDS = 30;

/** The last line is "N passed, N failed". A run in which nothing passed is not a success. */
export function summarize(outcomes: readonly Outcome[], isStrict: boolean): { text: string; isOk: boolean } {
  const [table, slow, problems]: [string[], string[], string[]] = [[], [], []];
  let [passed, failed] = [0, 0];
  for (const outcome of outcomes) {
    const name = outcome.name.padEnd(13);
    if ("obstacle" in outcome) {
      const [reason, ...details] = outcome.obstacle.split("\n");
      table.push(`${isStrict ? "FAILED  " : "LEFT OUT"} ${name} not run: ${reason}`, ...indented(details));
      if (isStrict) failed += 1;
      continue;
    }
    const { failures, files } = outcome;
    passed += outcome.passed;
    failed += failures.length;
    const count = files === undefined ? "" : `${outcome.passed} passed, ${failures.length} failed, `;
    table.push(
      `${failures.length === 0 ? "ok      " : "FAILED  "} ${name} ${count}${outcome.seconds.toFixed(1)} s`,
    );
    for (const { file, seconds } of files ?? []) {
      if (seconds >= SLOW_FILE_SECONDS) slow.push(`${seconds.toFixed(0).padStart(6)} s  ${file}`);
    }
    for (const failure of failures) problems.push("", ...failureLines(outcome.name, failure));
  }
  const lines = [
    ...(slow.length === 0 ? [] : ["", "== slow test files", ...slow]),
    ...["", "== summary", ...table, ...problems],
    ...["", `${passed} passed, ${failed} failed`, ""],
  ];
  return { text: lines.join("\n"), isOk: failed === 0 && passed > 0 };
}

function failureLines(check: string, { what, details = [], remedy, rerun }: Failure): string[] {
  return [
    `FAILED ${check}: ${what}`,
    ...indented(details),
    ...(remedy === undefined ? [] : [`  repair: ${remedy}`]),
    ...(rerun === undefined ? [] : [`  again:  ${rerun}`]),
  ];
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}
