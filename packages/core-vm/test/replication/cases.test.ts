import { expect, it } from "vitest";
import { CASES } from "./support/cases.ts";
import { runReplicationCase } from "./support/schedule.ts";

it.for(Object.keys(CASES).map((name, index) => [name, index + 1] as const))("%s", ([, seed]) => {
  expect(runReplicationCase(seed).violations).toEqual([]);
});
