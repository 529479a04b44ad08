// The test runner. It runs every chosen check, also after a failure, and prints the total as its last line.
//   npm test                                    the suites "quick" and "standard"
//   npm test -- --suite quick,system            these suites (table.ts)
//   npm test -- --strict                        a check that cannot run here counts as failed, as it does in CI
//   npm test -- --only lint,types               these checks alone
//   npm test -- --only unit packages/host -t x  the rest goes to vitest: files, -t NAME
import { prepare } from "./prerequisites.ts";
import { endPrograms } from "./programs.ts";
import { readRequest, type Request } from "./request.ts";
import { runCheck } from "./run-check.ts";
import { type Outcome, summarize } from "./summary.ts";
import type { Check } from "./table.ts";

let isInterrupted = false;

async function runAll({ chosen, forVitest }: Request): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const run = async (check: Check) => {
    if (isInterrupted) return;
    process.stdout.write(`\n== ${check.name}: ${check.description}\n`);
    const startMs = performance.now();
    const result = await runCheck(check, forVitest);
    outcomes.push({ ...result, name: check.name, seconds: (performance.now() - startMs) / 1000 });
  };

  // The set-up often waits for a mirror or a disk. Checks that do not depend on it and measure no time run meanwhile.
  const preparing = prepare(chosen);
  for (const check of chosen.filter(({ needs }) => needs === undefined)) await run(check);
  const waitStartMs = performance.now();
  const { obstacles, failure } = await preparing;

  const demanding = chosen.filter(({ needs }) => needs !== undefined);
  if (demanding.length > 0) {
    const seconds = (performance.now() - waitStartMs) / 1000;
    outcomes.push({ name: "set-up", passed: 0, failures: failure === undefined ? [] : [failure], seconds });
  }
  for (const check of demanding) {
    const obstacle = obstacles.get(check.name);
    if (obstacle === undefined) await run(check);
    else outcomes.push({ name: check.name, obstacle });
  }
  return outcomes;
}

async function main(): Promise<number> {
  const request = readRequest(process.argv.slice(2), process.env);
  if (typeof request === "string") {
    process.stderr.write(`${request}\n`);
    return 64;
  }
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      isInterrupted = true;
      endPrograms();
    });
  }
  const outcomes = await runAll(request);
  if (isInterrupted) {
    process.stderr.write("interrupted\n");
    return 130;
  }
  const { text, isOk } = summarize(outcomes, request.isStrict);
  process.stdout.write(text);
  return isOk ? 0 : 1;
}

process.exitCode = await main();
