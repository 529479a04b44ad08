import type { ImageUse, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { planWithout } from "../src/index.ts";
import { withUnmanagedElsewhere } from "../src/master/unmanaged-disks.ts";
import { THIS_RELEASE } from "./support/marked.ts";
import { instance, MasterBench, OLD, record, SETTLE_US } from "./support/master-bench.ts";
import { described } from "./support/readers.ts";

const DATA: ImageUse = { target: "sda", source: "nbd:data", access: "alone", ids: ["nbd:data@san"] };
const ATTACHED = { ...DATA, target: "sdb" };
const ALL = [1, 2, 3];
const STOPPED = record({ released: { to: null } });

const holder = (change: Partial<VmRecord> = {}) =>
  record({ vm: "b", definition: "b", started: { definition: "b+", gated: true }, ...change });

/** `a` has the data disk in its definition and is down. On node 3, `b` runs with `theirs`. */
function bench({ mine = DATA, theirs = ATTACHED, b = holder(), a = STOPPED } = {}) {
  const master = new MasterBench();
  master.input({ kind: "images", added: { a: [mine], "a-": [], b: [], "b+": [theirs] }, removed: [] });
  master.hosts.set(2, { copies: a.released === null ? [instance()] : [], records: [a], change: {} });
  master.hosts.set(3, { copies: [instance({ vm: "b" })], records: [b], change: {} });
  return master;
}

function started(master: MasterBench, nodes = ALL): MasterBench {
  master.replica();
  master.advance(nodes);
  return master;
}

function withUnmanaged(images: ImageUse[] | undefined, options: Parameters<typeof bench>[0] = {}) {
  const master = bench(options);
  master.hosts.set(3, { copies: [], records: [], change: { unmanaged: [{ domain: "old (copy)", images }] } });
  return master;
}

const reasonOf = ({ state }: MasterBench) => state.blocked["a"]?.message;
const conflictsOf = (master: MasterBench) => described(master).diskConflicts;
const RUNNING = record({ started: { definition: "a-", gated: true } });

describe("a VM whose disk another VM has open", () => {
  it("waits, names the remedy, and starts once the disk is detached", () => {
    const master = started(bench());
    expect([master.runsAt(), master.blockedFor()]).toEqual([[], "VM_DISK_IN_USE"]);
    expect(reasonOf(master)).toMatch(/nbd:data.*run on node 3: virsh detach-disk b sdb$/);
    expect(planWithout(master.state, [], master.nowUs).left).toMatchObject([{ vm: "a" }]);
    const detached = holder({ revision: 2, started: { definition: "b", gated: true } });
    master.hosts.set(3, { copies: [instance({ vm: "b" })], records: [detached], change: {} });
    master.advance(ALL);
    expect(master.runsAt()).toHaveLength(1);
  });

  it.each([
    ["shareable", "shareable", true],
    ["shareable", "alone", false],
    ["alone", "shareable", false],
    ["alone", "backing", false],
    ["backing", "alone", false],
    ["backing", "backing", true],
  ] as const)("as %s here and %s there is started: %s", (mine, theirs, isStarted) => {
    const master = started(bench({ mine: { ...DATA, access: mine }, theirs: { ...DATA, access: theirs } }));
    expect(master.runsAt().length > 0).toBe(isStarted);
  });

  it("is told apart from a file of the same name on another host, unless it is on shared storage", () => {
    const file = { ...DATA, ids: [], path: "/srv/data.img" };
    expect(started(bench({ mine: file, theirs: file })).runsAt()).toHaveLength(1);
    const mine = { ...file, ids: ["nfs:data"], isShared: true };
    expect(started(bench({ mine, theirs: file })).blockedFor()).toBe("VM_DISK_IN_USE");
  });

  it.each([
    [false, true],
    [true, false],
  ])(
    "on its own host and under the same path, if replicated is %s, is a conflict: %s",
    (isReplicated, isConflict) => {
      const file = { ...DATA, ids: [], path: "/dev/vg0/data" };
      const master = bench({ mine: { ...file, ids: isReplicated ? ["copy"] : [], isReplicated } });
      const unmanaged = [{ domain: "other", images: [file] }];
      master.hosts.set(2, { copies: [], records: [STOPPED], change: { unmanaged } });
      expect(started(master).blockedFor() === "VM_DISK_IN_USE").toBe(isConflict);
    },
  );

  it("waits while the other VM is between two hosts in a live migration", () => {
    const master = bench();
    const target = { term: 1, number: 6 };
    const released = holder({ started: null, released: { to: target, ranWith: "b+" } });
    const arrived = instance({ vm: "b", state: "incoming-complete", placement: target });
    master.hosts.set(3, { copies: [], records: [released], change: {} });
    master.hosts.set(1, { copies: [arrived], records: [], change: {} });
    expect(started(master).blockedFor()).toBe("VM_DISK_IN_USE");
  });

  it("waits for a fenced VM until another host has stored its new placement, and until its writes have settled", () => {
    const master = started(bench());
    master.fence(3, "pending");
    master.advance([1, 2]);
    expect(master.runsAt()).toEqual([]);
    master.fence(3);
    const fencedAtUs = master.nowUs;
    master.advance([1, 2], 100_000);
    expect(reasonOf(master)).toMatch(/: quorate node confirm-off 3$/);
    const { placement, state } = master.state.masterState?.table["b"] ?? {};
    const claim = holder({ placement: placement ?? OLD, started: { definition: "b", gated: true } });
    master.hosts.get(state?.owner ?? 0)?.records.push(claim);
    master.advance([1, 2], 100_000);
    expect(master.runsAt()).toHaveLength(1);
    expect(master.state.masterState?.table["a"]?.notBeforeUs).toBeGreaterThanOrEqual(fencedAtUs + SETTLE_US);
  });

  it("waits under a new master that knows the other VM only from the replica, until its host is confirmed off", () => {
    const master = bench();
    master.fence(3);
    master.replica([{ node: 3, record: holder({ storage: "local" }) }]);
    master.advance([1, 2]);
    expect(master.blockedFor()).toBe("VM_DISK_IN_USE");
    master.input({ kind: "confirm-off", node: 3 });
    expect(master.runsAt()).toHaveLength(1);
  });

  it("is not started together with a VM that has the same disk in its definition", () => {
    const master = bench();
    const twin = holder({ definition: "b+", started: null, released: { to: null } });
    master.hosts.set(3, { copies: [], records: [twin], change: {} });
    started(master);
    expect(master.runsAt()).toHaveLength(1);
    expect(master.state.blocked["b"]?.message).toMatch(/: quorate vm stop a$/);
  });

  it("loses its place in a host's queue of starts", () => {
    const master = bench({ a: record({ started: { definition: "a", gated: true } }) });
    master.hosts.get(2)?.copies.splice(0, 1, instance({ state: "starting", queued: true }));
    expect(started(master).orderTo(2)?.kind).toBe("destroy");
  });
});

describe("an unmanaged VM", () => {
  it("holds the start back even when its host is fenced, until that is confirmed off", () => {
    const master = started(withUnmanaged([ATTACHED]));
    expect(reasonOf(master)).toMatch(/run on node 3: virsh shutdown 'old \(copy\)'$/);
    master.fence(3);
    master.advance([1, 2], 5_000_000);
    expect(master.blockedFor()).toBe("VM_DISK_IN_USE");
    master.input({ kind: "confirm-off", node: 3 });
    expect(master.orderTo(master.runsAt()[0] ?? 0)).toMatchObject({ waitUs: expect.closeTo(SETTLE_US, -5) });
  });

  it("holds it back despite an earlier master's proof, because its host may have booted since", () => {
    const master = started(withUnmanaged([ATTACHED]));
    for (const host of master.hosts.values()) host.change = { ...host.change, ...THIS_RELEASE };
    master.advance([1, 2, 3]);
    master.fence(3);
    master.advance([1, 2], 5_000_000);
    master.term += 1;
    const proofs = { 3: { source: "operator" as const, incarnation: 1, placements: {}, mayRun: [] } };
    master.input({ kind: "desired", changed: [], proofs, isComplete: true, term: master.term });
    master.replica();
    master.advance([1, 2]);
    expect(master.codes).toContain("HOST_STILL_OFF");
    expect(master.blockedFor()).toBe("VM_DISK_IN_USE");
  });

  it("on a silent host is known to a new master from another host", () => {
    const witness = started(withUnmanaged([ATTACHED]));
    const passedOn = () => {
      const own = witness.state.cluster.reports[1];
      return own && withUnmanagedElsewhere(own, witness.state, witness.nowUs).unmanagedElsewhere;
    };
    expect(passedOn()).toBeUndefined();
    witness.advance([1, 2]);
    const master = bench();
    master.hosts.set(2, { copies: [], records: [STOPPED], change: { unmanagedElsewhere: passedOn() } });
    master.fence(3);
    expect(started(master, [1, 2]).blockedFor()).toBe("VM_DISK_IN_USE");
  });

  it("whose disks are not read yet delays a start, but not for good", () => {
    const master = started(withUnmanaged(undefined));
    expect(master.runsAt()).toEqual([]);
    master.advance(ALL, 3_000_000);
    expect(master.runsAt()).toHaveLength(1);
  });
});

it("starts nothing while a member has a changed VM whose disks are unknown", () => {
  const master = bench();
  master.input({ kind: "images", added: {}, removed: ["b+"] });
  started(master).advance(ALL, 5_000_000);
  expect([master.runsAt(), master.blockedFor()]).toEqual([[], "VM_WAITS_FOR_ANSWER"]);
});

describe("a running VM whose next start would wait", () => {
  it("is reported and keeps running, and no failover is promised", () => {
    const master = started(bench({ a: RUNNING }));
    expect(master.runsAt()).toEqual([2]);
    expect(conflictsOf(master)).toEqual([
      {
        vm: "a",
        node: 3,
        message: mentioning("cannot be started", "in b on node 3"),
        remedy: mentioning("detach-disk b sdb"),
      },
    ]);
    expect(described(master).noOtherHost).toMatchObject([{ vms: ["a"] }]);
    const { placed, left } = planWithout(master.state, [2], master.nowUs);
    expect([placed, left]).toMatchObject([[], [{ vm: "a", reason: { code: "VM_DISK_IN_USE" } }]]);
  });

  it("is promised a start if the other VM fails too, and so loses the disk", () => {
    const master = started(bench({ a: RUNNING }));
    expect(planWithout(master.state, [2, 3], master.nowUs)).toMatchObject({
      placed: [{ vm: "a" }, { vm: "b" }],
      left: [],
    });
  });

  it.each([
    { to: 1, isRestart: undefined },
    { to: 2, isRestart: true as const },
  ])("is not shut down for a restart on node $to", (request) => {
    const master = started(bench({ a: { ...RUNNING, move: "restart" } }));
    master.input({ kind: "move", vm: "a", ...request });
    master.advance(ALL, 3_000_000);
    expect(master.runsAt()).toEqual([2]);
    expect(master.state.masterState?.refusals["a"]?.why).toEqual(mentioning("nbd:data", "b has open"));
  });

  it("is still migrated live", () => {
    const master = started(bench({ a: RUNNING }));
    master.input({ kind: "move", vm: "a", to: 1 });
    expect(master.orderTo(1)?.kind).toBe("incoming");
  });

  it("is reported once, as being destroyed, if both have the disk open", () => {
    const master = started(bench({ a: record({ started: { definition: "a", gated: true } }) }));
    expect(conflictsOf(master)).toMatchObject([{ vm: "a", message: mentioning("destroy") }]);
    expect(master.runsAt()).toEqual([2]);
  });
});
