// Counts the results in vitest's JSON report, so that no kind of failure can be counted as a pass.

export type TestCount = { readonly passed: number; readonly failures: readonly TestFailure[] };

export type TestFailure = {
  readonly file: string;
  readonly name: string | undefined;
  readonly reason: string;
  /**
   * The rest of the message and the top of the stack. The summary prints them, because it may be all that is kept of a
   * run.
   */
  readonly details: readonly string[];
};

export type FileDuration = { readonly file: string; readonly seconds: number };

export type Report = {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly message?: string;
    readonly startTime?: number;
    readonly endTime?: number;
    readonly assertionResults: readonly {
      readonly ancestorTitles: readonly string[];
      readonly title: string;
      readonly status: string;
      readonly failureMessages?: readonly (string | null)[] | null;
    }[];
  }[];
};

/** Parses vitest's JSON report. Throws if the text is not one. */
export function parseReport(text: string): Report {
  const report: unknown = JSON.parse(text);
  if (typeof report !== "object" || report === null || !("testResults" in report)) {
    throw new Error("not a vitest report");
  }
  return report as Report;
}

/**
 * Counts passed and failed tests. A skipped or todo test counts as failed, unless the run selected only some tests
 * (`isPartial`). Each of these also counts as one failure: a file that could not run, a non-zero exit code although
 * every test passed (an unhandled error), and a run without any test.
 */
export function countReport(
  report: Report,
  run: { readonly exitCode: number; readonly isPartial: boolean },
): TestCount {
  let passed = 0;
  const failures: TestFailure[] = [];
  for (const file of report.testResults) {
    let failedHere = 0;
    for (const test of file.assertionResults) {
      // This is the form that `vitest -t` matches.
      const name = [...test.ancestorTitles, test.title].join(" > ");
      if (test.status === "passed") {
        passed += 1;
      } else if (test.status === "failed" || !run.isPartial) {
        const message = test.status === "failed" ? test.failureMessages?.[0] : `was not run (${test.status})`;
        failures.push({ file: file.name, name, ...readMessage(message) });
        failedHere += 1;
      }
    }
    if (file.status === "failed" && failedHere === 0) {
      failures.push({ file: file.name, name: undefined, ...readMessage(file.message) });
    }
  }
  if (passed + failures.length === 0) {
    failures.push({ file: "", name: undefined, ...readMessage("no test ran") });
  } else if (run.exitCode !== 0 && failures.length === 0) {
    failures.push({
      file: "",
      name: undefined,
      ...readMessage(`vitest ended with ${run.exitCode}: see its output above`),
    });
  }
  return { passed, failures };
}

/** Seconds from the start of each file's first test to the end of its last one, the slowest file first. */
export function fileDurations(report: Report): FileDuration[] {
  return report.testResults
    .map(({ name, startTime = 0, endTime = 0 }) => ({ file: name, seconds: (endTime - startTime) / 1000 }))
    .toSorted((left, right) => right.seconds - left.seconds);
}

const MAX_DETAIL_LINES = 100;
const MAX_STACK_FRAMES = 4;

function readMessage(text: string | null | undefined): Pick<TestFailure, "reason" | "details"> {
  const [first = "", ...rest] = (text ?? "").split("\n");
  const firstCall = rest.findIndex((line) => /^\s+at /.test(line));
  const calls = firstCall === -1 ? [] : rest.slice(firstCall, firstCall + MAX_STACK_FRAMES);
  const messageLines = firstCall === -1 ? rest : rest.slice(0, firstCall);
  const reason = first.trim() === "" ? "failed without a message" : first.trim();
  return { reason, details: [...messageLines.slice(0, MAX_DETAIL_LINES), ...calls] };
}
