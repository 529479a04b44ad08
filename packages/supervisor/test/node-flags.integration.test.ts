import { execFileSync } from "node:child_process";
import { LATE_FLAGS_VARIABLE } from "@quorate/runtime";
import { expect, it } from "vitest";
import { nodeSettings } from "../src/programs.ts";

/** V8 accepts cached code only if this tag is the one with which it was compiled. */
function cacheTag(flags: readonly string[]): string {
  return execFileSync(process.execPath, [...flags, "-p", "v8.cachedDataVersionTag()"], { encoding: "utf8" });
}

it("starts the processes that renew leases with flags that keep Node's compiled modules usable", () => {
  const { flags, environment } = nodeSettings({ urgent: true });
  expect(flags).toContain("--max-semi-space-size=1");
  expect(cacheTag(flags)).toBe(cacheTag([]));
  // A late flag that did not change the tag could be an ordinary one.
  expect(cacheTag(environment[LATE_FLAGS_VARIABLE]?.split(" ") ?? [])).not.toBe(cacheTag([]));
});
