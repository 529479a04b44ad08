import { expect, test } from "vitest";
import { warmUpRestart } from "../src/index.ts";

test("the warm-up for a restart renews the gates that it finds open", () => {
  expect(warmUpRestart()).toBeGreaterThan(3);
});
