import { describe, expect, it } from "vitest";
import { createRelocatorState, departureOf, type VmOrder } from "../src/index.ts";
import { Bench, OURS, recordAt, run, running } from "./vm-bench.ts";
import { copy, Desk, OLD, record, standing } from "./vm-desk.ts";
import { relocatorConfig } from "./vm-model.ts";

const AWAY_FOR_US = 90_000_000;

describe("the master, while a host's node is away for a moment", () => {
  const left = (desk: Desk) => {
    const records = [record({ returns: true })];
    desk.hosts.set(2, {
      copies: [copy({ stays: true })],
      records,
      change: { leaving: true, keepsLocal: true },
    });
    desk.go([1, 2, 3], 300_000);
    desk.fence(2);
    desk.hosts.set(2, {
      copies: [copy({ state: "paused", wasOut: true, confirmed: false })],
      records,
      change: {},
    });
  };

  it("leaves the VM that keeps running there with that host", () => {
    const desk = standing();
    left(desk);
    desk.go([1, 3], AWAY_FOR_US - 2_000_000);
    expect(desk.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    // The returning host gets its order before it is a member again.
    desk.go([1, 2, 3], 500_000);
    desk.back(2);
    desk.go([1, 2, 3]);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
    expect(desk.codes).not.toContain("VM_PLACED");
    expect(desk.blockedFor()).toBeUndefined();
  });

  it("starts the VM elsewhere when the node stays away too long", () => {
    const desk = standing();
    left(desk);
    desk.go([1, 3], AWAY_FOR_US + 1_000_000);
    expect(desk.codes.filter((code) => code === "VM_PLACED")).toHaveLength(1);
    expect(desk.runsAt()).not.toContain(2);
  });

  it.each([{}, { storage: "local" as const }])(
    "shuts down a VM that keeps the host's watchdog armed, because a reset would end all VMs there (%j)",
    (where) => {
      const desk = standing({ gated: false, watchdogUs: 10_000_000, ...where });
      for (const node of [1, 3])
        Object.assign(desk.hosts.get(node) ?? {}, { change: { memoryMib: 1, watchdogUs: 10_000_000 } });
      desk.go([1, 2, 3], 300_000);
      Object.assign(desk.hosts.get(2) ?? {}, { change: { leaving: true, keepsLocal: true } });
      desk.go([1, 2, 3], 5_000_000);
      expect(desk.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
    },
  );

  it("does not use that host's power device meanwhile, even for an ungated VM", () => {
    const passing = { gated: false };
    const desk = standing(passing, { devices: [2], devicesKey: "2" });
    const records = [record({ ...passing, returns: true })];
    desk.hosts.set(2, { copies: [copy()], records, change: { leaving: true, keepsLocal: true } });
    desk.go([1, 2, 3], 300_000);
    desk.fence(2);
    desk.go([1, 3], AWAY_FOR_US - 2_000_000);
    expect(desk.asked).toEqual([]);
    expect(desk.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    desk.go([1, 3], 5_000_000);
    expect(desk.asked).toMatchObject([{ node: 2 }]);
  });

  it("also waits for the host if it became master meanwhile", () => {
    const desk = new Desk();
    const records = [record({ returns: true })];
    desk.fence(2);
    desk.replica([{ node: 2, record: record({ returns: true }) }]);
    desk.go([1, 3], 20_000_000);
    expect(desk.blockedFor()).toBe("VM_WAITS_FOR_RETURN");
    desk.hosts.set(2, {
      copies: [copy({ state: "paused", wasOut: true, confirmed: false })],
      records,
      change: {},
    });
    desk.go([1, 2, 3]);
    expect(desk.runsAt()).toEqual([2]);
    expect(desk.codes).not.toContain("VM_PLACED");
  });
});

describe("the host", () => {
  const leave = (bench: Bench) => {
    bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    bench.say([{ ...run(), stays: true } as VmOrder], { clears: true });
  };
  const saved = (bench: Bench) => bench.state.vms["a"]?.saved;

  it("leaves only once the VM's stored record says that the node will return", () => {
    const bench = running();
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => {
      const votes = { nodes: [], quorumVotes: 0 };
      return departureOf(bench.state, relocator, votes, bench.nowUs).mayGo;
    };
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
    expect(departureOf(bench.state, relocator, { nodes: [], quorumVotes: 0 }, bench.nowUs).mayGo).toBe(true);
  });

  it("does not announce its return while another VM is still to move, so that nothing waits if it dies then", () => {
    const other = { ...recordAt(OURS), vm: "b" };
    const bench = new Bench([recordAt(OURS), other], 2);
    bench.copies = [recordAt(OURS), other].map(({ vm }) => ({ vm, state: "running" }));
    const orders = (stays: boolean): VmOrder[] => [
      { ...run(), ...(stays ? { stays } : {}) },
      { ...run(), vm: "b", record: other } as VmOrder,
    ];
    bench.run(1_200_000);
    bench.say(orders(false));
    bench.run(300_000);
    bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    bench.say(orders(true), { clears: true });
    bench.run(500_000);
    expect(bench.state.vms["b"]?.copy?.state).toBe("running");
    expect(saved(bench)).not.toHaveProperty("returns");
  });

  it("cancels a live migration that cannot finish in time, and leaves the VM running", () => {
    const bench = running();
    const target = { term: 1, number: 20 };
    const leave = (leftUs: number) => bench.input({ kind: "leave", leftUs, keepsLocal: true });
    for (const kind of ["migrate-copy", "cancel-migration"] as const) bench.held.add(kind);
    const isCancelled = () => bench.steps.some(({ step }) => step.kind === "cancel-migration");
    leave(30_000_000);
    for (let second = 0; second < 28; second += 1) {
      leave(30_000_000 - second * 1_000_000);
      bench.say([{ kind: "migrate", vm: "a", placement: OURS, to: 2, target }], { clears: true });
      bench.run(1_000_000);
      if (second === 20) expect(isCancelled()).toBe(false);
    }
    expect(isCancelled()).toBe(true);
    expect(bench.kinds()).not.toContain("shutdown-copy");
  });

  it("shuts its VMs down when the master ignores the stop, since that master would start them elsewhere at once", () => {
    const bench = running();
    for (let second = 0; second < 7; second += 1) {
      bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
      bench.say([run()]);
      bench.run(1_000_000);
    }
    expect(bench.kinds()).toContain("shutdown-copy");
  });

  it("keeps `returns` in the record after its restart, until it has a lease", () => {
    const bench = new Bench([{ ...recordAt(OURS), returns: true }], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(3_000_000, "out");
    expect(bench.reports.at(-1)?.records).toMatchObject([{ returns: true }]);
    bench.say([run()], { view: { term: 1, number: 2 } });
    bench.run(300_000, "out");
    expect(saved(bench)).toHaveProperty("returns");
    bench.run(500_000);
    expect(saved(bench)).not.toHaveProperty("returns");
  });

  it("that gets the VM instead does not inherit `returns`", () => {
    const bench = new Bench();
    bench.run(1_200_000);
    bench.say([{ ...run(), record: { ...recordAt(OLD), returns: true } } as VmOrder]);
    bench.run(300_000);
    expect(saved(bench)).toMatchObject({ placement: OURS });
    expect(saved(bench)).not.toHaveProperty("returns");
  });
});
