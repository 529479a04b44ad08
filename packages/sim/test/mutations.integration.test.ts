import { expect, test } from "vitest";
import { MUTATIONS } from "../src/mutations/index.ts";
import type { Mutation } from "../src/mutations/mutation.ts";
import { catchMutation } from "../src/mutations/run-mutation.ts";

function named(name: string): Mutation {
  const mutation = MUTATIONS.find((each) => each.name === name);
  if (mutation === undefined) throw new Error(`no mutation ${name}`);
  return mutation;
}

// The whole run is the check `mutations`. This only shows that its machinery works.
test("a mutation violates an invariant, which holds with the guard", { timeout: 180_000 }, async ({
  signal,
}) => {
  const { finding } = await catchMutation(named("strict-majority"), signal);
  expect(finding.invariant).toBe("INV-2");
});
