import type { MoveMark } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { failbackWaits, OPEN_POLICY } from "../../src/index.ts";
import { instance, MasterBench, record } from "../support/master-bench.ts";

const ALL = [1, 2, 3];

/** The VM runs on node 2, and prefers node 3. */
function cluster(moved?: MoveMark, prefer = [3]): MasterBench {
  const master = new MasterBench({
    policy: { ...OPEN_POLICY, rules: [{ vm: "a", prefer, failback: true }] },
  });
  Object.assign(master.hosts.get(2) ?? {}, { copies: [instance()], records: [record({ moved })] });
  master.replica();
  master.advance(ALL);
  return master;
}

const waitOf = (master: MasterBench) => failbackWaits(master.state, master.nowUs).get("a");

describe("a VM that has not failed back", () => {
  it.each([
    [undefined, /for 1 min$/],
    [{ cause: "failback", to: 3, failbacks: 1 }, /for 4 min, since it has failed back once/],
  ])("after the move %j does so at the time that is shown", (moved, why) => {
    const master = cluster(moved);
    const wait = waitOf(master);
    expect(wait).toMatchObject({ to: 3, why: expect.stringMatching(why) });
    master.advance(ALL, (wait?.inMs ?? 0) * 1000 - 500_000);
    expect(master.codes).not.toContain("VM_MOVING");
    master.advance(ALL, 11_000_000);
    expect([master.codes.includes("VM_MOVING"), waitOf(master)]).toEqual([true, undefined]);
  });

  it("has no time if an operator has moved it, or its host is away", () => {
    expect(waitOf(cluster({ cause: "operator", to: 2 }))).toEqual({
      to: 3,
      why: expect.stringContaining("quorate vm move a 3"),
    });
    const master = cluster();
    master.fence(3);
    master.advance([1, 2]);
    expect(waitOf(master)).toEqual({ to: 3, why: expect.stringContaining("does not accept") });
  });

  it("does not wait on the host that it prefers most", () => {
    expect(waitOf(cluster(undefined, [2, 3]))).toBeUndefined();
  });
});
