import { describe, expect, it } from "vitest";
import { MasterBench, record, START_US } from "./support/master-bench.ts";

describe("the master", () => {
  it("waits after a cold start for a host that it has not heard yet", () => {
    const master = new MasterBench({ bootedAtUs: START_US, bootGraceUs: 20_000_000 });
    master.replica([{ node: 2, record: record() }]);
    master.fence(2, "yes");
    master.advance([1, 3], 15_000_000);
    expect(master.blockedFor()).toBe("VM_BOOT_GRACE");
    master.advance([1, 3], 6_000_000);
    expect(master.codes).toContain("VM_PLACED");
  });

  it.each([
    [20_000_000, 3],
    [0, 1],
  ])("with a boot_grace of %i µs, starts a VM that node 3 has shut down on node %i", (bootGraceUs, node) => {
    const master = new MasterBench({ bootedAtUs: START_US, bootGraceUs });
    const records = [record({ released: { to: null } })];
    master.replica([]);
    master.hosts.set(3, { copies: [], records, change: {} });
    master.advance([1, 2, 3], 5_000_000);
    expect(master.orderTo(node)).toMatchObject({ kind: "run" });
  });
});
