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
    expect(storageSteps(bench).at(-1)).toBe("start-instance");
    expect(bench.reasons).toContain("VM_STORAGE_FENCED");
    expect(bench.state.vms["a"]?.saved?.started).toMatchObject(SAN);
  });

  it("is not readmitted while it fences for a VM that has no instance yet", () => {
    const bench = idle();
    bench.held.add("fence-storage");
    bench.assign([order()]);
    bench.run(90_000);
    expect(bench.steps.map((each) => each.step.kind)).toEqual(["fence-storage"]);
    bench.run(1_200_000, "none");
    bench.run(2_000_000, "out");
    expect(bench.clean).toBeNull();
    bench.held.clear();
    bench.run(200_000, "out");
    expect(bench.clean).toBe(1);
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
      expect(bench.kinds()).not.toContain("start-instance");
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
    expect(storageSteps(bench)).toEqual([
      "pause-instance",
      "join-storage",
      "join-storage",
      "resume-instance",
    ]);
  });

  // The master does not learn that an instance has lost its gate while the host is out.
  it.each([true, false])(
    "keeps its old key after a readmission until its instance is confirmed; gated: %s",
    (gated) => {
      const bench = started();
      bench.input({ kind: "config", config: { ...bench.state.config, joinsStorage: true } });
      bench.run(1_200_000, "out");
      const { definition } = recordAt(OURS);
      const next = {
        definition,
        storage: "shared" as const,
        gated: true,
        snapshot: null,
        storages: [],
        ...SAN,
      };
      const running = {
        vm: "a",
        seen: { definition, started: definition },
        next,
        started: { definition, ...SAN, gated },
      };
      bench.input({ kind: "runs", running });
      expect(bench.state.vms["a"]?.record?.started?.gated).toBe(gated);
      bench.done = [];
      bench.run(6_000_000);
      expect(storageSteps(bench)).toEqual([]);
      bench.assign([order()], { view: { term: bench.term, number: 3 } });
      bench.run(200_000);
      expect(storageSteps(bench)).toEqual(["join-storage", "resume-instance"]);
    },
  );

  it("registers periodically without a VM, and leaves a running VM alone if that fails", () => {
    for (const bench of [idle(), started()]) {
      bench.input({ kind: "config", config: { ...bench.state.config, joinsStorage: true } });
      bench.failing.add("join-storage");
      bench.run(11_000_000);
      expect(new Set(storageSteps(bench))).toEqual(new Set(["join-storage"]));
      expect(storageSteps(bench).length).toBeGreaterThan(1);
    }
  });

  it("joins once more when the last storage leaves the configuration, so that the driver forgets it", () => {
    const bench = idle();
    for (const joinsStorage of [true, false]) {
      bench.done = [];
      bench.input({ kind: "config", config: { ...bench.state.config, joinsStorage } });
      bench.run(11_000_000);
    }
    expect(storageSteps(bench)).toEqual(["join-storage"]);
  });
});

describe("a host that must register a new path while two VMs run", () => {
  function withSecond(change: Partial<VmRecord> = {}): HostBench {
    const bench = idle();
    bench.input({ kind: "config", config: { ...bench.state.config, joinsStorage: true } });
    const second = { ...recordAt(OURS), ...SAN, vm: "b", ...change };
    bench.assign([order(), order({ vm: "b", record: second, fence: FENCE })]);
    bench.run(300_000);
    bench.done = [];
    bench.isUnregistered = true;
    return bench;
  }
  const paused = ({ done }: HostBench) =>
    done.flatMap((step) => (step.kind === "pause-instance" ? step.vm : []));

  it("pauses neither during the live migration of one", () => {
    const bench = withSecond();
    bench.held.add("migrate-instance");
    const [ofSecond, target] = [
      { vm: "b", placement: OURS },
      { term: 1, number: 11 },
    ];
    bench.assign([order(), { kind: "migrate", ...ofSecond, to: 2, target }]);
    bench.run(7_000_000);
    expect([bench.reasons.includes("STORAGE_NOT_JOINED"), paused(bench)]).toEqual([true, []]);
    bench.held.clear();
    bench.copies = bench.copies.filter(({ vm }) => vm === "a");
    bench.run(7_000_000);
    expect([bench.isUnregistered, bench.copies]).toEqual([false, [{ vm: "a", state: "running" }]]);
    expect(bench.reasons).toContain("VM_PAUSED_TO_JOIN");
  });

  it.each([{ state: "running" }, { state: "paused", held: true }] as const)(
    "does not wait for an ungated one that is $state",
    (seen) => {
      const bench = withSecond({ gated: false });
      bench.copies = [
        { vm: "a", state: "running" },
        { vm: "b", ...seen },
      ];
      bench.run(7_000_000);
      expect([bench.isUnregistered, paused(bench)]).toEqual([false, ["a"]]);
      expect(bench.done.findLast(({ kind }) => kind === "join-storage")).toMatchObject({
        users: [{ isUngated: false }, { isUngated: true }],
      });
    },
  );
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

  it.each<[string, Partial<VmRecord>, number[]]>([
    ["redefined", { definition: "d".repeat(64) }, [2, 3]],
    ["forgotten", { wanted: "undefined", released: { to: null } }, [2, 3]],
    ["left as it was", {}, [2]],
  ])(
    "judges a fenced host by its last report, after its VM has left it and was %s",
    (_how, change, nodes) => {
      const master = withNeighbour({});
      master.fence(3);
      const moved = record({
        ...SAN,
        vm: "b",
        placement: { term: 2, number: 99 },
        wanted: "stopped",
        ...change,
      });
      master.hosts.get(1)?.records.push({ ...moved, released: { to: null } });
      master.advance([1, 2], 11_000_000);
      master.fence(2);
      master.advance([1], 11_000_000);
      expect(fenceOf(master)).toMatchObject({ nodes });
    },
  );

  it("does not spare a host that was given a VM, and never reported with which disks it started it", () => {
    const master = withRunningVm(SAN, WAIT);
    master.hosts.get(3)?.records.push(record({ ...SAN, vm: "b", storage: "local", released: { to: null } }));
    master.answer(3);
    master.advance([1, 2]);
    expect(master.assignments.get(3)?.orders).toMatchObject([{ kind: "run", vm: "b" }]);
    for (const node of [2, 3]) master.fence(node);
    master.advance([1], 11_000_000);
    expect(fenceOf(master)).toMatchObject({ nodes: [2, 3] });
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
