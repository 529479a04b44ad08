import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";

const root = join(import.meta.dirname, "../../..");
const read = (file: string) => readFileSync(join(root, file), "utf8");

/** The source files that define the codes of degraded states, each with a pattern that finds them. */
const sources: readonly { file: string; from?: string; pattern: RegExp }[] = [
  { file: "packages/queries/src/status/degradation.ts", pattern: /\badd\("([a-z_-]+)"|code: "([a-z_-]+)"/g },
  { file: "services/membership/src/problems.ts", pattern: /code: "([A-Z_]+)"/g },
  { file: "services/membership/src/net/ring-set.ts", pattern: /(?<=code: .*)"([A-Z_]+)"/g },
  {
    file: "packages/core-membership/src/receive.ts",
    from: "function noteDuplicateNode(",
    pattern: /code: "([a-z-]+)"/g,
  },
  { file: "packages/core-quorum/src/outgoing.ts", from: "function problems(", pattern: /code: "([A-Z_]+)"/g },
  { file: "packages/core-quorum/src/unhealthy-hosts.ts", pattern: /code: "([A-Z_]+)"/g },
  { file: "services/quorum-evaluator/src/host-problems.ts", pattern: /(?:say\(|code: )"([A-Z_]+)"/g },
  { file: "services/quorum-evaluator/src/cpu-waits.ts", pattern: /code: "([A-Z_]+)"/g },
  {
    file: "packages/core-failover/src/report.ts",
    pattern: /\b(?:add|no)\(\s*"([A-Z_]+)"|code: "([A-Z_]+)"/g,
  },
  { file: "packages/core-config/src/problems.ts", pattern: /code: "([A-Z_]+)"/g },
  { file: "packages/core-config/src/operator-file.ts", pattern: /code: "([A-Z_]+)"/g },
  { file: "packages/core-config/src/following.ts", from: "function forked(", pattern: /code: "([A-Z_]+)"/g },
];

/** These codes appear in the same files, but never describe a degraded state. */
const HEALTHY_CODES: readonly string[] = ["OK", "CAUGHT_UP", "REPAIRED", "RESTAMPED", "DISK_ACCEPTED"];

function codesOf({ file, from, pattern }: (typeof sources)[number]): string[] {
  const text = read(file);
  const start = from === undefined ? 0 : text.indexOf(from);
  expect(start, `${from} is in ${file}`).toBeGreaterThanOrEqual(0);
  const codes = [...text.slice(start).matchAll(pattern)].map((match) => match[1] ?? match[2] ?? "");
  expect(codes.length, `codes in ${file}`).toBeGreaterThan(0);
  return codes.filter((code) => !HEALTHY_CODES.includes(code));
}

describe("the manual's table of what may be degraded", () => {
  const page = read("docs/manual/troubleshoot.md");
  const table = page.slice(page.indexOf("## What may be degraded"), page.indexOf("## Decisions on machines"));

  it.each(sources)("names every code of $file", (source) => {
    const missing = codesOf(source).filter((code) => !table.includes(`\`${code}\``));
    expect([...new Set(missing)].sort()).toEqual([]);
  });
});
