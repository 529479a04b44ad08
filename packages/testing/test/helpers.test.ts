import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SEED, until } from "../src/index.ts";
import { readSeed } from "../src/series.ts";

test("until polls until the condition holds, and no longer", async () => {
  let polls = 0;
  await until("the third poll", () => Promise.resolve((polls += 1) === 3));
  expect(polls).toBe(3);
});

test("until names what it waited for, with the details at the time of the timeout", async () => {
  const waiting = until("the server", () => false, { timeoutMs: 1, details: () => "port taken" });
  await expect(waiting).rejects.toThrow(/the server\nport taken$/);
});

test("until does not poll again after an error", async () => {
  await expect(until("nothing", () => Promise.reject(new Error("broken")))).rejects.toThrow(/^broken$/);
});

test("fast-check has the fixed seed", async () => {
  await expect(fc.assert(fc.property(fc.nat(), () => false))).rejects.toThrow(`seed: ${SEED},`);
});

test("a seed is a number", () => {
  expect([undefined, "", "0", "77"].map(readSeed)).toEqual([1, 1, 0, 77]);
  for (const text of ["random", "-1", "1.5"]) expect(() => readSeed(text)).toThrow("QUORATE_TEST_SEED");
});
