import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ConfSection, Diagnostic } from "../src/index.ts";
import {
  formatDiagnostic,
  parseDocument,
  printDocument,
  readClusterConfig,
  renderCheck,
  renderShow,
} from "../src/index.ts";
import { generatedText } from "./arbitrary-text.ts";
import { corpus } from "./corpus.ts";

/** Lists all entries of the tree in file order, and asserts that their offsets point at them. */
function flatEntries(section: ConfSection, text: string, path = ""): string[] {
  return section.entries.flatMap((entry) => {
    const lineStart = text.slice(entry.start);
    if (entry.kind === "section") {
      expect(lineStart.slice(entry.column - 1).startsWith(entry.name)).toBe(true);
      return [`${path}${entry.name}{`, ...flatEntries(entry, text, `${path}${entry.name}{`)];
    }
    expect(lineStart.slice(entry.column - 1).startsWith(entry.key)).toBe(true);
    expect(text.slice(entry.valueStart, entry.valueEnd)).toBe(entry.value);
    expect(entry.start + entry.valueColumn - 1).toBe(entry.valueStart);
    expect(text.slice(0, entry.start).split("\n")).toHaveLength(entry.line);
    return [`${path}${entry.key}=${entry.value}`];
  });
}

test("whatever the grammar allows is read in full, and printed back as it was", async () => {
  await fc.assert(
    fc.property(generatedText, (generated) => {
      const parsed = parseDocument(generated.text, "f");
      if (!parsed.ok) throw new Error(parsed.diagnostics.map(formatDiagnostic).join("\n"));
      expect(flatEntries(parsed.document.root, generated.text)).toEqual(generated.flatEntries);
      expect(printDocument(parsed.document)).toBe(generated.text);
    }),
    { numRuns: 500 },
  );
});

function checkPositions(diagnostics: readonly Diagnostic[], text: string): void {
  const lines = text.split("\n");
  for (const { line, column, what, remedy } of diagnostics) {
    expect(line).toBeGreaterThanOrEqual(1);
    expect(line).toBeLessThanOrEqual(lines.length);
    expect(column).toBeGreaterThanOrEqual(1);
    expect(column).toBeLessThanOrEqual((lines[line - 1]?.length ?? 0) + 1);
    expect(`${what}${remedy}`).not.toMatch(/[\n\0]/);
    expect(remedy).not.toBe("");
  }
}

/**
 * Asserts that reading returns a result, that its positions lie within the text, and that an accepted file can be
 * shown.
 */
function survives(text: string): void {
  const result = readClusterConfig(text, "f");
  checkPositions(result.ok ? result.warnings : result.diagnostics, text);
  expect([0, 78]).toContain(renderCheck("f", result).exitCode);
  if (result.ok) expect(renderShow(result)).toContain("totem.token");
}

test("no text makes it throw", async () => {
  const bits = fc.constantFrom(
    "{",
    "}",
    ":",
    "\n",
    "#",
    " ",
    "\t",
    "\r",
    "\0",
    "\u00a0",
    "node",
    "totem",
    "nodelist",
    "nodeid",
    "1",
    "10.0.0.1",
    "ring0_addr",
    "\ud800",
  );
  await fc.assert(fc.property(fc.string({ unit: "binary" }), survives), { numRuns: 300 });
  await fc.assert(
    fc.property(
      fc.array(bits, { maxLength: 60 }).map((words) => words.join("")),
      survives,
    ),
    { numRuns: 500 },
  );
});

test("no damage to a real file makes it throw", async () => {
  const texts = corpus().map(({ text }) => text);
  const damage = fc.record({
    text: fc.constantFrom(...texts),
    at: fc.nat({ max: 1200 }),
    length: fc.nat({ max: 40 }),
    instead: fc.oneof(
      fc.string({ maxLength: 8 }),
      fc.constantFrom("{", "}", "0", "-1", ":", "\n", "99999999999999999999"),
    ),
  });
  await fc.assert(
    fc.property(damage, ({ text, at, length, instead }) => {
      const start = Math.min(at, text.length);
      survives(text.slice(0, start) + instead + text.slice(start + length));
    }),
    { numRuns: 1000 },
  );
});

test("a large file is parsed quickly", () => {
  const line = `${" ".repeat(100)}key${" ".repeat(100)}:${" ".repeat(200)}value${"\t".repeat(90)}\n`;
  for (const text of [
    line.repeat(2000),
    " ".repeat(1_000_000),
    "a: b # c\n".repeat(100_000),
    "x\n".repeat(500_000),
    "totem {\ntokenx: 1\n}\n".repeat(50_000),
  ]) {
    // This measures CPU time instead of wall time, because other tests run in parallel.
    const before = process.threadCpuUsage();
    readClusterConfig(text, "f");
    const { user } = process.threadCpuUsage(before);
    expect(user).toBeLessThan(5_000_000);
  }
});
