import type { CopyReport, NodeId } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { takesQuorum } from "../src/departure.ts";
import { createRelocatorState, departureOf } from "../src/index.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { instance, TOKEN_US } from "./support/master-bench.ts";
import { relocatorConfig } from "./support/model.ts";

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
    expect(bench.kinds()).not.toContain("shutdown-instance");
    expect(bench.reports.at(-1)?.leaving).toBe(true);
    ask(bench, 7_000_000, left, true);
    expect(bench.kinds()).toContain("shutdown-instance");
    expect(bench.recorded.find(({ code }) => code === "VM_SHUTTING_DOWN")?.facts).toEqual({
      vm: "a",
      seconds: 1,
    });
  });

  it("shuts its VMs down itself if the master does not acknowledge the stop", () => {
    const bench = running();
    ask(bench, 4_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).not.toContain("shutdown-instance");
    ask(bench, 2_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).toContain("shutdown-instance");
  });

  it("carries on as before when the stop request is no longer repeated", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    for (let second = 0; second < 12; second += 1) {
      bench.assign([run()], { clears: true });
      bench.run(1_000_000);
    }
    expect(bench.reasons).toContain("HOST_STAYS");
    expect(bench.kinds()).not.toContain("shutdown-instance");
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
    expect(bench.kinds()).not.toContain("start-instance");
    const reported = bench.reports.at(-1)?.records.find(({ vm }) => vm === "b");
    expect(reported).toMatchObject({ placement, released: { to: null } });
  });
});

