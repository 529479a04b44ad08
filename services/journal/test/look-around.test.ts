import { describe, expect, it } from "vitest";
import { ClockWatch, SupervisorWatch, RoomWatch } from "../src/look-around.ts";

describe("what the journal sees by itself", () => {
  it("is a wall clock that stands still, once", () => {
    const clock = new ClockWatch();
    expect([0, 2000, 4000].map((monoMs) => clock.look(1_000_000, monoMs)?.message)).toEqual([
      undefined,
      "The wall clock of this host stands still.",
      undefined,
    ]);
    expect(clock.look(1_006_000, 6000)?.message).toContain("set forward by 4.0 s");
  });

  it("is a wall clock that was set, whichever way, and not one that is slewed", () => {
    const clock = new ClockWatch();
    expect(clock.look(1_000_000, 0)).toBeNull();
    expect(clock.look(1_002_100, 2000)).toBeNull();
    expect(clock.look(1_004_100 + 3_600_000, 4000)).toMatchObject({
      code: "CLOCK_STEPPED",
      message: "The wall clock of this host was set forward by 1.00 h.",
    });
    expect(clock.look(1_006_100, 6000)).toMatchObject({
      code: "CLOCK_STEPPED",
      message: "The wall clock of this host was set back by 1.00 h.",
    });
    expect(clock.look(1_008_100, 8000)).toBeNull();
  });

  it("is a disk without room, once each way, and not one on the edge again and again", () => {
    const room = new RoomWatch("/state");
    expect(room.look(5e6)).toBeNull();
    expect(room.look(null)).toBeNull();
    expect(room.look(4096)).toMatchObject({
      code: "DISK_NEARLY_FULL",
      message: "The file system of /state is full: it has 4 KB left.",
    });
    expect(room.look(0)).toBeNull();
    expect(room.look(1_100_000)).toBeNull();
    expect(room.look(900_000)).toBeNull();
    expect(room.look(5e6)).toMatchObject({ code: "DISK_HAS_ROOM" });
    expect(room.look(4096)).toMatchObject({ code: "DISK_NEARLY_FULL" });
  });

  it("is a supervisor that was killed, once, and again when the next one is", () => {
    const supervisor = new SupervisorWatch();
    for (const pid of [10, 11]) {
      expect(supervisor.look(pid, false)).toBeNull();
      expect(supervisor.look(null, false)).toMatchObject({ code: "SUPERVISOR_GONE", facts: { pid } });
      expect(supervisor.look(null, false)).toBeNull();
    }
  });

  it("is one that ended for a restart only when no other comes", () => {
    const supervisor = new SupervisorWatch();
    expect(supervisor.look(null, true)).toBeNull();
    expect(supervisor.look(null, true)).toBeNull();
    expect(supervisor.look(10, false)).toBeNull();
    expect(supervisor.look(null, true)).toBeNull();
    expect(supervisor.look(11, false)).toBeNull();
    expect(supervisor.look(null, true)).toBeNull();
    expect(supervisor.look(null, true)).toMatchObject({ code: "SUPERVISOR_GONE", facts: { pid: 11 } });
  });
});
