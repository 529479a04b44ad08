import { expect, test } from "vitest";
import { hostNumber } from "../../src/options.ts";

test("a host is named by its id, or as the lab's status lists it", () => {
  expect([hostNumber("4"), hostNumber("node-4")]).toEqual([4, 4]);
  expect(() => hostNumber("node4")).toThrow("A node id is wanted");
});
