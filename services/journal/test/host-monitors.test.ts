import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { ClockWatch, SupervisorWatch, FreeSpaceWatch } from "../src/host-monitors.ts";

describe("the journal's host monitors", () => {
  it("report a stopped wall clock once", () => {
    const clock = new ClockWatch();
    expect([0, 2000, 4000].map((monoMs) => clock.check(1_000_000, monoMs))).toMatchObject([
      null,
      { code: "CLOCK_STEPPED", message: mentioning("stalled") },
      null,
    ]);
    expect(clock.check(1_006_000, 6000)).toMatchObject({ code: "CLOCK_STEPPED", facts: { stepMs: 4000 } });
  });

  it("report a wall clock that was stepped in either direction, but not one that is slewed", () => {
    const clock = new ClockWatch();
    expect(clock.check(1_000_000, 0)).toBeNull();
    expect(clock.check(1_002_100, 2000)).toBeNull();
    expect(clock.check(1_004_100 + 3_600_000, 4000)).toMatchObject({
      code: "CLOCK_STEPPED",
      message: mentioning("forward", "1.00 h"),
    });
    expect(clock.check(1_006_100, 6000)).toMatchObject({
      code: "CLOCK_STEPPED",
      message: mentioning("back", "1.00 h"),
    });
    expect(clock.check(1_008_100, 8000)).toBeNull();
  });

  it("report a full disk and its recovery once each, without flapping at the limit", () => {
    const freeSpace = new FreeSpaceWatch("/state");
    expect(freeSpace.check(5e6)).toBeNull();
    expect(freeSpace.check(null)).toBeNull();
    expect(freeSpace.check(4096)).toMatchObject({
      code: "DISK_NEARLY_FULL",
      message: mentioning("/state", "4 KB"),
    });
    expect(freeSpace.check(0)).toBeNull();
    expect(freeSpace.check(1_100_000)).toBeNull();
    expect(freeSpace.check(900_000)).toBeNull();
    expect(freeSpace.check(5e6)).toMatchObject({ code: "DISK_HAS_ROOM" });
    expect(freeSpace.check(4096)).toMatchObject({ code: "DISK_NEARLY_FULL" });
  });

  it("report each killed supervisor once", () => {
    const supervisor = new SupervisorWatch();
    for (const pid of [10, 11]) {
      expect(supervisor.check(pid, false)).toBeNull();
      expect(supervisor.check(null, false)).toMatchObject({ code: "SUPERVISOR_GONE", facts: { pid } });
      expect(supervisor.check(null, false)).toBeNull();
    }
  });

  it("report a supervisor that left for a restart only if no other one appears", () => {
    const supervisor = new SupervisorWatch();
    expect(supervisor.check(null, true)).toBeNull();
    expect(supervisor.check(null, true)).toBeNull();
    expect(supervisor.check(10, false)).toBeNull();
    expect(supervisor.check(null, true)).toBeNull();
    expect(supervisor.check(11, false)).toBeNull();
    expect(supervisor.check(null, true)).toBeNull();
    expect(supervisor.check(null, true)).toMatchObject({ code: "SUPERVISOR_GONE", facts: { pid: 11 } });
  });
});
