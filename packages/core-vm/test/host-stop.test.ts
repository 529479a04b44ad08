import { type NodeId, type VmRecord, type VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { OPEN_POLICY, type RelocatorConfig, migrationOf } from "../src/index.ts";
import { planDrain } from "../src/planner/plan-drain.ts";
import { running } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";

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

  it.each([
    ["live", "VM_MOVING"],
    ["restart", "VM_STOPS_WITH_HOST"],
  ] as const)("while disarmed, answers the policy %s with %s, but not a drain", (move, code) => {
    const master = withRunningVm({ move });
    master.disarmed = true;
    master.state = {
      ...master.state,
      config: { ...master.state.config, policy: { ...OPEN_POLICY, blocked: [2] } },
    };
    const decisions = () =>
      master.codes.filter((each) => /^VM_(MOVING|RESTARTING|STOPS_WITH_HOST)$/.test(each));
    master.advance(ALL, 300_000);
    expect(decisions()).toEqual([]);
    stop(master, 2);
    master.advance(ALL, 300_000);
    expect(decisions()).toEqual([code]);
  });

  it.each([
    ["by another program", {}, "paused", "VM_MOVING"],
    ["by a panic", { pausedBy: "panic" }, "stop", "VM_STOPS_WITH_HOST"],
  ] as const)("forecasts and handles a VM that was paused %s", (_how, change, how, code) => {
    const master = withRunningVm();
    const copies = [instance({ state: "paused", held: true, ...change })];
    master.hosts.set(2, { copies, records: [record()], change: {} });
    master.advance(ALL, 300_000);
    expect(planDrain(master.state, 2, master.nowUs)?.leaving).toMatchObject([{ vm: "a", how }]);
    stop(master, 2);
    master.advance(ALL, 300_000);
    expect(master.codes.filter((each) => /^VM_(MOVING|STOPS_WITH_HOST)$/.test(each))).toEqual([code]);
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
