import { describe, expect, it } from "vitest";
import { silentHosts, vmsDownWithHost } from "../src/index.ts";
import { type MasterBench, withRunningVm, TOKEN_US } from "./support/master-bench.ts";

/** Kills node 2 while automatic failover is off, so that its VM stays assigned to it. */
function lose(master: MasterBench, verdict: "yes" | "pending" = "yes"): MasterBench {
  master.disarmed = true;
  master.fence(2, verdict);
  master.advance([1, 3], 2 * TOKEN_US);
  return master;
}

describe("a host's report", () => {
  it("counts while a member is a little late, and no longer", () => {
    const master = withRunningVm();
    master.advance([1, 3], 2 * TOKEN_US);
    expect(silentHosts(master.state, true, master.nowUs)).toEqual([]);
    master.advance([1, 3], 2 * TOKEN_US);
    expect(silentHosts(master.state, true, master.nowUs)).toEqual([2]);
  });

  it("is stale after a token if its host is out of the view, and counts again when that host reports", () => {
    const master = lose(withRunningVm());
    expect(silentHosts(master.state, true, master.nowUs)).toEqual([2]);
    master.answer(2);
    expect(silentHosts(master.state, true, master.nowUs)).toEqual([]);
  });

  it("is stale after a token on a host that is itself cut off", () => {
    const master = withRunningVm();
    master.advance([1], 2 * TOKEN_US);
    expect(silentHosts(master.state, false, master.nowUs)).toEqual([2, 3]);
  });
});

describe("a VM on a silent host", () => {
  const down = (master: MasterBench) => vmsDownWithHost(master.state, master.nowUs);

  it("is down once that host is fenced", () => {
    expect(down(withRunningVm())).toEqual([]);
    expect(down(lose(withRunningVm(), "pending"))).toEqual([]);
    expect(down(lose(withRunningVm()))).toEqual(["a"]);
  });

  it.each([
    ["it is not gated", { gated: false }],
    ["it is unprotected", { unprotected: { revision: 1, stage: "open" as const } }],
    ["its node announced its return", { returns: true }],
  ])("is not known to be down if %s, until that host is off", (_what, change) => {
    const master = lose(withRunningVm(change));
    expect(down(master)).toEqual([]);
    master.input({ kind: "confirm-off", node: 2 });
    expect(down(master)).toEqual(["a"]);
  });
});
