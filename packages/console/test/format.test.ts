import { expect, it } from "vitest";
import { fenceText } from "../src/format.ts";

it("names the VMs that may still run on a fenced host", () => {
  const text = fenceText("yes", [
    { vm: "gated1", state: "down" },
    { vm: "macvtap1", state: "unknown" },
  ]);
  expect([text.includes("gated1"), text.includes("macvtap1")]).toEqual([false, true]);
});
