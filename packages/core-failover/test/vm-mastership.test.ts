import { describe, expect, it } from "vitest";
import { record, standing } from "./vm-desk.ts";

describe("a master", () => {
  it("waits for the replica in its second mastership as in the first, and reports when the relocation is done", () => {
    const desk = standing();
    desk.term += 2;
    desk.effects = [];
    desk.fence(2, "yes");
    desk.input({ kind: "replica", term: desk.term - 2, records: [] });
    desk.go([1, 3]);
    expect(desk.runsAt().filter((node) => node !== 2)).toEqual([]);
    // The VM was stopped while this node was not master.
    desk.replica([{ node: 2, record: record({ revision: 2, wanted: "stopped" }) }]);
    desk.go([1, 3]);
    expect(desk.codes).not.toContain("VM_PLACED");
    expect(desk.effects).toContain("relocated");
  });

  it("repeats its assignments with every second grant, and needs no timer for it", () => {
    const desk = standing();
    desk.effects = [];
    for (let grant = 0; grant < 8; grant += 1) {
      desk.nowUs += 252_000;
      desk.judge();
      for (const node of [1, 2, 3]) desk.answer(node);
      if (grant > 1) expect(desk.wakeAtUs).toBeGreaterThan(desk.nowUs + 252_000);
    }
    expect(desk.effects.filter((kind) => kind === "statement")).toHaveLength(3 * 4);
  });
});
