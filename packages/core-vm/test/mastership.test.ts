import { describe, expect, it } from "vitest";
import { record, withRunningVm } from "./support/master-bench.ts";

describe("a master", () => {
  it("waits for the replica in its second mastership as in the first, and reports when the relocation is done", () => {
    const master = withRunningVm();
    master.term += 2;
    master.effects = [];
    master.fence(2, "yes");
    master.input({ kind: "replica", term: master.term - 2, records: [] });
    master.advance([1, 3]);
    expect(master.runsAt().filter((node) => node !== 2)).toEqual([]);
    // The VM was stopped while this node was not master.
    master.replica([{ node: 2, record: record({ revision: 2, wanted: "stopped" }) }]);
    master.advance([1, 3]);
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.effects).toContain("relocated");
  });

  it("repeats its assignments with every second grant, and needs no timer for it", () => {
    const master = withRunningVm();
    master.effects = [];
    for (let grant = 0; grant < 8; grant += 1) {
      master.nowUs += 252_000;
      master.sendQuorumStatus();
      for (const node of [1, 2, 3]) master.answer(node);
      if (grant > 1) expect(master.wakeAtUs).toBeGreaterThan(master.nowUs + 252_000);
    }
    expect(master.effects.filter((kind) => kind === "statement-unchanged")).toHaveLength(3 * 4);
  });
});
