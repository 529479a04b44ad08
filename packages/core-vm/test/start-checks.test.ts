import type { ImageUse } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";
import { described, readersOf } from "./support/readers.ts";

describe("the checks of what would prevent a start", () => {
  it("are not repeated while hosts only repeat their reports", () => {
    const bench = withRunningVm();
    const { master } = readersOf(bench);
    const { noOtherHost } = master.describe();
    bench.advance([1, 2, 3]);
    expect(master.describe().noOtherHost).toBe(noOtherHost);
  });

  it.each([true, false])(
    "show a change at once, whether the master has acted on it or not (%s)",
    (hasActed) => {
      const bench = withRunningVm();
      const { master } = readersOf(bench);
      expect(master.describe().noOtherHost).toEqual([]);
      // As in a large cluster, where changes wait for their batch.
      Object.assign(bench.state.masterState?.pace ?? {}, { batchUs: 30_000 });
      bench.endsBatches = hasActed;
      bench.input({ kind: "lacks", lacks: { a: [{ what: "br0", nodes: [1, 3] }] } });
      expect(bench.state.masterState?.pace.status === "changed").toBe(!hasActed);
      expect(master.describe().noOtherHost).toMatchObject([{ vms: ["a"] }]);
    },
  );

  it("are repeated when a wait ends, even before the master wakes", () => {
    const disk: ImageUse = { target: "sda", source: "nbd:data", access: "alone", ids: ["data"] };
    const bench = new MasterBench();
    bench.input({ kind: "images", added: { a: [disk], b: [disk] }, removed: [] });
    const forgotten = record({
      vm: "b",
      definition: "b",
      wanted: "undefined",
      gated: false,
      watchdogUs: 1e6,
    });
    bench.hosts.set(2, { copies: [], records: [record({ released: { to: null } })], change: {} });
    bench.hosts.set(3, { copies: [instance({ vm: "b" })], records: [forgotten], change: {} });
    bench.replica();
    bench.advance([1, 2, 3]);
    bench.fence(3);
    bench.advance([1, 2]);
    Object.assign(bench.state.masterState?.table["b"] ?? {}, { state: { name: "stopped", owner: null } });
    const { master } = readersOf(bench);
    expect(master.describe().diskConflicts).toHaveLength(1);
    bench.nowUs += 60_000_000;
    expect(described(bench).diskConflicts).toEqual([]);
    expect(master.describe().diskConflicts).toEqual([]);
  });
});
