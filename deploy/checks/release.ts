// Runs the checks outside CI one test file at a time, and stores each result at once, so that a later run continues.
import { existsSync, globSync } from "node:fs";
import { join } from "node:path";
import { stdoutOf } from "../setup/steps/process.ts";
import { appendResult, readResults, resultTable, stateOf } from "./file-results.ts";
import type { Preparation } from "./prerequisites.ts";
import type { ReleaseRequest } from "./request.ts";
import { type Outcome, type Result, summarize } from "./summary.ts";
import type { Check, TestCheck } from "./table.ts";

const RESULTS_FILE = ".release-checks.tsv";

export type Runner = {
  readonly root: string;
  readonly prepare: (chosen: readonly Check[]) => Promise<Preparation>;
  readonly runFile: (check: TestCheck, file: string) => Promise<Result>;
  readonly isInterrupted: () => boolean;
  readonly print: (text: string) => void;
};

/** Returns the exit code. */
export async function runRelease(request: ReleaseRequest, runner: Runner): Promise<number> {
  const { root, print } = runner;
  const files = request.chosen.flatMap((check) => filesOf(check, root));
  const unknown = request.filters.find((part) => !files.some(({ file }) => file.includes(part)));
  if (unknown !== undefined) {
    print(`no test file of these checks has "${unknown}" in its path. See: npm run test:release -- --list\n`);
    return 64;
  }
  const commit = cleanCommit(root);
  const path = join(root, RESULTS_FILE);
  const stored = readResults(path);
  const done = request.keepsEarlier ? ["ok", "earlier"] : ["ok"];
  const pending = files
    .filter(({ file }) => request.filters.length === 0 || request.filters.some((part) => file.includes(part)))
    .filter((each) => !request.onlyLists && !done.includes(stateOf(each, stored, commit).state));

  const outcomes: Outcome[] = [];
  // After one change the bundles may differ from the commit, even if the change is undone.
  let builtFrom = commit;
  const noticeChanges = () => {
    if (cleanCommit(root) !== commit) builtFrom = undefined;
  };
  for (const check of request.chosen) {
    const { name } = check;
    const own = pending.filter((each) => each.check === name);
    if (own.length === 0 || runner.isInterrupted()) continue;
    const { obstacles, failure } = await runner.prepare([check]);
    if (failure !== undefined) outcomes.push({ name: "set-up", passed: 0, failures: [failure], seconds: 0 });
    const obstacle = obstacles.get(name);
    if (obstacle !== undefined) outcomes.push({ name, obstacle });
    for (const { file } of obstacle === undefined ? own : []) {
      if (runner.isInterrupted()) break;
      noticeChanges();
      print(`\n== ${name}: ${file}\n`);
      if (builtFrom === undefined)
        print("The tree has changed or is no clean commit, so nothing is recorded.\n");
      const startMs = performance.now();
      const result = await runner.runFile(check, file);
      const seconds = (performance.now() - startMs) / 1000;
      if (runner.isInterrupted()) break;
      outcomes.push({ ...result, name, seconds });
      noticeChanges();
      const hasPassed = result.failures.length === 0;
      if (builtFrom !== undefined)
        appendResult(path, { check: name, file, commit: builtFrom, hasPassed, seconds });
    }
  }

  const summary = outcomes.length === 0 ? { text: "", isOk: true } : summarize(outcomes, true);
  print(`${summary.text}\n${resultTable(files, readResults(path), cleanCommit(root))}`);
  if (runner.isInterrupted()) return 130;
  return summary.isOk ? 0 : 1;
}

function filesOf({ name, project = name }: TestCheck, root: string) {
  return globSync(`{packages,services,deploy}/*/test/**/*.${project}.test.ts`, { cwd: root })
    .toSorted()
    .map((file) => ({ check: name, file }));
}

/** Returns undefined if a file is changed or untracked, or if `root` is no git checkout. */
function cleanCommit(root: string): string | undefined {
  if (!existsSync(join(root, ".git"))) return undefined;
  const git = (...args: string[]) => stdoutOf("git", ["-C", root, "--no-optional-locks", ...args]);
  const isClean = git("status", "--porcelain", "--untracked-files=normal") === "";
  return isClean ? git("rev-parse", "HEAD")?.trim() : undefined;
}
