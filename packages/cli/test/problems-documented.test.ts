import { readFileSync } from "node:fs";
import { join } from "node:path";
import { REMEDIES } from "@quorate/queries";
import { expect, it } from "vitest";

it("the reference of problems gives the remedy that status prints, for every code", () => {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/reference/problems.md"), "utf8");
  const documented = [...page.matchAll(/^\| (`[^|]+`) \| [^|]+ \| (.+) \|$/gm)].flatMap(
    ([, codes = "", remedy = ""]) =>
      codes
        .split(", ")
        .map((code) => [code.replaceAll("`", ""), remedy.replaceAll(/\[(.+?)\]\(.+?\)/g, "$1")]),
  );
  expect(Object.fromEntries(documented)).toEqual(Object.fromEntries(REMEDIES));
});
