import { expect, it } from "vitest";
import { safeRecord } from "../src/audit.ts";

it.each([
  ["http://web/health", "http://web/health"],
  ["https://anna:pa/ss@web/health", "https://…@web/health"],
  ["https://anna:pa?s@s@web/health", "https://…"],
  ["https://web/health?key=pass", "https://web/health?…"],
])("records the URL %s as %s", (typed, recorded) => {
  const command = (url: string) => `quorate vm policy web --probe ${url} --yes`;
  const facts = { by: "anna", from: null, command: command(typed) };
  expect(safeRecord({ code: "COMMAND_GIVEN", message: command(typed), facts })).toMatchObject({
    message: command(recorded),
    facts: { command: command(recorded) },
  });
});
