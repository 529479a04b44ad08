import { describe, expect, it } from "vitest";
import { silentHosts, vmsDownWithHost } from "../src/index.ts";
import { type Desk, standing, TOKEN_US } from "./vm-desk.ts";

/** Kills node 2 while automatic failover is off, so that its VM stays assigned to it. */
function lose(desk: Desk, verdict: "yes" | "pending" = "yes"): Desk {
  desk.disarmed = true;
  desk.fence(2, verdict);
  desk.go([1, 3], 2 * TOKEN_US);
  return desk;
}

describe("a host's report", () => {
  it("counts while a member is a little late, and no longer", () => {
    const desk = standing();
    desk.go([1, 3], 2 * TOKEN_US);
    expect(silentHosts(desk.state, true, desk.nowUs)).toEqual([]);
    desk.go([1, 3], 2 * TOKEN_US);
    expect(silentHosts(desk.state, true, desk.nowUs)).toEqual([2]);
  });

  it("is stale after a token if its host is out of the view, and counts again when that host reports", () => {
    const desk = lose(standing());
    expect(silentHosts(desk.state, true, desk.nowUs)).toEqual([2]);
    desk.answer(2);
    expect(silentHosts(desk.state, true, desk.nowUs)).toEqual([]);
  });

  it("is stale after a token on a host that is itself cut off", () => {
    const desk = standing();
    desk.go([1], 2 * TOKEN_US);
    expect(silentHosts(desk.state, false, desk.nowUs)).toEqual([2, 3]);
  });
});

describe("a VM on a silent host", () => {
  const down = (desk: Desk) => vmsDownWithHost(desk.state, desk.nowUs);

  it("is down once that host is fenced", () => {
    expect(down(standing())).toEqual([]);
    expect(down(lose(standing(), "pending"))).toEqual([]);
    expect(down(lose(standing()))).toEqual(["a"]);
  });

  it.each([
    ["it is not gated", { gated: false }],
    ["it is unprotected", { unprotected: { revision: 1, stage: "open" as const } }],
    ["its node announced its return", { returns: true }],
  ])("is not known to be down if %s, until that host is off", (_what, change) => {
    const desk = lose(standing(change));
    expect(down(desk)).toEqual([]);
    desk.input({ kind: "confirm-off", node: 2 });
    expect(down(desk)).toEqual(["a"]);
  });
});
