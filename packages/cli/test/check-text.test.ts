import type { Member } from "@quorate/provision";
import { expect, it } from "vitest";
import { checkText } from "../src/commands/cluster/check-text.ts";

it("calls a host by its name, and puts nothing behind a command", () => {
  const members = [{ host: "10.0.0.1", node: { id: 1, name: "h1" }, facts: {} }] as Member[];
  const what = "says: To discard the changes: quorate config show > cluster.conf";
  const finding = { code: "TOOL_FAILED" as const, host: "10.0.0.1", what, remedy: "Do so.", isFatal: true };
  expect(checkText("c", members, [finding]).split("\n")[0]).toBe(`Fault  h1 ${what}`);
});
