import { expect, it } from "vitest";
import { MESSAGE_CASES, runMessageCase } from "./support/message-cases.ts";

it.each(Object.keys(MESSAGE_CASES).map((rule, index) => [rule, index + 1] as const))("%s", (_rule, seed) => {
  expect(runMessageCase(seed)).toBeNull();
});
