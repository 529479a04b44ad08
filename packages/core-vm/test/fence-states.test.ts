import { describe, expect, it } from "vitest";
import { CASES } from "./support/fence-state-cases.ts";

describe("what the gate monitor is told", () => {
  it.each(Object.entries(CASES))("%s", (_rule, holds) => {
    expect(holds()).toBe(true);
  });
});
