import type { InstanceReport } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { healthText, type KnownVms, vmLines, vmTable } from "../src/index.ts";
import { unhealthyVms } from "../src/status/vms.ts";
import { GIVEN, known, record, report } from "./vm-fixture.ts";

const PROBED = { rules: [{ vm: "web", probe: { kind: "agent" as const } }] };
const AT_LIMIT = {
  restarts: 3,
  restartHold: { code: "VM_CRASH_LOOP", message: "web is in a crash loop." },
} as const;

function shown(instance: Partial<InstanceReport>, entry = {}, change: Partial<KnownVms> = PROBED) {
  const last = report(2, [record("web")], ["web"]);
  const reports = [{ ...last, copies: last.copies.map((each) => ({ ...each, ...instance })) }];
  const table = [{ vm: "web", owner: 2, placement: GIVEN, movingTo: null, ...entry }];
  const own = known({ reports, table, blocked: [], silent: [], ...change });
  const lines = vmLines(own, own);
  const problems = unhealthyVms({ value: { own, master: own }, ageMs: 0, problem: "" });
  return { health: lines.map(healthText)[0], codes: problems.map(({ code }) => code), table: vmTable(lines) };
}

describe("a guest's health", () => {
  it.each([
    ["unknown", [], {}, {}],
    ["booting", [], { health: { state: "booting" } }, {}],
    ["ready", [], { health: { state: "ready" }, resets: 2 }, { restarts: 3 }],
    ["not ready", [], { health: { state: "failing" } }, {}],
    ["failed", ["guest_failed"], { health: { state: "failed" } }, {}],
    ["crash loop", ["machine_keeps_ending"], { health: { state: "failed" } }, AT_LIMIT],
    ["crash loop", ["machine_keeps_ending"], { health: { state: "booting" }, resets: 3 }, {}],
  ] as const)("is shown as %s, with the problems %j", (health, codes, instance, entry) => {
    expect(shown(instance, entry)).toEqual({
      health,
      codes,
      table: expect.stringContaining(`running  ${health} `),
    });
  });

  it("is not taken from the last report of a silent host", () => {
    expect(shown({ health: { state: "failed" } }, {}, { ...PROBED, silent: [2] })).toMatchObject({
      health: null,
      codes: [],
    });
  });

  it("has no column while no VM is watched", () => {
    expect(shown({}, {}, {}).table).not.toContain("HEALTH");
  });
});
