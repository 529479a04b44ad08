import { readFileSync } from "node:fs";
import { stripTypeScriptTypes } from "node:module";
import { describe, expect, test } from "vitest";
import { MUTATIONS } from "../src/mutations/index.ts";
import { mutatedSources } from "../src/mutations/load-mutated.ts";

describe("the list of mutations", () => {
  test.for(MUTATIONS)(
    "$name applies to the current source, changes it, and leaves it parsable",
    (mutation) => {
      for (const [path, source] of mutatedSources(mutation)) {
        expect(source).not.toBe(readFileSync(path, "utf8"));
        expect(() => stripTypeScriptTypes(source)).not.toThrow();
      }
    },
  );

  test("names are unique, and there are at least 25", () => {
    expect(new Set(MUTATIONS.map(({ name }) => name)).size).toBe(MUTATIONS.length);
    expect(MUTATIONS.length).toBeGreaterThanOrEqual(25);
  });
});
