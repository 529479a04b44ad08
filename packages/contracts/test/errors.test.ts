import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { ERROR_TABLE } from "../src/errors/errors.ts";
import { errorsMarkdown } from "../src/errors/reference.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/reference/errors.md"), "utf8");

describe("the error table", () => {
  it("matches docs/reference/errors.md (if not, run node deploy/checks/generated.ts --write)", () => {
    expect(page).toBe(errorsMarkdown());
  });

  it("has the same codes and exit codes as the reference", () => {
    const rows = [...page.matchAll(/^\| `([A-Z_]+)` \| (\d+) \|/gm)];
    const documented = Object.fromEntries(rows.map(([, code, exit]) => [code, Number(exit)]));
    const known = Object.fromEntries(Object.entries(ERROR_TABLE).map(([code, { exit }]) => [code, exit]));
    expect(documented).toEqual(known);
  });
});
