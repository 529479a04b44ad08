import { expect, it } from "vitest";
import { settingsText } from "../src/commands/config/set.ts";

it("config set gives durations their unit, and other values none", () => {
  expect(settingsText({ ready_after: "20000", starts_per_node: "2", relocate_after: null })).toBe(
    "machines.ready_after to 20 s, machines.starts_per_node to 2, machines.relocate_after to its default",
  );
});
