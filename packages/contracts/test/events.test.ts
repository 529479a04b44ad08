import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { EVENTS } from "../src/events/registry.ts";
import { eventsJsonSchema, eventsMarkdown } from "../src/events/reference.ts";

const docs = join(import.meta.dirname, "../../../docs");

describe("the event registry", () => {
  it.each([
    ["reference/events.md", eventsMarkdown()],
    ["schemas/events.json", eventsJsonSchema()],
  ])("matches docs/%s (if not, run node deploy/checks/generated.ts --write)", (name, expected) => {
    expect(readFileSync(join(docs, name), "utf8")).toBe(expected);
  });

  it("contains no event that is never published", () => {
    const root = join(import.meta.dirname, "../../..");
    const files = globSync(["packages/*/src/**/*.ts", "services/*/src/**/*.ts"], { cwd: root });
    const sources = files
      .filter((file) => !file.startsWith("packages/contracts/"))
      .map((file) => readFileSync(join(root, file), "utf8"))
      .join("\n");
    const names = Object.values(EVENTS).flatMap((domain) => Object.keys(domain));
    expect(names.filter((name) => !sources.includes(`"${name}"`))).toEqual([]);
  });
});
