import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { ADAPTIVE_RULES } from "../src/adaptive/rules.ts";
import { ROOT } from "../src/mutations/load-mutated.ts";
import { applyEdit } from "../src/mutations/mutation.ts";

describe("adaptive rules", () => {
  for (const { name, off } of ADAPTIVE_RULES) {
    it(`${name}: the edits that disable it apply to the current source`, () => {
      for (const edit of off) {
        const source = readFileSync(join(ROOT, edit.file), "utf8");
        expect(applyEdit(source, edit)).not.toBe(source);
      }
    });
  }
});
