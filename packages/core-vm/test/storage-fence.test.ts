import type { VmOrder, VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { planWithout } from "../src/index.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";
import { instance, type MasterBench, record, SETTLE_US, withRunningVm } from "./support/master-bench.ts";

const SAN = { fencedByStorage: true };
const FENCE = { nodes: [3], spared: [1, 2], view: { term: 1, number: 1 } };
const WAIT = { relocateAfterUs: 10_000_000 };

function order(change: Partial<VmOrder & { kind: "run" }> = { fence: FENCE }): VmOrder {
  return {
    kind: "run",
    vm: "a",
    placement: OURS,
    record: { ...recordAt(OURS), ...SAN },
    waitUs: 0,
    ...change,
  };
}

function idle(): HostBench {
  const bench = new HostBench();
  bench.run(1_200_000);
  return bench;
}

function started(): HostBench {
  const bench = idle();
  bench.assign([order()]);
  bench.run(300_000);
  bench.done = [];
  return bench;
}

function storageSteps(bench: HostBench): string[] {
  return bench.kinds().filter((kind) => /^(join|fence|start|pause|resume)-/.test(kind));
}

describe("a host with a VM that is fenced by its storage", () => {
  it("registers, fences, waits storage_settle and starts", () => {
    const bench = idle();
    bench.assign([order()]);
    bench.run(90_000);
    expect(storageSteps(bench)).toEqual(["join-storage", "fence-storage"]);
    bench.run(10_000);
    expect(storageSteps(bench).at(-1)).toBe("start-copy");
    expect(bench.reasons).toContain("VM_STORAGE_FENCED");
    expect(bench.state.vms["a"]?.saved?.started).toMatchObject(SAN);
  });

  it("keeps the fence when a new master repeats the order without it", () => {
    const bench = idle();
    bench.held.add("join-storage");
    bench.assign([order()]);
    bench.assign([order({})]);
    bench.held.clear();
    bench.run(300_000);
    expect(bench.done.find(({ kind }) => kind === "fence-storage")).toMatchObject(FENCE);
  });

  it.each(["join-storage", "fence-storage", null] as const)(
    "gives the placement back if %s fails, or the order has no fence",
    (kind) => {
      const bench = idle();
      if (kind !== null) bench.failing.add(kind);
      bench.assign([kind === null ? order({}) : order()]);
      bench.run(500_000);
      expect(bench.kinds()).not.toContain("start-copy");
      expect(bench.reports.at(-1)).toMatchObject({
        records: [{ released: { to: null } }],
        failures: [{ vm: "a", code: kind === null ? "VM_EDITED" : "TOOL_FAILED" }],
      });
    },
  );

  it("does not count a registration that began before a lapse of the lease", () => {
    const bench = started();
    bench.run(1_200_000, "none");
    bench.held.add("join-storage");
    for (let lapses = 0; lapses < 2; lapses++) {
      bench.run(1_200_000, "none");
      bench.run(200_000);
      bench.assign([order()]);
    }
    bench.held.clear();
    bench.run(200_000);
    expect(storageSteps(bench)).toEqual(["pause-copy", "join-storage", "join-storage", "resume-copy"]);
  });

  it("registers periodically without a VM, and leaves a running VM alone if that fails", () => {
    for (const bench of [idle(), started()]) {
      bench.input({ kind: "config", config: { ...bench.state.config, joinsStorage: true } });
      bench.failing.add("join-storage");
      bench.run(11_000_000);
      expect(new Set(storageSteps(bench))).toEqual(new Set(["join-storage"]));
      expect(storageSteps(bench).length).toBeGreaterThan(1);
    }
  });
});

function fenceOf(master: MasterBench) {
  const given = master.orderTo(1) ?? master.orderTo(3);
  return given?.kind === "run" ? given.fence : undefined;
}

/** Gives node 3 a VM of its own on the same storage. */
function withNeighbour(change: Partial<VmRecord>, node = 3): MasterBench {
  const master = withRunningVm(SAN, WAIT);
  const host = master.hosts.get(node);
  host?.copies.push(instance({ vm: "b" }));
  host?.records.push(record({ ...SAN, vm: "b", ...change }));
  master.advance([1, 2, 3]);
  return master;
}

describe("the master of a VM that is fenced by its storage", () => {
  it("spares a fenced host that has answered that it has no instance", () => {
    const master = withNeighbour({});
    for (const node of [2, 3]) master.fence(node);
    master.advance([1], 11_000_000);
    expect(fenceOf(master)).toMatchObject({ nodes: [2], spared: [1, 3] });
  });

  it("does not spare a host with a forgotten VM, whose disks may have been reused", () => {
    const master = withNeighbour({ wanted: "undefined" });
    for (const node of [2, 3]) master.fence(node);
    master.advance([1], 11_000_000);
    expect(fenceOf(master)).toMatchObject({ nodes: [2, 3], spared: [1] });
  });

  it("names an owner that was removed from the node list", () => {
    const master = withRunningVm(SAN);
    master.members = [1, 3];
    master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    master.advance([1, 3]);
    expect(fenceOf(master)).toMatchObject({ nodes: [2], spared: [1, 3] });
  });

  it("waits for the longest relocate_after on that host, and the plan says so", () => {
    const master = withNeighbour({ relocateAfterMs: 20_000 }, 2);
    expect(planWithout(master.state, [2], master.nowUs)).toMatchObject({
      placed: [{ relocateAfterMs: 20_000 }, { relocateAfterMs: 20_000 }],
      orderedWithinMs: 20_000 + SETTLE_US / 1000,
    });
    master.fence(2);
    master.advance([1, 3], 19_000_000);
    expect([master.codes.includes("VM_PLACED"), master.blockedFor()]).toEqual([false, "VM_WAITS_FOR_HOST"]);
    master.advance([1, 3], 1_500_000);
    expect(master.codes).toContain("VM_PLACED");
  });
});
