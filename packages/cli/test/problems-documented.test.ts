import { readFileSync } from "node:fs";
import { join } from "node:path";
import { SERVICE_PROBLEMS, STATUS_FINDINGS } from "@quorate/contracts";
import { describe, expect, it } from "vitest";

describe("the manual's table of what may be degraded", () => {
  const page = readFileSync(join(import.meta.dirname, "../../../docs/manual/troubleshoot.md"), "utf8");
  const table = page.slice(page.indexOf("## What may be degraded"), page.indexOf("### VMs that wait"));

  it("names every code of a problem", () => {
    const codes = [...SERVICE_PROBLEMS, ...Object.keys(STATUS_FINDINGS)];
    expect(codes.filter((code) => !table.includes(`\`${code}\``))).toEqual([]);
  });
});
