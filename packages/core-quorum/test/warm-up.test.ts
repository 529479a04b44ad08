import { expect, test } from "vitest";
import { warmUpHandOvers } from "../src/index.ts";

test("the warm-up runs an election and handovers to completion", () => {
  const warmUp = warmUpHandOvers();
  let result = warmUp.next();
  while (result.done !== true) result = warmUp.next();
  const wanted = ["STANDING", "VOTED", "ELECTED", "VIEW_ADOPTED", "RELEASED"];
  expect([...result.value].filter((code) => wanted.includes(code)).sort()).toEqual(wanted.sort());
});
