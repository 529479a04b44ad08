import type { NodeId, VmOrder, VmRecord, VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { guestMemoryMib } from "../src/agent/host-memory.ts";
import { correcting, type HostUse, nextHostUse, OPEN_POLICY, ownUseMib, planWithout } from "../src/index.ts";
import { whyNotRestarted } from "../src/master/restart-check.ts";
import { queryContext } from "../src/master/query-context.ts";
import { plan, type PlanPolicy, type PlanVm } from "../src/planner/planner.ts";
import { HostBench, OURS, recordAt, run } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";
import { described } from "./support/readers.ts";

const ALL = [1, 2, 3];

function vmOf(vm: string, memoryMib: number, change: Partial<PlanVm> = {}): PlanVm {
  return { vm, memoryMib, vcpus: 1, prio: 0, at: null, only: null, avoid: [], ...change };
}

/** Hosts have 1000 MiB and 4 CPUs. Node 2 has these records, and the others have no room. */
function startedOnTwo(records: VmRecord[], policy: Partial<PlanPolicy> = {}, change: Partial<VmReport> = {}) {
  const master = new MasterBench({ policy: { ...OPEN_POLICY, blocked: [1, 3], ...policy } });
  const copies = records.flatMap(({ vm, released }) => (released === null ? instance({ vm }) : []));
  master.hosts.set(2, { copies, records, change });
  master.replica();
  master.advance(ALL);
  return master.assignments.get(2)?.orders.flatMap(({ kind, vm }) => (kind === "run" ? vm : []));
}

describe("a VM where it last ran", () => {
  const ran = (vm: string, change: Partial<VmRecord> = {}) =>
    record({
      vm,
      memoryMib: 600,
      vcpus: 8,
      released: { to: null },
      lastRun: { node: 2, withMib: 1200 },
      ...change,
    });

  it("is noted with the memory of all VMs that a power cut has ended", () => {
    const started = { definition: "", gated: true };
    const records = ["a", "b"].map((vm) => ({ ...recordAt(OURS), vm, memoryMib: 600, started }));
    const host = new HostBench([...records, { ...recordAt({ term: 0, number: 0 }), vm: "new" }]);
    host.run(35_000_000);
    expect(host.reports.at(-1)?.records.map(({ lastRun }) => lastRun?.withMib)).toEqual([
      1200,
      1200,
      undefined,
    ]);
  });

  it.each([
    ["a run", {}, false, { node: 1, withMib: recordAt(OURS).memoryMib }],
    ["a failed start", {}, true, { node: 2, withMib: 5 }],
    ["a hold", { hold: { id: "h", node: 1 } }, false, { node: 2, withMib: 5 }],
  ])("is noted correctly after %s on another host", (_, change, fails, lastRun) => {
    const host = new HostBench();
    if (fails) host.failing.add("start-instance");
    host.run(1_200_000);
    const ordered = { ...recordAt(OURS), lastRun: { node: 2, withMib: 5 }, ...change };
    host.assign([{ ...run(), record: ordered } as VmOrder]);
    host.run(300_000);
    host.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }]);
    host.run(3_000_000);
    expect(host.reports.at(-1)?.records).toMatchObject([{ released: { to: null }, lastRun }]);
  });

  it("is not noted with the memory of a definition that has never run", () => {
    const host = new HostBench();
    host.run(1_200_000);
    host.assign([run()]);
    host.run(300_000);
    const { started: _started, ...defined } = recordAt(OURS);
    for (const memoryMib of [4_000_000, 5_000_000])
      host.input({ kind: "define", record: { ...defined, memoryMib } });
    host.run(300_000);
    expect(guestMemoryMib(host.reports.at(-1)?.records ?? [])).toBe(defined.memoryMib);
    host.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }]);
    host.run(3_000_000);
    expect(host.reports.at(-1)?.records).toMatchObject([
      { memoryMib: 5_000_000, lastRun: { withMib: defined.memoryMib } },
    ]);
  });

  it("keeps a correction of its instance while its definition has more memory", () => {
    const host = new HostBench();
    host.run(1_200_000);
    host.assign([run()]);
    host.run(300_000);
    const defined = recordAt(OURS);
    const started = { definition: defined.definition, gated: false };
    const grown = { ...defined, memoryMib: 4_000_000 };
    for (const change of [{}, { started }]) host.input(correcting(grown, change));
    host.run(300_000);
    expect(host.reports.at(-1)?.records).toMatchObject([
      { started: { gated: false, memoryBeforeMib: defined.memoryMib } },
    ]);
  });

  it("is the host that its record names, not the one that has the record", () => {
    expect(
      startedOnTwo([ran("a", { lastRun: { node: 1, withMib: 1200 } })], {}, { hostUseMib: 500 }),
    ).toEqual([]);
    const master = new MasterBench({ policy: { ...OPEN_POLICY, memoryPercent: 1 } });
    master.hosts.set(1, { copies: [], records: [ran("a")], change: {} });
    master.replica();
    master.advance(ALL);
    expect(master.runsAt()).toEqual([2]);
  });

  it.each([
    [OLD, { node: 2 }],
    [
      { term: 0, number: 0 },
      { node: 2, withMib: 0 },
    ],
  ])("is passed to the next owner if the record of %j does not name it", (placement, lastRun) => {
    const master = new MasterBench({ policy: { ...OPEN_POLICY, blocked: [2, 3] } });
    master.hosts.set(2, {
      copies: [],
      records: [ran("a", { vcpus: 1, placement, lastRun: undefined })],
      change: {},
    });
    master.replica();
    master.advance(ALL);
    const [order] = master.assignments.get(1)?.orders ?? [];
    expect(order?.kind === "run" && order.record.lastRun).toEqual(lastRun);
  });

  it("starts beside the VMs that it ran with, whatever the limits and the host's own use", () => {
    const limits = { memoryPercent: 50, vcpuPercent: 100, vcpusOnlyRank: undefined };
    expect(startedOnTwo([ran("a"), ran("b")], limits, { hostUseMib: 900 })).toEqual(["a", "b"]);
  });

  it("is refused once a later arrival has taken its memory", () => {
    const arrival = record({ vm: "c", memoryMib: 300 });
    expect(startedOnTwo([ran("a"), ran("b", { released: null }), arrival])).toEqual(["b", "c"]);
  });

  it("is refused if it has only taken turns with another VM", () => {
    const alone = { lastRun: { node: 2, withMib: 600 } };
    expect(startedOnTwo([ran("a", alone), ran("b", alone)])).toEqual(["a"]);
  });

  it("keeps the limit of 1.1.0 if that has released it, whereas a new VM is an arrival", () => {
    const old = ran("a", { lastRun: undefined });
    expect(startedOnTwo([old], {}, { hostUseMib: 500 })).toEqual(["a"]);
    expect(startedOnTwo([{ ...old, placement: { term: 0, number: 0 } }], {}, { hostUseMib: 500 })).toEqual(
      [],
    );
  });

  it.each([
    [["lease-grace", "safe-defaults"], null],
    [["lease-grace"], mentioning("not enough memory")],
  ])("may be restarted on an overcommitted host with the features %j: %s", (features, why) => {
    const master = new MasterBench({ policy: { ...OPEN_POLICY, blocked: [1, 3] } });
    const started = { definition: "", gated: true };
    const records = ["a", "b"].map((vm) => record({ vm, memoryMib: 600, started }));
    master.hosts.set(2, { copies: [instance(), instance({ vm: "b" })], records, change: { features } });
    master.replica();
    master.advance(ALL);
    const context = queryContext(master.state, master.nowUs);
    expect(context && whyNotRestarted(context, "a", OLD)).toEqual(why);
  });
});

