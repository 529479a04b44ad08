import { describe, expect, test } from "vitest";
import { MUTATIONS } from "../src/mutations/index.ts";
import { ROOT } from "../src/mutations/load-mutated.ts";
import { runMutation } from "../src/mutations/run-table.ts";
import { outcomeOf } from "../src/mutations/table-text.ts";

describe("the simulator catches a mutation", () => {
  // These are a few quick ones; `npm run sim:mutations` runs the whole table. The timeout is long because each starts
  // two processes on a computer that may be busy.
  const quick = ["strict-majority", "promise-renewed", "promise-after-restart", "silence-after-reboot"];
  test.for(quick)(
    "%s: an invariant is violated without the guard, and none with it",
    { timeout: 180_000 },
    async (name) => {
      const mutation = MUTATIONS.find((each) => each.name === name);
      if (mutation === undefined) throw new Error(`no mutation ${name}`);
      const row = await runMutation(mutation, 1);
      expect(row).toMatchObject({ failure: null, controls: [], seeds: 1 });
      expect(row.caught?.invariant).toMatch(/^INV-/);
    },
  );
});

test("a run that fails is reported with its cause, and without this computer's paths", async () => {
  const [known] = MUTATIONS;
  if (known === undefined) throw new Error("there are no mutations");
  const outcome = outcomeOf(await runMutation({ ...known, name: "not-in-the-table" }, 1));
  expect(outcome).toContain("not-in-the-table");
  expect(outcome).not.toContain(ROOT);
});
