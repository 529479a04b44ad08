import type { InstanceReport, VmRecord } from "@quorate/contracts";
import { expect, it } from "vitest";
import { overdueStops } from "../src/status/overdue-stops.ts";
import { GIVEN, known, record, report } from "./vm-fixture.ts";

function problems(wanted: VmRecord["wanted"], stopping: InstanceReport["stopping"], silent: number[] = []) {
  const last = report(2, [record("web", { wanted })], ["web"]);
  const reports = [{ ...last, copies: last.copies.map((each) => ({ ...each, stopping })) }];
  const table = [
    { vm: "web", owner: 2, placement: GIVEN, movingTo: null, isRestarting: wanted === "running" },
  ];
  const own = known({ reports, table, blocked: [], silent });
  return overdueStops({ value: { own, master: own }, ageMs: 0, problem: "" });
}

it.each([
  ["stopped", /vm start web.*quorate vm stop --force web$/],
  ["running", /vm start web.*quorate vm restart --force web$/],
  ["undefined", /on node 2: virsh destroy web$/],
] as const)("names an overdue guest whose wanted state is %s, with its remedy", (wanted, remedy) => {
  expect(problems(wanted, { isOverdue: true })).toMatchObject([
    { code: "guest_not_stopped", facts: { vm: "web", node: 2, remedy: expect.stringMatching(remedy) } },
  ]);
});

it("names no guest that has only begun to shut down, or whose host is silent", () => {
  expect([problems("stopped", {}), problems("stopped", { isOverdue: true }, [2])]).toEqual([[], []]);
});
