import type { ReasonCode } from "@quorate/contracts";
import { expect, it } from "vitest";
import { CpuWaits } from "../src/cpu-waits.ts";

const TOKEN_US = 1_000_000;
const atUs = (seconds: number) => seconds * 1_000_000;
const starved = (lateMs: number) => lateMs * 1000;

it("reports a CPU shortage after three long waits in a minute, until a minute passes without one", () => {
  const waits = new CpuWaits();
  waits.note(starved(700), atUs(10));
  waits.note(starved(700), atUs(30));
  expect(waits.problem(atUs(31), TOKEN_US)).toBeNull();
  waits.note(starved(500), atUs(60));
  expect(waits.problem(atUs(61), TOKEN_US)).toMatchObject({ code: "CPU_SHORT", refusesWrites: false });
  expect(waits.problem(atUs(119), TOKEN_US)).toMatchObject({ facts: { times: 1 } });
  expect(waits.problem(atUs(121), TOKEN_US)).toBeNull();
});

it("measures a wait by the token", () => {
  const waits = new CpuWaits();
  for (const at of [1, 2, 3, 4]) {
    waits.note(starved(499), atUs(at));
  }
  expect(waits.problem(atUs(5), TOKEN_US)).toBeNull();
  expect(waits.problem(atUs(5), TOKEN_US / 2)).toMatchObject({ code: "CPU_SHORT" });
});

it("reports waits that are too short to cost a lease when eight occur within ten seconds", () => {
  const waits = new CpuWaits();
  for (const at of [1, 4, 5, 6, 7, 8, 10, 13, 13.5]) {
    expect(waits.problem(atUs(at), TOKEN_US)).toBeNull();
    waits.note(starved(160), atUs(at));
  }
  expect(waits.problem(atUs(13.6), TOKEN_US)).toMatchObject({ code: "CPU_SHORT" });
  waits.note(starved(160), atUs(50));
  expect(waits.problem(atUs(73), TOKEN_US)).not.toBeNull();
  expect(waits.problem(atUs(74), TOKEN_US)).toBeNull();
});

it("reports a gate that expired three times in ten seconds after late renewals", () => {
  const after = (seconds: number[], code: ReasonCode) => {
    const waits = new CpuWaits();
    for (const at of seconds) {
      waits.noteReport({ gate: "open", problems: [{ code, message: "" }] }, atUs(at));
      for (const later of [0.3, 0.4]) waits.noteReport({ gate: "shut", problems: [] }, atUs(at + later));
    }
    return waits.problem(atUs(20), TOKEN_US)?.code;
  };
  expect(after([1, 4, 8], "GATE_LATE")).toBe("CPU_SHORT");
  expect(after([1, 4, 12], "GATE_LATE")).toBeUndefined();
  expect(after([1, 4, 8], "TABLES_LOST")).toBeUndefined();
});
