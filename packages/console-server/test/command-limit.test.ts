import { expect, it } from "vitest";
import { commandLimitOf } from "../src/commands.ts";

it("leaves room for the actions that end the wait for a guest's shutdown", () => {
  const usual = commandLimitOf({ action: "vm.restart", vm: "a" });
  expect(commandLimitOf({ action: "vm.restart", vm: "a", force: "no" })).toBe(usual);
  expect(commandLimitOf({ action: "vm.stop", vm: "a", force: true })).toBeGreaterThan(usual);
  expect(commandLimitOf({ action: "vm.start", vm: "a" })).toBeGreaterThan(usual);
});
