import { describe, expect, it } from "vitest";
import { MasterBench, record, START_US, withRunningVm } from "./support/master-bench.ts";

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
    ["during", 50, "VM_BOOT_GRACE"],
    ["after", 30, undefined],
  ])("after a loss of quorum that began %s boot_grace, %i s ago, waits with %s", (_when, seconds, code) => {
    const master = new MasterBench({ bootedAtUs: START_US - 60_000_000, bootGraceUs: 20_000_000 });
    master.outage = { fromUs: START_US - seconds * 1_000_000, untilUs: START_US };
    master.replica([{ node: 2, record: record() }]);
    master.fence(2);
    master.advance([1, 3], 19_000_000);
    expect(master.blockedFor()).toBe(code);
    master.advance([1, 3], 2_000_000);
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

describe("a VM whose last host is heard after a cold start, but is no member yet", () => {
  const COLD = { bootedAtUs: START_US, bootGraceUs: 20_000_000 };

  function hearNode2(master: MasterBench, seconds: number, reporting = [1, 3]): void {
    master.input({ kind: "seen", nodes: [2, 3] });
    for (let half = 0; half < 2 * seconds; half += 1) {
      master.input({ kind: "heard", hosts: [{ node: 2, atUs: master.nowUs }] });
      master.advance(reporting, 500_000);
    }
  }

  function waiting(): MasterBench {
    const master = new MasterBench(COLD);
    master.replica([{ node: 2, record: record() }]);
    master.fence(2);
    hearNode2(master, 5);
    expect(master.blockedFor()).toBe("VM_BOOT_GRACE");
    return master;
  }

  it("starts there once that host has joined and its libvirt answers", () => {
    const master = waiting();
    master.back(2);
    master.hosts.set(2, { copies: [], records: [record()], change: { hypervisorSilent: true } });
    hearNode2(master, 3, [1, 2, 3]);
    master.hosts.set(2, { copies: [], records: [record()], change: {} });
    hearNode2(master, 3, [1, 2, 3]);
    expect(master.runsAt()).toEqual([2]);
  });

  it("starts elsewhere when that host falls silent again", () => {
    const master = waiting();
    master.advance([1, 3], 2_000_000);
    expect(master.runsAt()).toEqual([1]);
  });

  it("starts elsewhere after boot_grace", () => {
    const master = waiting();
    hearNode2(master, 17);
    expect(master.runsAt()).toEqual([1]);
  });

  it("fails over at once if it has run there since", () => {
    const master = withRunningVm({}, COLD);
    master.fence(2);
    hearNode2(master, 2);
    expect(master.runsAt()).toContain(1);
  });
});
