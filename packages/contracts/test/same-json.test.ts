import { expect, it } from "vitest";
import { isSameJson } from "../src/index.ts";

it("treats equal JSON values as the same, whatever the order of their keys", () => {
  const value = { able: { ok: true, code: "OK" }, nodes: [1, 2], view: null };
  expect(isSameJson(value, structuredClone(value))).toBe(true);
  expect(isSameJson(value, { view: null, nodes: [1, 2], able: { code: "OK", ok: true } })).toBe(true);
});

it.each([
  [{ a: 1 }, { a: 2 }],
  [{ a: 1 }, { b: 1 }],
  [{ a: 1 }, { a: 1, b: 1 }],
  [
    [1, 2],
    [2, 1],
  ],
  [[], {}],
  [{ a: null }, { a: {} }],
  [null, 0],
])("%j is not %j", (left, right) => {
  expect(isSameJson(left, right)).toBe(false);
  expect(isSameJson(right, left)).toBe(false);
});
