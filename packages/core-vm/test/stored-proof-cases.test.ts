import { expect, it } from "vitest";
import { CASES } from "./support/stored-proof-cases.ts";

it.each(Object.entries(CASES))("%s", (_rule, holds) => {
  expect(holds()).toBe(true);
});
