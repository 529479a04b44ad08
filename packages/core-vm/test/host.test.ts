import type { VmOrder, VmRecord, VmAssignment } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { recordOf } from "./support/model.ts";

describe("a VM host", () => {
  it("claims on disk, resets connections, opens the storage, starts, and opens the network last", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([run()]);
    bench.run(100_000);
    expect(bench.kinds().slice(0, 5)).toEqual([
      "save-records",
      "reset-storage",
      "renew-gates",
      "start-instance",
      "renew-gates",
    ]);
    const openings = bench.done.flatMap((step) => (step.kind === "renew-gates" ? [step.open] : []));
    expect(openings[0]).toEqual([{ vm: "a", network: false, storage: true }]);
    expect(openings[1]).toEqual([{ vm: "a", network: true, storage: true }]);
  });

  it("reports an instance as soon as its gate may be open, before it is started", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.failing.add("renew-gates");
    bench.assign([run()]);
    bench.run(300_000);
    expect(bench.kinds()).not.toContain("start-instance");
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", state: "starting", placement: OURS }]);
  });

  it("reopens the storage gate of a starting instance, whose start waits for it on NFS", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.held.add("start-instance");
    bench.assign([run()]);
    bench.run(100_000);
    bench.run(1_100_000, "none");
    expect(bench.state.vms["a"]?.open.storage).toBe(false);
    bench.done = [];
    bench.run(100_000);
    bench.assign([run()]);
    expect(bench.done.filter(({ kind }) => kind === "reset-storage" || kind === "renew-gates")).toMatchObject(
      [
        { kind: "reset-storage", ended: false },
        { kind: "renew-gates", open: [{ vm: "a", network: false, storage: true }] },
      ],
    );
    // On NBD the reset may have paused the guest, and inspections are ignored during a start.
    bench.done = [];
    bench.held.clear();
    bench.answerAll();
    expect(bench.done.map(({ kind }) => kind)).toContain("inspect-instances");
  });

  it("forgets a failed pause once the instance is gone", () => {
    const bench = running();
    bench.failing.add("pause-instance");
    bench.run(1_500_000, "none");
    expect(Object.keys(bench.state.failedSteps)).toEqual(["instance:a/pause-instance"]);
    bench.run(100_000);
    bench.assign([{ kind: "destroy", vm: "a", owner: 2, forget: false }]);
    bench.run(1_000_000);
    expect([bench.copies, bench.state.failedSteps]).toEqual([[], {}]);
  });

  it("forgets a failed renewal once the VM is stopped", () => {
    const bench = running();
    bench.failing.add("renew-gates");
    bench.run(300_000);
    expect(Object.keys(bench.state.failedSteps)).toContain("gates/renew-gates");
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(2_000_000);
    expect(bench.copies).toEqual([]);
    expect(bench.state.failedSteps).toEqual({});
  });

  it("retains a change of desired state that was made after the master read its record", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.input({ kind: "define", record: recordOf("a") });
    const read = bench.state.vms["a"]?.record;
    bench.input({ kind: "define", record: { ...recordOf("a"), wanted: "stopped" } });
    expect(read).toMatchObject({ wanted: "running", revision: 1 });
    if (read != null) bench.assign([{ ...run(), record: read } as VmOrder]);
    bench.run(100_000);
    expect(bench.state.vms["a"]?.record).toMatchObject({ placement: OURS, wanted: "stopped", revision: 2 });
  });

  it("records an operator's commands and their issuer, but not its own changes to a record", () => {
    const bench = running();
    const record = bench.state.vms["a"]?.record;
    if (record == null) throw new Error("there is none");
    const by = { user: "anna", host: "alpha", command: "quorate vm stop a" };
    const define = (change: object, order: { by?: typeof by | null }) => {
      bench.recorded = [];
      bench.input({ kind: "define", record: { ...record, ...change }, ...order });
      return bench.recorded.map(({ code, facts }) => ({ code, ...facts }));
    };
    expect(define({ memoryMib: 7 }, {})).toEqual([]);
    expect(define({ wanted: "stopped" }, { by })).toEqual([
      { code: "VM_ORDERED", vm: "a", wanted: "stopped", by: "anna", byHost: "alpha", command: by.command },
    ]);
    // An older version does not name the issuer.
    expect(define({ wanted: "running" }, { by: null })).toEqual([
      { code: "VM_ORDERED", vm: "a", wanted: "running" },
    ]);
    expect(define({ prio: 7 }, { by })).toMatchObject([{ code: "VM_EDITED", by: "anna" }]);
  });

  it("withdraws a new record, but not one that a master has placed", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    const withdraw = () => bench.input({ kind: "withdraw", vm: "a", definition: recordOf("a").definition });
    bench.input({ kind: "define", record: recordOf("a") });
    bench.input({ kind: "withdraw", vm: "a", definition: "another" });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.records).toHaveLength(1);
    withdraw();
    bench.run(100_000);
    expect(bench.state.vms["a"]).toMatchObject({ record: null, saved: null });
    expect(bench.reports.at(-1)?.records).toEqual([]);
    bench.input({ kind: "define", record: recordOf("a") });
    bench.assign([run()]);
    withdraw();
    bench.run(100_000);
    withdraw();
    expect(bench.state.vms["a"]?.record).toMatchObject({ placement: OURS });
    bench.input({ kind: "define", record: recordOf("b") });
    bench.input({ kind: "define", record: { ...recordOf("b"), prio: 3 } });
    bench.input({ kind: "withdraw", vm: "b", definition: recordOf("b").definition });
    expect(bench.state.vms["b"]?.record).toMatchObject({ revision: 2 });
  });

  const given = (change: Partial<VmRecord> = {}): VmRecord => ({
    ...recordAt({ term: 1, number: 5 }),
    wanted: "undefined",
    revision: 3,
    released: { to: null },
    ...change,
  });

  it("succeeds the record of a VM that another host gave up, and starts it only under a new placement", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.input({ kind: "define", record: recordOf("a"), after: given() });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.records).toMatchObject([
      { placement: { term: 1, number: 5 }, revision: 4, wanted: "running", released: { to: null } },
    ]);
    bench.assign([run({ term: 1, number: 5 })]);
    bench.run(100_000);
    expect(bench.kinds()).not.toContain("start-instance");
    bench.assign([run()]);
    bench.run(100_000);
    expect(bench.kinds()).toContain("start-instance");
  });

  it.each([
    ["was not given up", given({ wanted: "stopped" })],
    ["is not released there", given({ released: null })],
    ["was migrated away", given({ released: { to: OURS } })],
  ])("does not succeed the record of a VM that %s", (_what, after) => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.input({ kind: "define", record: recordOf("a"), after });
    expect(bench.state.vms["a"]?.record ?? null).toBeNull();
  });

  it("does not succeed the record of a VM that it was ordered to run meanwhile", () => {
    const bench = running();
    bench.input({
      kind: "define",
      record: recordOf("a"),
      after: given({ placement: { term: 1, number: 20 } }),
    });
    expect(bench.state.vms["a"]?.record).toMatchObject({ placement: OURS, released: null });
  });

  it("delays a start by the order's wait, measured from receipt on its own clock", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([run(OURS, 700_000)]);
    bench.run(650_000);
    expect(bench.kinds()).not.toContain("start-instance");
    bench.run(100_000);
    expect(bench.kinds()).toContain("start-instance");
  });

  it("closes the gate and pauses when the lease lapses, and resumes only on a later confirmation", () => {
    const bench = running();
    bench.run(1_200_000, "none");
    expect(bench.kinds().slice(-2)).toEqual(["pause-instance", "reset-storage"]);
    bench.done = [];
    bench.run(500_000);
    expect(bench.kinds()).toEqual([]);
    bench.assign([run()]);
    bench.run(100_000);
    expect(bench.kinds()[0]).toBe("renew-gates");
    expect(bench.kinds()).toContain("resume-instance");
  });

  it("notices a lapse during a freeze, so that a fresh lease does not revive an old confirmation", () => {
    const bench = running();
    bench.nowUs += 3_000_000;
    bench.grant("lease");
    bench.run(200_000);
    expect(bench.reasons).toContain("VM_LEASE_LAPSED");
    expect(bench.kinds()).toContain("pause-instance");
    expect(bench.kinds()).not.toContain("renew-gates");
  });

  it.each([
    ["for another incarnation", { incarnation: 7 }],
    ["of a term that is over", { term: 0 }],
    ["older than the adopted one", { number: -1 }],
    ["an older list of members", { view: { term: 1, number: 0 } }],
    ["for another host", { to: 2 }],
  ] satisfies [string, Partial<VmAssignment>][])("refuses an assignment %s", (_what, change) => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([]);
    const { adopted } = bench.state;
    bench.assign([run()], change);
    bench.run(100_000);
    expect(bench.reasons).toContain("VM_ORDER_REFUSED");
    expect(bench.state.adopted).toEqual(adopted);
    expect(bench.kinds()).not.toContain("start-instance");
  });

  it("reports no instance only when it is destroyed, its connections are reset, its writes have settled and the release is stored", () => {
    const bench = running();
    bench.held.add("save-records");
    bench.assign([{ kind: "destroy", vm: "a", owner: 2, forget: false }]);
    const reportsNone = () => bench.reports.at(-1)?.copies.length === 0;
    bench.run(90_000);
    expect(bench.kinds().slice(0, 3)).toEqual(["shut-gates", "destroy-instance", "reset-storage"]);
    expect(reportsNone()).toBe(false);
    bench.run(200_000);
    expect(reportsNone()).toBe(false);
    bench.held.clear();
    bench.run(50_000);
    expect(reportsNone()).toBe(true);
    expect(bench.reports.at(-1)?.records[0]?.released).toMatchObject({ to: null });
  });

  it("does not adopt an instance that was started outside Quorate after a release, and destroys it only on an order", () => {
    const bench = running();
    bench.copies = [];
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(400_000);
    expect(bench.state.vms["a"]?.saved?.released).toMatchObject({ to: null });
    bench.done = [];
    bench.copies = [{ vm: "a", state: "running" }];
    bench.input({ kind: "changed" });
    bench.assign([run()]);
    bench.run(400_000);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "running", placement: null }]);
    expect(bench.kinds()).not.toContain("destroy-instance");
    bench.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }]);
    bench.run(10_000);
    expect(bench.kinds()).toContain("destroy-instance");
  });

  it("keeps the gates open across a crash of its process, because open gates prove that the lease never lapsed", () => {
    const bench = new HostBench([recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 600_000 }];
    bench.run(300_000);
    expect(bench.kinds()).toContain("renew-gates");
    expect(bench.kinds()).not.toContain("pause-instance");
    expect(bench.kinds()).not.toContain("shut-gates");
  });

  it("pauses a VM that it finds running behind a closed gate after a crash", () => {
    const bench = new HostBench([recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_500_000);
    expect(bench.kinds()).toContain("pause-instance");
    expect(bench.kinds()).not.toContain("renew-gates");
    expect(bench.reports.at(-1)?.copies[0]).toMatchObject({ confirmed: false, wasOut: true });
  });

  it("resets connections again when an instance stops that kept running behind a closed gate", () => {
    const bench = running();
    // The gate expires while the lease is valid. The reset completes, and the lease ends before the gate opens again.
    bench.held.add("renew-gates");
    bench.run(1_200_000);
    expect(bench.kinds()).toContain("reset-storage");
    bench.done = [];
    bench.run(1_200_000, "none");
    expect(bench.kinds()).toEqual(["save-records", "pause-instance", "reset-storage"]);
  });

  it("resets connections again when a paused instance ends, because it may have been resumed meanwhile", () => {
    const bench = running();
    bench.run(1_200_000, "none");
    expect(bench.kinds()).toContain("reset-storage");
    bench.done = [];
    bench.grant("lease");
    bench.assign([{ kind: "destroy", vm: "a", owner: 2, forget: false }]);
    bench.run(400_000);
    expect(bench.kinds().slice(0, 2)).toEqual(["destroy-instance", "reset-storage"]);
  });

  it("never starts twice under one placement", () => {
    const bench = running();
    bench.copies = [];
    bench.input({ kind: "changed" });
    bench.answerAll();
    bench.run(400_000);
    bench.done = [];
    bench.assign([run()]);
    bench.run(300_000);
    expect(bench.kinds()).not.toContain("start-instance");
    expect(bench.reports.at(-1)?.failures[0]).toMatchObject({ vm: "a", code: "VM_ENDED" });
    bench.assign([run({ term: 1, number: 11 })]);
    bench.run(300_000);
    expect(bench.kinds()).toContain("start-instance");
  });

  it("lets the traffic through a gate of the previous incarnation settle, counted from its close", () => {
    const bench = new HostBench();
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 900_000 }];
    bench.held.add("shut-gates");
    bench.run(300_000);
    bench.assign([run()]);
    bench.run(300_000);
    expect(bench.kinds()).not.toContain("start-instance");
    bench.held.clear();
    bench.answerAll();
    bench.run(90_000);
    expect(bench.kinds()).toContain("destroy-instance");
    expect(bench.kinds()).not.toContain("start-instance");
    bench.run(200_000);
    expect(bench.kinds()).toContain("start-instance");
  });

  it("is clean while out of the view once its own VMs are paused and relocated ones are destroyed", () => {
    const bench = running();
    bench.run(100_000, "out");
    expect(bench.clean).toBeNull();
    bench.run(300_000, "out");
    // Orders from before its removal no longer count.
    expect(bench.clean).toBeNull();
    const view = { term: 1, number: 2 };
    bench.assign([run()], { view });
    bench.run(100_000, "out");
    expect(bench.clean).toBe(1);
    bench.assign([{ kind: "destroy", vm: "a", owner: 2, forget: false }], { view });
    expect(bench.copies).toEqual([]);
    bench.run(300_000, "out");
    expect(bench.clean).toBe(1);
    expect(bench.kinds()).not.toContain("resume-instance");
  });

  it("is not kept out of the view by unmanaged domains", () => {
    const bench = new HostBench();
    bench.copies = [{ vm: "foreign", state: "running" }];
    bench.input({ kind: "changed" });
    bench.run(1_500_000, "out");
    expect(bench.clean).toBe(1);
    expect(bench.copies).toEqual([{ vm: "foreign", state: "running" }]);
    expect(bench.kinds()).not.toContain("pause-instance");
    // Once an order names the domain, it does keep the host out.
    const view = { term: 1, number: 2 };
    bench.held.add("destroy-instance");
    bench.assign([{ kind: "destroy", vm: "foreign", owner: 2, forget: false }], { view });
    bench.run(100_000, "out");
    expect(bench.clean).toBeNull();
  });

  it("lets the target of a live migration read its storage, and resumes it only once it is the owner", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    const record = recordAt(OURS);
    bench.held.add("receive-instance");
    bench.assign([{ kind: "incoming", vm: "a", placement: OURS, from: 2, record }]);
    bench.run(100_000);
    expect(bench.reports.at(-1)?.copies[0]).toMatchObject({ state: "incoming", confirmed: false });
    bench.held.clear();
    bench.run(100_000);
    expect(bench.kinds().slice(0, 4)).toEqual([
      "reset-storage",
      "renew-gates",
      "save-records",
      "receive-instance",
    ]);
    // The target's QEMU starts when the source begins to send. Until then, a missing instance has not ended.
    bench.input({ kind: "changed" });
    bench.run(100_000);
    expect(bench.reports.at(-1)?.copies[0]).toMatchObject({ state: "incoming", confirmed: true });
    bench.copies = [{ vm: "a", state: "incoming-complete" }];
    bench.input({ kind: "changed" });
    bench.run(400_000);
    expect(bench.kinds()).not.toContain("resume-instance");
    const openings = () => bench.done.flatMap((step) => (step.kind === "renew-gates" ? step.open : []));
    expect(openings().every(({ network }) => !network)).toBe(true);
    bench.done = [];
    bench.assign([run()]);
    bench.run(200_000);
    expect(bench.kinds()).not.toContain("shut-gates");
    expect(bench.kinds()).not.toContain("reset-storage");
    expect(bench.kinds().indexOf("resume-instance")).toBeGreaterThan(bench.kinds().indexOf("save-records"));
    expect(openings().at(-1)).toEqual({ vm: "a", network: true, storage: true });
  });

  it("closes a migration target's storage gate with the lease, and resets its connections before reopening it", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    const incoming = { kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OURS) } as const;
    bench.assign([incoming]);
    bench.run(200_000);
    expect(bench.state.vms["a"]?.open).toEqual({ network: false, storage: true });
    bench.run(1_200_000, "none");
    expect(bench.state.vms["a"]?.open).toEqual({ network: false, storage: false });
    bench.done = [];
    bench.run(100_000);
    expect(bench.kinds()).toEqual([]);
    bench.assign([incoming]);
    bench.run(200_000);
    expect(bench.kinds().slice(0, 2)).toEqual(["reset-storage", "renew-gates"]);
    expect(bench.kinds()).not.toContain("receive-instance");
  });

  it("destroys an instance that no master ordered before it starts its own", () => {
    const bench = new HostBench();
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_200_000);
    expect(bench.reasons).toContain("VM_FOREIGN");
    expect(bench.kinds()).not.toContain("resume-instance");
    bench.assign([run()]);
    bench.run(400_000);
    expect(bench.kinds().indexOf("destroy-instance")).toBeGreaterThanOrEqual(0);
    expect(bench.kinds().indexOf("destroy-instance")).toBeLessThan(bench.kinds().indexOf("start-instance"));
  });

  it("is not clean while a gate is open that an earlier incarnation with a longer token has left", () => {
    const bench = new HostBench([recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 8_000_000 }];
    bench.run(1_200_000, "none");
    bench.run(1_500_000, "out");
    bench.assign([run()], { view: { term: 1, number: 2 } });
    expect(bench.clean).toBeNull();
    bench.run(8_000_000, "out");
    expect([bench.clean, bench.kinds().includes("pause-instance")]).toEqual([1, true]);
  });
});

describe("a new incarnation", () => {
  const again = (orders: VmOrder[]) => {
    const bench = new HostBench([recordAt(OURS)], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.open = [{ vm: "a", network: true, storage: true, remainingUs: 700_000 }];
    // The hypervisor is slow to answer.
    bench.held.add("inspect-instances");
    bench.run(100_000);
    if (orders.length > 0) bench.assign(orders);
    bench.run(3_000_000);
    return bench;
  };

  it.each([
    ["no confirmation", []],
    ["a master's confirmation", [run()]],
  ])("keeps open gates open before it knows what runs, given %s", (_, orders) => {
    const bench = again(orders);
    expect(new Set(bench.kinds())).toEqual(new Set(["renew-gates"]));
    bench.held.clear();
    bench.run(1_000_000);
    expect(new Set(bench.kinds())).toEqual(new Set(["renew-gates"]));
    expect(bench.state.vms["a"]?.open).toEqual({ network: true, storage: true });
  });

  it("closes them when the VM has a new placement", () => {
    expect(again([run({ term: 1, number: 11 })]).kinds()).toContain("shut-gates");
  });
});
