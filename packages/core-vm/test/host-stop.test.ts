import type { NodeId, VmRecord, VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import {
  createRelocatorState,
  departureOf,
  OPEN_POLICY,
  type RelocatorConfig,
  migrationOf,
} from "../src/index.ts";
import { planDrain } from "../src/planner/plan-drain.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record, withRunningVm, TOKEN_US } from "./support/master-bench.ts";
import { relocatorConfig } from "./support/model.ts";

const ALL: NodeId[] = [1, 2, 3];

describe("the master, when a host is being stopped", () => {
  const stop = (master: MasterBench, node: NodeId, change: Partial<VmReport> = {}) => {
    const host = master.hosts.get(node);
    if (host !== undefined) host.change = { leaving: true, ...change };
  };
  const movingTo = (master: MasterBench) => migrationOf(master.state.masterState?.table["a"]?.state);

  it("migrates its VMs, places nothing there, and acknowledges the stop", () => {
    const master = withRunningVm();
    expect(master.assignments.get(2)?.clears).toBeUndefined();
    stop(master, 2);
    master.advance(ALL, 300_000);
    expect(master.codes).toContain("VM_MOVING");
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    expect(master.assignments.get(2)?.clears).toBe(true);
    master.input({ kind: "move", vm: "a", to: 2 });
    expect(movingTo(master)?.to).not.toBe(2);
  });

  it("waits, as a new master, for hosts that have not yet reported their capacity", () => {
    const master = new MasterBench();
    master.hosts.set(2, { copies: [instance()], records: [record()], change: { leaving: true } });
    master.replica();
    master.advance([2], 5_000_000);
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    master.advance(ALL, 300_000);
    expect(master.codes).toContain("VM_MOVING");
  });

  it.each([
    ["disk", { storage: "local" as const }, {}],
    ["memory", { memoryMib: 900 }, { memoryMib: 800 }],
  ])("has a VM shut down (%s), and starts it only when a host can take it", (why, change, others) => {
    const master = withRunningVm(change);
    for (const node of [1, 3]) stop(master, node, { leaving: false, ...others });
    master.advance(ALL, 100_000);
    stop(master, 2);
    master.advance(ALL, 3_500_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
    expect(master.recorded).toContainEqual({
      code: "VM_STOPS_WITH_HOST",
      message: mentioning(why),
      facts: { vm: "a", node: 2 },
    });
    const over = [record({ ...change, released: { to: null } })];
    master.hosts.set(2, { copies: [], records: over, change: { leaving: true } });
    master.advance(ALL, 3_000_000);
    expect(master.runsAt()).toEqual([]);
    // The host is back.
    master.hosts.set(2, { copies: [], records: over, change: { incarnation: 2 } });
    master.advance(ALL, 3_000_000);
    expect(master.runsAt()).toEqual([2]);
  });

  it.each([
    ["does not reach its storage", { storageGone: ["nbd:10.0.0.1:10809"] }],
    ["has a hypervisor that is silent", { hypervisorSilent: true }],
  ])("waits for a host that %s at the moment", (_why, problem) => {
    const master = withRunningVm({ storages: ["nbd:10.0.0.1:10809"] });
    for (const node of [1, 3]) stop(master, node, { leaving: false, ...problem });
    master.advance(ALL, 100_000);
    stop(master, 2);
    master.advance(ALL, 15_000_000);
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    stop(master, 3, { leaving: false, storageGone: [], hypervisorSilent: false });
    master.advance(ALL, 300_000);
    expect(movingTo(master)?.to).toBe(3);
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
  });

  it("leaves a VM with a local disk running if the node will be back soon", () => {
    const master = withRunningVm({ storage: "local" });
    stop(master, 2, { keepsLocal: true });
    master.advance(ALL, 3_500_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    // The VM is not started elsewhere while the host is away.
    master.advance([1, 3], 60_000_000);
    expect(master.runsAt().filter((node) => node !== 2)).toEqual([]);
  });

  it("leaves a VM running that no other host has capacity for, if the node will be back soon", () => {
    const master = withRunningVm();
    for (const node of [1, 3]) stop(master, node, { leaving: false, memoryMib: 1 });
    master.advance(ALL, 300_000);
    stop(master, 2, { keepsLocal: true });
    master.advance(ALL, 5_000_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
    expect(master.codes.filter((code) => code === "VM_STAYS_BEHIND")).toHaveLength(1);
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    // A host gains capacity after all, so the VM migrates there.
    stop(master, 3, { leaving: false, memoryMib: 8192 });
    master.advance(ALL, 300_000);
    expect(movingTo(master)?.to).toBe(3);
    expect(master.orderTo(2)).not.toHaveProperty("stays");
  });

  it("leaves a VM with the restart policy running if the node will be back soon", () => {
    const master = withRunningVm({ move: "restart" });
    stop(master, 2, { keepsLocal: true });
    master.advance(ALL, 25_000_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
    expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
  });

  it.each([false, true])(
    "has a VM that every host refuses shut down and started elsewhere, unless its node will be back soon (%s)",
    (keepsLocal) => {
      const master = withRunningVm();
      const leaving = keepsLocal ? { keepsLocal } : {};
      stop(master, 2, leaving);
      master.advance(ALL, 300_000);
      const asked: (NodeId | undefined)[] = [];
      const refuse = (forUs: number) => {
        for (let us = 0; us < forUs; us += 300_000) {
          const moving = movingTo(master);
          if (moving !== null) {
            asked.push(moving.to);
            const about = { vm: "a", placement: OLD, move: moving.target };
            stop(master, 2, {
              ...leaving,
              failures: [{ ...about, code: "MIGRATION_REFUSED", message: "No." }],
            });
          }
          master.advance(ALL, 300_000);
        }
      };
      // A libvirtd that is being restarted refuses for some seconds.
      refuse(15_000_000);
      expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
      refuse(8_000_000);
      if (keepsLocal) {
        expect(master.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
        return expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
      }
      expect(master.codes).toContain("VM_STOPS_WITH_HOST");
      expect(asked.slice(0, 2).toSorted((left, right) => (left ?? 0) - (right ?? 0))).toEqual([1, 3]);
      expect(master.orderTo(2)).toMatchObject({ kind: "stop" });
      const records = [record({ released: { to: null } })];
      master.hosts.set(2, { copies: [], records, change: { leaving: true } });
      master.advance(ALL, 1_000_000);
      expect(master.runsAt()).toHaveLength(1);
      expect(master.runsAt()).not.toContain(2);
    },
  );

  describe("with VMs in an affinity group", () => {
    const policy = { ...OPEN_POLICY, together: [["b", "a"]], liveMovesPerNode: 1 };
    const pair = (config: Partial<RelocatorConfig>, change: Partial<VmRecord> = {}) => {
      const master = new MasterBench({ policy, ...config });
      const records = [record(), record({ vm: "b", ...change })];
      master.hosts.set(2, { copies: [instance(), instance({ vm: "b" })], records, change: {} });
      // Node 1 has capacity for only one of them, and is the less loaded host.
      for (const [node, memoryMib] of [
        [1, 150],
        [3, 200],
      ] as const)
        master.hosts.set(node, { copies: [], records: [], change: { memoryMib, vcpus: 100 } });
      master.replica();
      master.advance(ALL);
      return master;
    };
    /** Completes the VM's live migration. */
    const arrive = (master: MasterBench, vm: string) => {
      const moving = migrationOf(master.state.masterState?.table[vm]?.state);
      const [source, target] = [master.hosts.get(2), master.hosts.get(moving?.to ?? 0)];
      if (moving === null || source === undefined || target === undefined) return null;
      source.copies = source.copies.filter((each) => each.vm !== vm);
      source.records = source.records.map((each) =>
        each.vm === vm ? { ...each, revision: 2, released: { to: moving.target } } : each,
      );
      target.copies.push(instance({ vm, state: "incoming-complete", placement: moving.target }));
      master.advance(ALL, 300_000);
      return moving.to;
    };

    it.each(["is being stopped", "is drained"])("migrates all of them to one host when theirs %s", (how) => {
      const isDrained = how === "is drained";
      const master = pair(isDrained ? { policy: { ...policy, blocked: [2] } } : {});
      if (!isDrained) stop(master, 2);
      master.advance(ALL, 300_000);
      expect(arrive(master, "a")).toBe(3);
      expect(arrive(master, "b")).toBe(3);
      expect(master.codes).not.toContain("VM_STOPS_WITH_HOST");
    });

    it("keeps a VM on a drained host with a member of its group that cannot leave", () => {
      const master = pair({ policy: { ...policy, blocked: [2] } }, { storage: "local" });
      master.advance(ALL, 5_000_000);
      expect(master.codes).not.toContain("VM_MOVING");
    });
  });

  it("shuts everything down when all are being stopped", () => {
    const master = withRunningVm();
    for (const node of ALL) stop(master, node);
    master.advance(ALL, 300_000);
    expect(master.codes).not.toContain("VM_MOVING");
    expect(master.orderTo(2)).toMatchObject({ kind: "stop" });
  });

  it("neither migrates nor fails over while a member shuts the cluster down", () => {
    const master = withRunningVm();
    for (const node of [2, 3]) stop(master, node, { stopsCluster: true });
    master.advance(ALL, 300_000);
    expect(master.codes).not.toContain("VM_MOVING");
    expect(master.orderTo(2)).toMatchObject({ kind: "stop" });
    master.fence(2);
    master.advance([1, 3], 5_000_000);
    expect(master.orderTo(1)).toBeUndefined();
    stop(master, 3, { leaving: false, memoryMib: 0 });
    master.advance([1, 3], 5_000_000);
    expect(master.orderTo(1)).toMatchObject({ kind: "run" });
  });

  it.each([
    [{}, "live"],
    [{ move: "restart" }, "restart"],
    [{ storage: "local" }, "stop"],
    [{ memoryMib: 1_000_000 }, "stop"],
  ] as const)("forecasts how a VM with %j leaves a host that reboots", (change, how) => {
    const master = withRunningVm(change);
    expect(planDrain(master.state, 2, master.nowUs)?.leaving).toMatchObject([{ vm: "a", how }]);
    expect(master.state.masterState?.table["a"]?.state.name).toBe("placed");
  });

  it("forecasts the end of domains that are no instances, and tells them from the managed VMs", () => {
    const host = running();
    host.copies = [{ vm: "a", state: "running", identity: "other" }];
    host.input({ kind: "changed" });
    host.run(500_000);
    const master = withRunningVm();
    const change = { namesakes: host.reports.at(-1)?.namesakes, unmanaged: [{ domain: "Büro" }] };
    master.hosts.set(3, { copies: [], records: [], change });
    master.advance([1, 2, 3]);
    expect(planDrain(master.state, 3, master.nowUs)?.leaving).toMatchObject([
      { vm: "Büro", how: "stop" },
      { vm: "a (unmanaged)", how: "stop" },
    ]);
  });

  it("cancels a migration whose target is being stopped too, and first has the source keep the VM", () => {
    const master = withRunningVm();
    stop(master, 2);
    master.advance(ALL, 300_000);
    const first = movingTo(master);
    if (first === null) throw new Error("it does not move");
    const waiting = instance({ placement: first.target, state: "incoming" });
    master.hosts.set(first.to, { copies: [waiting], records: [], change: {} });
    master.hosts.set(2, {
      copies: [instance({ state: "migrating" })],
      records: [record()],
      change: { leaving: true },
    });
    master.advance(ALL, 300_000);
    expect(master.orderTo(2)?.kind).toBe("migrate");
    stop(master, first.to);
    master.advance(ALL, 300_000);
    // Memory is being sent, so the target is not destroyed before the source reports that it has kept the VM.
    expect([master.orderTo(2)?.kind, master.orderTo(first.to)?.kind]).toEqual(["run", "incoming"]);
    master.hosts.set(2, { copies: [instance()], records: [record()], change: { leaving: true } });
    master.advance(ALL, 300_000);
    expect(master.orderTo(first.to)?.kind).toBe("destroy");
    master.hosts.set(first.to, { copies: [], records: [], change: { leaving: true } });
    // The first target is the master's own host, so the master first waits for a handover.
    master.advance(ALL, 3_000_000);
    expect(movingTo(master)?.to).toBe(first.to === 1 ? 3 : 1);
  });

  it("leaves the migrations to the next master when its own host is being stopped", () => {
    const master = withRunningVm();
    master.hosts.set(1, { copies: [], records: [], change: { leaving: true } });
    stop(master, 2);
    master.advance(ALL, 1_500_000);
    expect(master.codes).not.toContain("VM_MOVING");
    master.advance(ALL, 1_000_000);
    expect(movingTo(master)?.to).toBe(3);
  });
});

describe("a host that is being stopped", () => {
  const ask = (bench: HostBench, us: number, leftUs: () => number, clears: boolean) => {
    for (let waitedUs = 0; waitedUs < us; waitedUs += 200_000) {
      bench.input({ kind: "leave", leftUs: leftUs() });
      bench.assign([run()], clears ? { clears } : {});
      bench.run(200_000);
    }
  };
  const leftOf = (bench: HostBench, us: number) => {
    const endUs = bench.nowUs + us;
    return () => endUs - bench.nowUs;
  };

  it("leaves its VMs to a master that acknowledges the stop, until only the time for a shutdown is left", () => {
    const bench = running();
    const left = leftOf(bench, 30_000_000);
    ask(bench, 20_000_000, left, true);
    expect(bench.kinds()).not.toContain("shutdown-copy");
    expect(bench.reports.at(-1)?.leaving).toBe(true);
    ask(bench, 7_000_000, left, true);
    expect(bench.kinds()).toContain("shutdown-copy");
    expect(bench.recorded.find(({ code }) => code === "VM_SHUTTING_DOWN")?.facts).toEqual({
      vm: "a",
      seconds: 1,
    });
  });

  it("shuts its VMs down itself under an older master that ignores the stop", () => {
    const bench = running();
    ask(bench, 4_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).not.toContain("shutdown-copy");
    ask(bench, 2_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).toContain("shutdown-copy");
  });

  it("carries on as before when the stop request is no longer repeated", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    for (let second = 0; second < 12; second += 1) {
      bench.assign([run()], { clears: true });
      bench.run(1_000_000);
    }
    expect(bench.reasons).toContain("HOST_STAYS");
    expect(bench.kinds()).not.toContain("shutdown-copy");
    expect(bench.reports.at(-1)?.leaving).toBeUndefined();
  });

  it("starts nothing, and releases a new placement at once", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    const placement = { term: 1, number: 11 };
    const order = run(placement);
    if (order.kind !== "run") throw new Error("no start");
    bench.assign([{ ...order, vm: "b", record: { ...order.record, vm: "b" } }], { clears: true });
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-copy");
    const reported = bench.reports.at(-1)?.records.find(({ vm }) => vm === "b");
    expect(reported).toMatchObject({ placement, released: { to: null } });
  });

  it("records that a guest which did not shut down in time was killed", () => {
    const bench = running();
    bench.held.add("shutdown-copy");
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(100_000);
    const operation = bench.steps.find(({ step }) => step.kind === "shutdown-copy");
    bench.input({ kind: "done", id: operation?.id ?? 0, outcome: { kind: "done", forced: true } });
    expect(bench.recorded.at(-1)).toMatchObject({ code: "VM_ENDED_HARD", facts: { vm: "a", seconds: 1 } });
  });
});

describe("the departure of a host", () => {
  const votes = {
    nodes: ALL.map((id) => ({ id, votes: 1, prio: 1, addresses: [], replication: true })),
    quorumVotes: 2,
  };
  /** Returns the departure of node 1, which has no VM left, given these reports from the other hosts. */
  const ask = (others: Record<NodeId, { leaving?: boolean; busy?: boolean }>, seconds = 1) => {
    const bench = running();
    bench.copies = [];
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(1_000_000);
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    for (let second = 0; second < seconds; second += 1) {
      bench.run(1_000_000);
      bench.input({ kind: "leave", leftUs: 600_000_000 });
    }
    const reports = Object.fromEntries(
      Object.entries(others).map(([node, { leaving = false, busy = false }]) => {
        const [report] = bench.reports.slice(-1);
        if (report === undefined) throw new Error("no report");
        return [node, { ...report, node: Number(node), leaving, copies: busy ? [instance()] : [] }];
      }),
    );
    const quorumStatus = {
      ...{ stampUs: 0, term: 1, master: false, masterLeaseEndUs: 0, fences: [], disarmed: false },
      view: { term: 1, number: 1 },
      members: [1, ...Object.keys(others).map(Number)],
    };
    const relocator = {
      ...createRelocatorState(relocatorConfig(1, 0)),
      cluster: { revision: 1, reports, replica: [] },
      quorumStatus,
    };
    return departureOf(bench.state, relocator, votes, bench.nowUs);
  };

  it("waits for its own VMs", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const departure = departureOf(bench.state, relocator, votes, bench.nowUs);
    expect(departure).toEqual({
      left: [{ vm: "a", now: mentioning("waits", "move") }],
      waits: null,
      mayGo: false,
    });
    // A host that is cut off from all others can do nothing for its VMs.
    for (let second = 0; second < 12; second += 1) {
      bench.input({ kind: "leave", leftUs: 600_000_000 });
      bench.run(TOKEN_US, "none");
    }
    expect(departureOf(bench.state, relocator, votes, bench.nowUs).mayGo).toBe(true);
  });

  it("is not delayed by VMs with local disks that stay behind, and ends none of them", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([
      { kind: "run", vm: "a", placement: OURS, record: { ...recordAt(OURS), storage: "local" }, waitUs: 0 },
    ]);
    bench.run(300_000);
    bench.done = [];
    for (let second = 0; second < 12; second += 1) {
      bench.input({ kind: "leave", leftUs: (10 - Math.min(second, 10)) * 1_000_000, keepsLocal: true });
      bench.run(1_000_000);
    }
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const departure = departureOf(bench.state, relocator, votes, bench.nowUs);
    expect(departure).toEqual({ left: [], waits: null, mayGo: true });
    expect(bench.copies).toMatchObject([{ vm: "a", state: "running" }]);
  });

  it("is not delayed by a VM that the master lets stay behind", () => {
    const bench = running();
    const stays = { ...run(), stays: true };
    const leave = () => bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    leave();
    bench.run(100_000);
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    expect(departureOf(bench.state, relocator, votes, bench.nowUs).mayGo).toBe(false);
    bench.assign([stays], { clears: true });
    bench.run(300_000);
    expect(departureOf(bench.state, relocator, votes, bench.nowUs)).toMatchObject({ left: [], mayGo: true });
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", state: "running", stays: true }]);
  });

  it("leaves VMs running that have not migrated in time, if the node will be back soon", () => {
    const bench = running();
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => departureOf(bench.state, relocator, votes, bench.nowUs).mayGo;
    const endUs = bench.nowUs + 30_000_000;
    const leave = (seconds: number) => {
      for (let second = 0; second < seconds; second += 1) {
        bench.input({ kind: "leave", leftUs: endUs - bench.nowUs, keepsLocal: true });
        bench.assign([run()], { clears: true });
        bench.run(1_000_000);
      }
    };
    leave(20);
    expect(mayGo()).toBe(false);
    leave(8);
    expect(mayGo()).toBe(true);
    expect(bench.kinds()).not.toContain("shutdown-copy");
    expect(bench.copies).toMatchObject([{ vm: "a", state: "running" }]);
  });

  it("waits a limited time for a silent hypervisor, and not at all if it never had a VM", () => {
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const advance = (bench: HostBench, seconds: number) => {
      bench.failing.add("inspect-copies");
      for (let second = 0; second < seconds; second += 1) {
        bench.input({ kind: "leave", leftUs: 600_000_000 });
        bench.assign(bench === idle ? [] : [run()], { clears: true });
        bench.run(1_000_000);
      }
      return departureOf(bench.state, relocator, votes, bench.nowUs).mayGo;
    };
    const idle = new HostBench();
    expect(advance(idle, 1)).toBe(true);
    const busy = running();
    expect(advance(busy, 30)).toBe(false);
    expect(advance(busy, 35)).toBe(true);
  });

  it("waits for the VMs of other stopping hosts that need its vote", () => {
    expect(ask({ 2: { busy: true }, 3: { busy: true } }).mayGo).toBe(true);
    // A host that was stopped at the same moment would not have reported it yet.
    expect(ask({ 2: { busy: true }, 3: { busy: true } }, 0).mayGo).toBe(false);
    const needed = ask({ 2: { leaving: true, busy: true }, 3: {} }, 12);
    expect(needed.waits).toMatch(mentioning("node 2", "vote"));
    expect(needed.mayGo).toBe(false);
    expect(ask({ 2: { leaving: true }, 3: { leaving: true } }).mayGo).toBe(true);
  });

  it("waits briefly for hosts that it would leave without a quorum, because they may be stopped next", () => {
    expect(ask({ 2: { busy: true } }).mayGo).toBe(false);
    expect(ask({ 2: { busy: true } }, 12).mayGo).toBe(true);
  });
});