describe("the departure of a host", () => {
  const votes = {
    nodes: [1, 2, 3].map((id) => ({ id, votes: 1, prio: 1, addresses: [], replication: true })),
    quorumVotes: 2,
  };
  /** Returns the departure of node 1, which has no VM left, given these reports from the other hosts. */
  const ask = (
    others: Record<NodeId, { leaving?: boolean; busy?: boolean; isMarked?: boolean }>,
    seconds = 1,
    hasWitness = false,
    diskCopies: Record<NodeId, CopyReport[]> = {},
  ) => {
    const bench = running();
    bench.copies = [];
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(1_000_000);
    const reports = Object.fromEntries(
      Object.entries(others).map(([node, { leaving = false, busy = false, isMarked = false }]) => {
        const [report] = bench.reports.slice(-1);
        if (report === undefined) throw new Error("no report");
        return [
          node,
          {
            ...report,
            node: Number(node),
            leaving,
            diskCopies: diskCopies[Number(node)],
            copies: busy ? [instance({ unprotected: isMarked })] : [],
          },
        ];
      }),
    );
    const quorumStatus = {
      ...{ stampUs: 0, term: 1, master: false, masterLeaseEndUs: 0, fences: [], disarmed: false },
      view: { term: 1, number: 1 },
      viewHeldAtUs: 0,
      members: [...new Set([1, ...Object.keys(others).map(Number)])],
    };
    const relocator = {
      ...createRelocatorState(relocatorConfig(1, 0)),
      cluster: { revision: 1, reports, replica: [] },
      quorumStatus,
    };
    const request = { leftUs: 600_000_000, takesQuorum: takesQuorum(relocator, { ...votes, hasWitness }) };
    bench.input({ kind: "leave", ...request });
    for (let second = 0; second < seconds; second += 1) {
      bench.run(1_000_000);
      bench.input({ kind: "leave", ...request });
    }
    return departureOf(bench.state, relocator, bench.nowUs);
  };

  it("waits for its own VMs", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const departure = departureOf(bench.state, relocator, bench.nowUs);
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
    expect(departureOf(bench.state, relocator, bench.nowUs).mayGo).toBe(true);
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
    const departure = departureOf(bench.state, relocator, bench.nowUs);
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
    expect(departureOf(bench.state, relocator, bench.nowUs).mayGo).toBe(false);
    bench.assign([stays], { clears: true });
    bench.run(300_000);
    expect(departureOf(bench.state, relocator, bench.nowUs)).toMatchObject({ left: [], mayGo: true });
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", state: "running", stays: true }]);
  });

  it("leaves VMs running that have not migrated in time, if the node will be back soon", () => {
    const bench = running();
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => departureOf(bench.state, relocator, bench.nowUs).mayGo;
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
    expect(bench.kinds()).not.toContain("shutdown-instance");
    expect(bench.copies).toMatchObject([{ vm: "a", state: "running" }]);
  });

  it("waits a limited time for a silent hypervisor, and not at all if it never had a VM", () => {
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const advance = (bench: HostBench, seconds: number) => {
      bench.failing.add("inspect-instances");
      for (let second = 0; second < seconds; second += 1) {
        bench.input({ kind: "leave", leftUs: 600_000_000 });
        bench.assign(bench === idle ? [] : [run()], { clears: true });
        bench.run(1_000_000);
      }
      return departureOf(bench.state, relocator, bench.nowUs).mayGo;
    };
    const idle = new HostBench();
    expect(advance(idle, 1)).toBe(true);
    const busy = running();
    expect(advance(busy, 30)).toBe(false);
    expect(advance(busy, 35)).toBe(true);
    // The time counts anew after each answer.
    busy.failing.clear();
    for (let second = 0; second < 10; second += 1) {
      busy.input({ kind: "leave", leftUs: 600_000_000 });
      busy.assign([run()], { clears: true });
      busy.run(1_000_000);
    }
    expect(advance(busy, 45)).toBe(false);
    expect(advance(busy, 25)).toBe(true);
  });

  it("waits for the VMs of other stopping hosts that need its vote", () => {
    expect(ask({ 2: { busy: true }, 3: { busy: true } }).mayGo).toBe(true);
    // A host that was stopped at the same moment would not have reported it yet.
    expect(ask({ 2: { busy: true }, 3: { busy: true } }, 0).mayGo).toBe(false);
    const needed = ask({ 2: { leaving: true, busy: true }, 3: {} }, 22);
    expect(needed.waits).toMatch(mentioning("node 2", "vote"));
    expect(needed.mayGo).toBe(false);
    expect(ask({ 2: { leaving: true }, 3: { leaving: true } }).mayGo).toBe(true);
  });

  it("waits briefly for hosts that it would leave without a quorum, because they may be stopped next", () => {
    expect(ask({ 2: { busy: true, isMarked: true } }).mayGo).toBe(false);
    expect(ask({ 2: { busy: true, isMarked: true } }, 12).mayGo).toBe(true);
  });

  it("waits a limited time until their VMs run on without a quorum", () => {
    expect(ask({ 2: { busy: true } }, 12)).toMatchObject({
      mayGo: false,
      waits: mentioning("node 2", "quorum"),
    });
    expect(ask({ 2: { busy: true } }, 22).mayGo).toBe(true);
    // The VM that was shut down here is about to be started there.
    expect(ask({ 2: {} }, 12).mayGo).toBe(false);
  });

  it("waits until a replicated VM there has gone on without the copy here", () => {
    const copy = { replication: "0000abcd", copy: "a", state: "current", stamp: null };
    const mayGo = (isUsable: boolean, connection: CopyReport["connection"]) =>
      ask({ 1: {}, 2: { busy: true, isMarked: true } }, 12, false, {
        1: [{ ...copy, isPrimary: false, isUsable, connection: "connecting" }],
        2: [{ ...copy, isPrimary: true, isUsable: true, connection }],
      }).mayGo;
    expect([mayGo(false, "connected"), mayGo(true, "standalone")]).toEqual([false, false]);
    expect(mayGo(false, "standalone")).toBe(true);
  });

  it("counts the witness's vote", () => {
    expect(ask({ 2: { busy: true } }, 1, true).mayGo).toBe(true);
    expect(ask({ 2: { leaving: true, busy: true } }, 1, true).mayGo).toBe(false);
  });
});