describe("vCPUs", () => {
  const nodes = [1, 2].map((node) => ({ node, memoryMib: 1000, vcpus: 4 * node }));
  const wide = [vmOf("a", 1, { vcpus: 64 })];

  it("only rank the hosts by default", () => {
    expect([...plan(nodes, wide, OPEN_POLICY).placed]).toEqual([["a", 2]]);
  });

  it("are a limit if the administrator has set one", () => {
    const { left } = plan(nodes, wide, { ...OPEN_POLICY, vcpusOnlyRank: undefined });
    expect(left.get("a")?.message).toEqual(mentioning("not enough vCPUs"));
  });
});

describe("an arrival", () => {
  function besideBusyHosts(hostUseMib: number | undefined, memoryPercent = 100): MasterBench {
    const master = withRunningVm({ memoryMib: 600 }, { policy: { ...OPEN_POLICY, memoryPercent } });
    for (const node of [1, 3] as NodeId[])
      master.hosts.set(node, { copies: [], records: [], change: { hostUseMib } });
    master.advance(ALL);
    return master;
  }

  it("that is larger than every host is not advised to overcommit", () => {
    const { left } = plan([{ node: 1, memoryMib: 1000, vcpus: 4 }], [vmOf("a", 1001)], OPEN_POLICY);
    expect(left.get("a")?.message).toEqual(mentioning("less memory"));
    expect(left.get("a")?.message).not.toMatch(/memory_percent|other VMs/);
  });

  it("leaves a host what that uses itself, and every view gives the figures and the remedy", () => {
    const master = besideBusyHosts(500);
    const [figures, command] = ["600 MiB needed, 500 MiB free", "quorate config set memory_percent=110"];
    const told = mentioning(figures, "500 for the host", command);
    expect(planWithout(master.state, [2], master.nowUs).left).toMatchObject([{ reason: { message: told } }]);
    expect(described(master).noOtherHost).toEqual([
      { vms: ["a"], why: mentioning(figures), lacksRoom: true, remedy: mentioning(command) },
    ]);
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance(ALL, 5_000_000);
    expect(master.state.masterState?.refusals["a"]?.why).toEqual(told);
    master.fence(2);
    master.advance([1, 3]);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_NO_ROOM", message: told });
  });

  it.each([
    ["of 1.1.0, which reports no use", undefined, 100],
    ["whose use a lower limit covers", 400, 60],
  ])("fits on a host %s", (_, hostUseMib, memoryPercent) => {
    const master = besideBusyHosts(hostUseMib, memoryPercent);
    master.fence(2);
    master.advance([1, 3]);
    expect(master.runsAt()).toEqual([1]);
  });

  it("fits with the limit that its refusal suggests", async () => {
    const mib = fc.integer({ min: 0, max: 1000 });
    await fc.assert(
      fc.property(
        mib,
        mib,
        mib,
        mib,
        fc.integer({ min: 1, max: 150 }),
        (own, other, host, unmanaged, percent) => {
          const nodes = [{ node: 1, memoryMib: 1000, vcpus: 4, hostUseMib: host, unmanagedMib: unmanaged }];
          const refusalAt = (memoryPercent: number) =>
            plan(nodes, [vmOf("a", own), vmOf("b", other, { at: 1 })], {
              ...OPEN_POLICY,
              memoryPercent,
            }).left.get("a");
          const message = refusalAt(percent)?.message;
          fc.pre(message !== undefined);
          expect(refusalAt(Number(/memory_percent=(\d+)\)/.exec(message ?? "")?.[1]))).toBeUndefined();
          expect(message).toMatch(/memory_percent=\d/);
        },
      ),
    );
  });
});

describe("a host's own use", () => {
  it("leaves out the guests, but not what QEMU needs beyond them", () => {
    const domains = new Map(Object.entries({ full: 1100, ballooned: 200, unknown: 300 }));
    expect(ownUseMib({ usedMib: 2000, domains }, (name) => (name === "unknown" ? undefined : 1000))).toBe(
      500,
    );
  });

  it("ignores noise and a short peak, and follows a lasting change", () => {
    let use: HostUse | undefined;
    const figures = (samples: number[]) =>
      new Set(samples.map((mib) => (use = nextHostUse(use, mib, 10_000)).reportedMib));
    expect(figures([1040, 1060, 1040, 1060, 1060, 1060, 5000, 5000, 5000, 5000])).toEqual(new Set([1000]));
    expect(figures([5000, 5020, 4980])).toEqual(new Set([5000]));
  });
});
