import type { VmOrder } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { createRelocatorState, departureOf } from "../src/index.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";
import { relocatorConfig } from "./support/model.ts";

const AWAY_FOR_US = 90_000_000;

describe("the master, while a host's node is away for a moment", () => {
  const left = (master: MasterBench) => {
    const records = [record({ returns: true })];
    master.hosts.set(2, {
      copies: [instance({ stays: true })],
      records,
      change: { leaving: true, keepsLocal: true },
    });
    master.advance([1, 2, 3], 300_000);
    master.fence(2);
    master.hosts.set(2, {
      copies: [instance({ state: "paused", wasOut: true, confirmed: false })],
      records,
      change: {},
    });
  };

  it("leaves the VM that keeps running there with that host", () => {
    const master = withRunningVm();
    left(master);
    master.advance([1, 3], AWAY_FOR_US - 2_000_000);
    expect(master.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    // The returning host gets its order before it is a member again.
    master.advance([1, 2, 3], 500_000);
    master.back(2);
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
    expect(master.codes).not.toContain("VM_PLACED");
    expect(master.blockedFor()).toBeUndefined();
  });

  it("starts the VM elsewhere when the node stays away too long", () => {
    const master = withRunningVm();
    left(master);
    master.advance([1, 3], AWAY_FOR_US + 1_000_000);
    expect(master.codes.filter((code) => code === "VM_PLACED")).toHaveLength(1);
    expect(master.runsAt()).not.toContain(2);
  });

  it.each([{}, { storage: "local" as const }])(
    "shuts down a VM that keeps the host's watchdog armed, because a reset would end all VMs there (%j)",
    (where) => {
      const master = withRunningVm({ gated: false, watchdogUs: 10_000_000, ...where });
      for (const node of [1, 3])
        Object.assign(master.hosts.get(node) ?? {}, { change: { memoryMib: 1, watchdogUs: 10_000_000 } });
      master.advance([1, 2, 3], 300_000);
      Object.assign(master.hosts.get(2) ?? {}, { change: { leaving: true, keepsLocal: true } });
      master.advance([1, 2, 3], 5_000_000);
      expect(master.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
    },
  );

  it("does not use that host's power device meanwhile, even for an ungated VM", () => {
    const passing = { gated: false };
    const master = withRunningVm(passing, { devices: [2], devicesKey: "2" });
    const records = [record({ ...passing, returns: true })];
    master.hosts.set(2, { copies: [instance()], records, change: { leaving: true, keepsLocal: true } });
    master.advance([1, 2, 3], 300_000);
    master.fence(2);
    master.advance([1, 3], AWAY_FOR_US - 2_000_000);
    expect(master.asked).toEqual([]);
    expect(master.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    master.advance([1, 3], 5_000_000);
    expect(master.asked).toMatchObject([{ node: 2 }]);
  });

  it("also waits for the host if it became master meanwhile", () => {
    const master = new MasterBench();
    const records = [record({ returns: true })];
    master.fence(2);
    master.replica([{ node: 2, record: record({ returns: true }) }]);
    master.advance([1, 3], 20_000_000);
    expect(master.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    master.hosts.set(2, {
      copies: [instance({ state: "paused", wasOut: true, confirmed: false })],
      records,
      change: {},
    });
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toEqual([2]);
    expect(master.codes).not.toContain("VM_PLACED");
  });
});

describe("the host", () => {
  const leave = (bench: HostBench) => {
    bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    bench.assign([{ ...run(), stays: true } as VmOrder], { clears: true });
  };
  const saved = (bench: HostBench) => bench.state.vms["a"]?.saved;

  it("leaves only once the VM's stored record says that the node will return", () => {
    const bench = running();
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => departureOf(bench.state, relocator, bench.nowUs).mayGo;
    bench.held.add("save-records");
    leave(bench);
    bench.run(200_000);
    expect(mayGo()).toBe(false);
    bench.held.clear();
    bench.run(200_000);
    expect(mayGo()).toBe(true);
    expect(saved(bench)).toMatchObject({ returns: true });
    expect(bench.reports.at(-1)?.records).toMatchObject([{ vm: "a", returns: true }]);
  });

  it("does not wait for ever for a disk that hangs", () => {
    const bench = running();
    bench.held.add("save-records");
    for (let second = 0; second < 22; second += 1) {
      leave(bench);
      bench.run(1_000_000);
    }
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    expect(departureOf(bench.state, relocator, bench.nowUs).mayGo).toBe(true);
  });

  it("does not announce its return while another VM is still to move, so that nothing waits if it dies then", () => {
    const other = { ...recordAt(OURS), vm: "b" };
    const bench = new HostBench([recordAt(OURS), other], 2);
    bench.copies = [recordAt(OURS), other].map(({ vm }) => ({ vm, state: "running" }));
    const orders = (stays: boolean): VmOrder[] => [
      { ...run(), ...(stays ? { stays } : {}) },
      { ...run(), vm: "b", record: other } as VmOrder,
    ];
    bench.run(1_200_000);
    bench.assign(orders(false));
    bench.run(300_000);
    bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    bench.assign(orders(true), { clears: true });
    bench.run(500_000);
    expect(bench.state.vms["b"]?.instance?.state).toBe("running");
    expect(saved(bench)).not.toHaveProperty("returns");
  });

  it("cancels a live migration that cannot finish in time, and leaves the VM running", () => {
    const bench = running();
    const target = { term: 1, number: 20 };
    const leave = (leftUs: number) => bench.input({ kind: "leave", leftUs, keepsLocal: true });
    for (const kind of ["migrate-instance", "cancel-migration"] as const) bench.held.add(kind);
    const isCancelled = () => bench.steps.some(({ step }) => step.kind === "cancel-migration");
    leave(30_000_000);
    for (let second = 0; second < 28; second += 1) {
      leave(30_000_000 - second * 1_000_000);
      bench.assign([{ kind: "migrate", vm: "a", placement: OURS, to: 2, target }], { clears: true });
      bench.run(1_000_000);
      if (second === 20) expect(isCancelled()).toBe(false);
    }
    expect(isCancelled()).toBe(true);
    expect(bench.kinds()).not.toContain("shutdown-instance");
  });

  it("shuts its VMs down when the master ignores the stop, since that master would start them elsewhere at once", () => {
    const bench = running();
    for (let second = 0; second < 7; second += 1) {
      bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
      bench.assign([run()]);
      bench.run(1_000_000);
    }
    expect(bench.kinds()).toContain("shutdown-instance");
  });

  it("keeps `returns` in the record after its restart, until it has a lease", () => {
    const bench = new HostBench([{ ...recordAt(OURS), returns: true }], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(3_000_000, "out");
    expect(bench.reports.at(-1)?.records).toMatchObject([{ returns: true }]);
    bench.assign([run()], { view: { term: 1, number: 2 } });
    bench.run(300_000, "out");
    expect(saved(bench)).toHaveProperty("returns");
    bench.run(500_000);
    expect(saved(bench)).not.toHaveProperty("returns");
  });

  it("that gets the VM instead does not inherit `returns`", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([{ ...run(), record: { ...recordAt(OLD), returns: true } } as VmOrder]);
    bench.run(300_000);
    expect(saved(bench)).toMatchObject({ placement: OURS });
    expect(saved(bench)).not.toHaveProperty("returns");
  });
});
