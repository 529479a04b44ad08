// The test runner. It runs every chosen check, also after a failure, and prints the total as its last line.
//   npm test                                    the suites "quick" and "standard"
//   npm test -- --suite quick,system            these suites (table.ts)
//   npm test -- --strict                        a check that cannot run here counts as failed, as it does in CI
//   npm test -- --only lint,types               these checks alone
//   npm test -- --only unit packages/host -t x  the rest goes to vitest: files, -t NAME
//   npm run test:release                        the checks outside CI, file by file (release.ts)
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepare } from "./prerequisites.ts";
import { endPrograms, type Placement } from "./programs.ts";
import { runRelease } from "./release.ts";
import { readReleaseRequest, readRequest, type Request } from "./request.ts";
import { root, runCheck, runFile } from "./run-check.ts";
import { scheduleOf } from "./schedule.ts";
import { type Outcome, summarize } from "./summary.ts";
import type { Check } from "./table.ts";

let isInterrupted = false;

async function runAll({ chosen, forVitest }: Request): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  let obstacles: ReadonlyMap<string, string> = new Map();
  const run = async (check: Check, placement: Placement) => {
    const { name, description } = check;
    const obstacle = obstacles.get(name);
    if (obstacle !== undefined) outcomes.push({ name, obstacle });
    if (obstacle !== undefined || isInterrupted) return;
    const heading = `\n== ${name}: ${description}\n`;
    if (placement.output === "inherit") process.stdout.write(heading);
    else writeSync(placement.output, heading);
    const startMs = performance.now();
    const result = await runCheck(check, forVitest, placement);
    outcomes.push({ ...result, name, seconds: (performance.now() - startMs) / 1000 });
  };
  const runInOrder = async (checks: readonly Check[], placement: Placement = { output: "inherit" }) => {
    for (const check of checks) await run(check, placement);
  };

  const { background, duringSetup, shared, alone } = scheduleOf(chosen);
  const preparing = prepare(chosen);
  const runForeground = async () => {
    await runInOrder(duringSetup);
    const waitStartMs = performance.now();
    const preparation = await preparing;
    obstacles = preparation.obstacles;
    if (shared.length + alone.length > 0) {
      const { failure } = preparation;
      const seconds = (performance.now() - waitStartMs) / 1000;
      outcomes.push({ name: "set-up", passed: 0, failures: failure === undefined ? [] : [failure], seconds });
    }
    await runInOrder(shared);
  };
  await withDeferredOutput(async (output) => {
    await Promise.all([runForeground(), runInOrder(background, { output, isLowPriority: true })]);
  });
  await runInOrder(alone);
  return outcomes;
}

/** Prints what `work` wrote to the file descriptor only when it has ended, so that two checks do not mix their lines. */
async function withDeferredOutput(work: (output: number) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-checks-"));
  const file = join(directory, "output");
  const output = openSync(file, "a");
  try {
    await work(output);
  } finally {
    closeSync(output);
    process.stdout.write(readFileSync(file));
    rmSync(directory, { recursive: true });
  }
}

async function main(): Promise<number> {
  const args = process.argv.slice(2);
  const request =
    args[0] === "--release" ? readReleaseRequest(args.slice(1)) : readRequest(args, process.env);
  if (typeof request === "string") {
    process.stderr.write(`${request}\n`);
    return 64;
  }
  const interrupt = () => {
    isInterrupted = true;
    endPrograms();
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, interrupt);
  // Without a listener, a reader that has closed the output would end this process and leave the checks running.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", interrupt);
  if ("onlyLists" in request) {
    const print = (text: string) => void process.stdout.write(text);
    return await runRelease(request, { root, prepare, runFile, isInterrupted: () => isInterrupted, print });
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
