import { QuorateError } from "@quorate/contracts";
import { expect, it } from "vitest";
import { failedEntry, summaryOf } from "../../src/commands/vm/adopt-outcome.ts";

it("counts a VM whose migration failed as managed, and one without an answer as unknown", () => {
  const left = [
    failedEntry("refused", new QuorateError("MACHINE_EXISTS", "No.", "Look."), false, true),
    failedEntry("unanswered", new QuorateError("REQUEST_TIMEOUT", "Late.", "Look."), false, true),
    failedEntry("unmoved", new QuorateError("MIGRATION_REFUSED", "No.", "Look."), true, true),
  ];
  expect(left.map(({ managed }) => managed)).toEqual([false, null, true]);
  expect(summaryOf(1, left)).toMatch(/^2 of 4 VMs .*completed: unmoved\. Not known: unanswered\.\n$/);
});
