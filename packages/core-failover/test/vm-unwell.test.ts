import { describe, expect, it } from "vitest";
import { copy, type Desk, record, standing } from "./vm-desk.ts";

const ALL = [1, 2, 3];

describe("a host that is being stopped while its disk takes no writes", () => {
  function stopping(): Desk {
    const desk = standing();
    desk.unwell = [{ node: 2, writes: false }];
    desk.hosts.set(2, { copies: [copy()], records: [record()], change: { leaving: true } });
    desk.go(ALL, 5_000_000);
    return desk;
  }

  it("has its VM migrated if the disk recovers", () => {
    const desk = stopping();
    expect(desk.codes).not.toContain("VM_MOVING");
    desk.unwell = [];
    desk.go(ALL);
    expect(desk.codes).toContain("VM_MOVING");
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
  });

  it("has its VM shut down if the disk does not recover", () => {
    const desk = stopping();
    desk.go(ALL, 16_000_000);
    expect(desk.orderTo(2)).toMatchObject({ kind: "stop" });
  });
});

describe("a host that is short of CPU time", () => {
  it("gets a dead host's VM only after the healthy host has failed to start it", () => {
    const desk = standing();
    desk.unwell = [{ node: 3, writes: true }];
    desk.fence(2);
    desk.go([1, 3]);
    const order = desk.orderTo(1);
    if (order?.kind !== "run") throw new Error("node 1 is not the first to be tried");
    const { placement } = order;
    const failures = [{ vm: "a", placement, code: "NO_SPACE", message: "No space." }];
    desk.hosts.set(1, {
      copies: [],
      records: [record({ placement, released: { to: null } })],
      change: { failures },
    });
    desk.go([1, 3], 5_000_000);
    expect(desk.orderTo(3)).toMatchObject({ kind: "run" });
  });
});
