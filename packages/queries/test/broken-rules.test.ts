import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { hostRuleProblems, softRuleNotes } from "../src/status/rule-problems.ts";
import { known } from "./vm-fixture.ts";

/** web runs on node 2, disk and raw on node 4; old is stopped. */
function findings(change: Parameters<typeof known>[0]) {
  const own = known(change);
  return { problems: hostRuleProblems({ own, master: own }), notes: softRuleNotes({ own, master: own }) };
}

it("a running VM outside its hosts is a problem", () => {
  const rules = ["web", "raw", "old"].map((vm) => ({ vm, hosts: [8, 4] }));
  expect(findings({ rules })).toMatchObject({
    problems: [{ code: "outside_hosts", facts: { vm: "web", remedy: mentioning("quorate vm move web 8") } }],
    notes: [],
  });
});

it("a soft group or a preference that is not met is only a note", () => {
  const groups = {
    together: [],
    apart: [],
    softApart: [["disk", "raw", "web"]],
    softTogether: [["disk", "raw"]],
  };
  const rules = ["web", "raw", "old"].map((vm) => ({ vm, prefer: [4, 2] }));
  expect(findings({ groups, rules })).toMatchObject({
    problems: [],
    notes: [{ message: mentioning("disk", "raw", "node 4") }, { message: mentioning("web", "node 4") }],
  });
});
