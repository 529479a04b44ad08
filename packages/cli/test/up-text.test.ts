import type { HostFacts } from "@quorate/provision";
import { expect, it } from "vitest";
import { problemsOn, problemsText } from "../src/commands/cluster/up-text.ts";

it("quorate up ends with each problem once, with its hosts and its remedy", () => {
  const shared = { code: "SERVICE_FAILED", message: "It fails.", remedy: "REMEDY" };
  const reporting = (...degraded: (typeof shared)[]) => ({ status: { degraded } }) as HostFacts;
  const problems = problemsOn(
    new Map([
      ["a", reporting(shared)],
      ["b", reporting()],
      ["c", reporting(shared)],
    ]),
  );
  expect(problems).toEqual([{ ...shared, hosts: ["a", "c"] }]);
  expect(problemsText(problems)).toMatch(/\[SERVICE_FAILED\] a, c.*REMEDY/s);
});
