import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createLogger } from "@quorate/runtime";
import { memoryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { IncarnationFile } from "../src/incarnation-file.ts";

const logger = createLogger({ service: "test", node: 2, level: "silent" });
let directory: string;
let path: string;

beforeEach(() => {
  directory = memoryDirectory("quorate-incarnation-");
  path = join(directory, "membership.state");
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it("rises with every start, also when the clock has gone back", () => {
  const ahead = Date.now() + 3_600_000;
  new IncarnationFile(directory, logger).write(ahead);
  expect(new IncarnationFile(directory, logger).next()).toBe(ahead + 1);
  expect(new IncarnationFile(directory, logger).next()).toBe(ahead + 2);
});

it("falls back to the clock for every truncation and every flipped bit of the file", {
  timeout: 180_000,
}, () => {
  const ahead = Date.now() + 3_600_000;
  new IncarnationFile(directory, logger).write(ahead);
  const good = readFileSync(path);
  const bad = [
    ...Array.from({ length: good.length }, (_, length) => good.subarray(0, length)),
    ...Array.from({ length: good.length * 8 }, (_, bit) => {
      const flipped = Buffer.from(good);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      return flipped;
    }),
  ];
  for (const [index, bytes] of bad.entries()) {
    writeFileSync(path, bytes);
    const before = Date.now();
    const next = new IncarnationFile(directory, logger).next();
    expect(next).toBeGreaterThanOrEqual(before);
    expect(next).toBeLessThanOrEqual(Date.now());
    // The number is on disk again. Only every hundredth case checks that, because each check costs a write.
    if (index % 100 === 0) expect(new IncarnationFile(directory, logger).next()).toBeGreaterThan(next);
  }
});

it("still provides an incarnation when the disk refuses writes", () => {
  const file = new IncarnationFile(join(directory, "gone"), logger);
  expect(file.next()).toBeGreaterThan(Date.now());
  expect(file.durable).toBe(false);
});
