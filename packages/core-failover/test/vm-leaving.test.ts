import type { NodeId } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import {
  createRelocatorState,
  departureOf,
  OPEN_POLICY,
  type RelocatorConfig,
  type VmRecord,
  type VmReport,
} from "../src/index.ts";
import { Bench, OURS, recordAt, run, running } from "./vm-bench.ts";
import { copy, Desk, OLD, record, standing, TOKEN_US } from "./vm-desk.ts";
import { relocatorConfig } from "./vm-model.ts";

const ALL: NodeId[] = [1, 2, 3];

describe("the master, when a host is being stopped", () => {
  const stop = (desk: Desk, node: NodeId, change: Partial<VmReport> = {}) => {
    const host = desk.hosts.get(node);
    if (host !== undefined) host.change = { leaving: true, ...change };
  };
  const movingTo = (desk: Desk) => desk.state.masterState?.table["a"]?.moving ?? null;

  it("moves its machines live, places nothing there, and tells it that he knows", () => {
    const desk = standing();
    expect(desk.statements.get(2)?.clears).toBeUndefined();
    stop(desk, 2);
    desk.go(ALL, 300_000);
    expect(desk.codes).toContain("VM_MOVING");
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
    expect(desk.statements.get(2)?.clears).toBe(true);
    desk.input({ kind: "move", vm: "a", to: 2 });
    expect(movingTo(desk)?.to).not.toBe(2);
  });

  it("waits, having just become master, for hosts that have not said yet that they have room", () => {
    const desk = new Desk();
    desk.hosts.set(2, { copies: [copy()], records: [record()], change: { leaving: true } });
    desk.replica();
    desk.go([2], 5_000_000);
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
    desk.go(ALL, 300_000);
    expect(desk.codes).toContain("VM_MOVING");
  });

  it.each([
    ["its disk is on that host only", { storage: "local" as const }, {}],
    ["fits on no host", { memoryMib: 900 }, { memoryMib: 800 }],
  ])("has a machine shut down when %s, and starts it only when there is a place", (why, change, others) => {
    const desk = standing(change);
    for (const node of [1, 3]) stop(desk, node, { leaving: false, ...others });
    desk.go(ALL, 100_000);
    stop(desk, 2);
    desk.go(ALL, 3_500_000);
    expect(desk.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
    expect(desk.messages.join("\n")).toMatch(new RegExp(`a is shut down, because node 2 .*${why}`));
    const over = [record({ ...change, released: { to: null } })];
    desk.hosts.set(2, { copies: [], records: over, change: { leaving: true } });
    desk.go(ALL, 3_000_000);
    expect(desk.runsAt()).toEqual([]);
    // The host is back.
    desk.hosts.set(2, { copies: [], records: over, change: { incarnation: 2 } });
    desk.go(ALL, 3_000_000);
    expect(desk.runsAt()).toEqual([2]);
  });

  it.each([
    ["does not reach its storage", { storageGone: ["nbd:10.0.0.1:10809"] }],
    ["has a hypervisor that is silent", { hypervisorSilent: true }],
  ])("waits for a host that %s just now", (_why, trouble) => {
    const desk = standing({ storages: ["nbd:10.0.0.1:10809"] });
    for (const node of [1, 3]) stop(desk, node, { leaving: false, ...trouble });
    desk.go(ALL, 100_000);
    stop(desk, 2);
    desk.go(ALL, 15_000_000);
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
    stop(desk, 3, { leaving: false, storageGone: [], hypervisorSilent: false });
    desk.go(ALL, 300_000);
    expect(movingTo(desk)?.to).toBe(3);
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
  });

  it("leaves a machine on the host's own disk alone where the host will be back in a moment", () => {
    const desk = standing({ storage: "local" });
    stop(desk, 2, { keepsLocal: true });
    desk.go(ALL, 3_500_000);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD });
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
    // And starts it nowhere else while the host is away.
    desk.go([1, 3], 60_000_000);
    expect(desk.runsAt().filter((node) => node !== 2)).toEqual([]);
  });

  it("leaves a machine that no other host has room for where it is, when its host will be back in a moment", () => {
    const desk = standing();
    for (const node of [1, 3]) stop(desk, node, { leaving: false, memoryMib: 1 });
    desk.go(ALL, 300_000);
    stop(desk, 2, { keepsLocal: true });
    desk.go(ALL, 5_000_000);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
    expect(desk.codes.filter((code) => code === "VM_STAYS_BEHIND")).toHaveLength(1);
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
    // Room is found after all: it moves there with its memory.
    stop(desk, 3, { leaving: false, memoryMib: 8192 });
    desk.go(ALL, 300_000);
    expect(movingTo(desk)?.to).toBe(3);
    expect(desk.orderTo(2)).not.toHaveProperty("stays");
  });

  it("leaves a machine alone that only a restart would move, when its host will be back in a moment", () => {
    const desk = standing({ move: "restart" });
    stop(desk, 2, { keepsLocal: true });
    desk.go(ALL, 25_000_000);
    expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
    expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
  });

  it.each([false, true])(
    "has a machine shut down whose live moves are broken off by every host, and starts it elsewhere, but where its host will be back in a moment (%s)",
    (keepsLocal) => {
      const desk = standing();
      const leaving = keepsLocal ? { keepsLocal } : {};
      stop(desk, 2, leaving);
      desk.go(ALL, 300_000);
      const asked: (NodeId | undefined)[] = [];
      const refuse = (forUs: number) => {
        for (let us = 0; us < forUs; us += 300_000) {
          const moving = movingTo(desk);
          if (moving !== null) {
            asked.push(moving.to);
            const about = { vm: "a", placement: OLD, move: moving.target };
            stop(desk, 2, {
              ...leaving,
              failures: [{ ...about, code: "MIGRATION_REFUSED", message: "No." }],
            });
          }
          desk.go(ALL, 300_000);
        }
      };
      // A libvirtd that is started again refuses for some seconds.
      refuse(15_000_000);
      expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
      refuse(8_000_000);
      if (keepsLocal) {
        expect(desk.orderTo(2)).toMatchObject({ kind: "run", placement: OLD, stays: true });
        return expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
      }
      expect(desk.codes).toContain("VM_STOPS_WITH_HOST");
      expect(asked.slice(0, 2).toSorted((left, right) => (left ?? 0) - (right ?? 0))).toEqual([1, 3]);
      expect(desk.orderTo(2)).toMatchObject({ kind: "stop" });
      const records = [record({ released: { to: null } })];
      desk.hosts.set(2, { copies: [], records, change: { leaving: true } });
      desk.go(ALL, 1_000_000);
      expect(desk.runsAt()).toHaveLength(1);
      expect(desk.runsAt()).not.toContain(2);
    },
  );

  describe("with machines that belong together", () => {
    const policy = { ...OPEN_POLICY, together: [["b", "a"]], liveMovesPerNode: 1 };
    const pair = (config: Partial<RelocatorConfig>, change: Partial<VmRecord> = {}) => {
      const desk = new Desk({ policy, ...config });
      const records = [record(), record({ vm: "b", ...change })];
      desk.hosts.set(2, { copies: [copy(), copy({ vm: "b" })], records, change: {} });
      // Node 1 has room for one of them, and is the emptier one.
      for (const [node, memoryMib] of [
        [1, 150],
        [3, 200],
      ] as const)
        desk.hosts.set(node, { copies: [], records: [], change: { memoryMib, vcpus: 100 } });
      desk.replica();
      desk.go(ALL);
      return desk;
    };
    /** Its live move is over. */
    const arrive = (desk: Desk, vm: string) => {
      const moving = desk.state.masterState?.table[vm]?.moving;
      const [source, target] = [desk.hosts.get(2), desk.hosts.get(moving?.to ?? 0)];
      if (moving === undefined || moving === null || source === undefined || target === undefined)
        return null;
      source.copies = source.copies.filter((each) => each.vm !== vm);
      source.records = source.records.map((each) =>
        each.vm === vm ? { ...each, revision: 2, released: { to: moving.target } } : each,
      );
      target.copies.push(copy({ vm, state: "incoming-complete", placement: moving.target }));
      desk.go(ALL, 300_000);
      return moving.to;
    };

    it.each(["is being stopped", "is drained"])(
      "takes all of them live to one host when theirs %s",
      (how) => {
        const isDrained = how === "is drained";
        const desk = pair(isDrained ? { policy: { ...policy, blocked: [2] } } : {});
        if (!isDrained) stop(desk, 2);
        desk.go(ALL, 300_000);
        expect(arrive(desk, "a")).toBe(3);
        expect(arrive(desk, "b")).toBe(3);
        expect(desk.codes).not.toContain("VM_STOPS_WITH_HOST");
      },
    );

    it("leaves one with the other that cannot leave a drained host", () => {
      const desk = pair({ policy: { ...policy, blocked: [2] } }, { storage: "local" });
      desk.go(ALL, 5_000_000);
      expect(desk.codes).not.toContain("VM_MOVING");
    });
  });

  it("shuts everything down when all are being stopped", () => {
    const desk = standing();
    for (const node of ALL) stop(desk, node);
    desk.go(ALL, 300_000);
    expect(desk.codes).not.toContain("VM_MOVING");
    expect(desk.orderTo(2)).toMatchObject({ kind: "stop" });
  });

  it("calls a move off whose target is being stopped too, and has the source keep the machine first", () => {
    const desk = standing();
    stop(desk, 2);
    desk.go(ALL, 300_000);
    const first = movingTo(desk);
    if (first === null) throw new Error("it does not move");
    const waiting = copy({ placement: first.target, state: "incoming" });
    desk.hosts.set(first.to, { copies: [waiting], records: [], change: {} });
    desk.hosts.set(2, {
      copies: [copy({ state: "migrating" })],
      records: [record()],
      change: { leaving: true },
    });
    desk.go(ALL, 300_000);
    expect(desk.orderTo(2)?.kind).toBe("migrate");
    stop(desk, first.to);
    desk.go(ALL, 300_000);
    // Its memory is under way: what has arrived is not destroyed before the source says that it has kept it.
    expect([desk.orderTo(2)?.kind, desk.orderTo(first.to)?.kind]).toEqual(["run", "incoming"]);
    desk.hosts.set(2, { copies: [copy()], records: [record()], change: { leaving: true } });
    desk.go(ALL, 300_000);
    expect(desk.orderTo(first.to)?.kind).toBe("destroy");
    desk.hosts.set(first.to, { copies: [], records: [], change: { leaving: true } });
    // The first of them is the master's own host.
    desk.go(ALL, 3_000_000);
    expect(movingTo(desk)?.to).toBe(first.to === 1 ? 3 : 1);
  });

  it("lets the next master begin when it is his own host that is stopped", () => {
    const desk = standing();
    desk.hosts.set(1, { copies: [], records: [], change: { leaving: true } });
    stop(desk, 2);
    desk.go(ALL, 1_500_000);
    expect(desk.codes).not.toContain("VM_MOVING");
    desk.go(ALL, 1_000_000);
    expect(movingTo(desk)?.to).toBe(3);
  });
});

describe("a host that is being stopped", () => {
  const ask = (bench: Bench, us: number, leftUs: () => number, clears: boolean) => {
    for (let waitedUs = 0; waitedUs < us; waitedUs += 200_000) {
      bench.input({ kind: "leave", leftUs: leftUs() });
      bench.say([run()], clears ? { clears } : {});
      bench.run(200_000);
    }
  };
  const leftOf = (bench: Bench, us: number) => {
    const endUs = bench.nowUs + us;
    return () => endUs - bench.nowUs;
  };

  it("leaves its machines to a master who cares, until there is only time left to shut them down", () => {
    const bench = running();
    const left = leftOf(bench, 30_000_000);
    ask(bench, 20_000_000, left, true);
    expect(bench.kinds()).not.toContain("shutdown-copy");
    expect(bench.reports.at(-1)?.leaving).toBe(true);
    ask(bench, 7_000_000, left, true);
    expect(bench.kinds()).toContain("shutdown-copy");
    expect(bench.messages).toContain("a was asked to shut down, and has 1 s for it.");
  });

  it("shuts them down itself under a master of a version that does not care", () => {
    const bench = running();
    ask(bench, 4_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).not.toContain("shutdown-copy");
    ask(bench, 2_000_000, leftOf(bench, 600_000_000), false);
    expect(bench.kinds()).toContain("shutdown-copy");
  });

  it("stays, and goes on as before, when nobody says any more that it is being stopped", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    for (let second = 0; second < 12; second += 1) {
      bench.say([run()], { clears: true });
      bench.run(1_000_000);
    }
    expect(bench.reasons).toContain("HOST_STAYS");
    expect(bench.kinds()).not.toContain("shutdown-copy");
    expect(bench.reports.at(-1)?.leaving).toBeUndefined();
  });

  it("starts nothing any more, and gives back at once what it is told to start", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    const placement = { term: 1, number: 11 };
    const order = run(placement);
    if (order.kind !== "run") throw new Error("no start");
    bench.say([{ ...order, vm: "b", record: { ...order.record, vm: "b" } }], { clears: true });
    bench.run(1_000_000);
    expect(bench.kinds()).not.toContain("start-copy");
    const told = bench.reports.at(-1)?.records.find(({ vm }) => vm === "b");
    expect(told).toMatchObject({ placement, released: { to: null } });
  });

  it("says of a guest that did not heed it in time that it was ended hard", () => {
    const bench = running();
    bench.held.add("shutdown-copy");
    bench.say([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(100_000);
    const operation = bench.steps.find(({ step }) => step.kind === "shutdown-copy");
    bench.input({ kind: "done", id: operation?.id ?? 0, outcome: { kind: "done", forced: true } });
    expect(bench.messages.at(-1)).toBe(
      "a had not shut down within 1 s and was killed, as if its power had been cut.",
    );
  });
});

describe("the departure of a host", () => {
  const votes = {
    nodes: ALL.map((id) => ({ id, votes: 1, prio: 1, addresses: [], replication: true })),
    quorumVotes: 2,
  };
  /** Node 1 has no machine left; what the others say. */
  const ask = (others: Record<NodeId, { leaving?: boolean; busy?: boolean }>, seconds = 1) => {
    const bench = running();
    bench.copies = [];
    bench.say([{ kind: "stop", vm: "a", placement: OURS }]);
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
        return [node, { ...report, node: Number(node), leaving, copies: busy ? [copy()] : [] }];
      }),
    );
    const judgement = {
      ...{ stampUs: 0, term: 1, master: false, masterLeaseEndUs: 0, fences: [], disarmed: false },
      view: { term: 1, number: 1 },
      members: [1, ...Object.keys(others).map(Number)],
    };
    const relocator = { ...createRelocatorState(relocatorConfig(1, 0)), reports, judgement };
    return departureOf(bench.state, relocator, votes, bench.nowUs);
  };

  it("waits for its own machines", () => {
    const bench = running();
    bench.input({ kind: "leave", leftUs: 600_000_000 });
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const departure = departureOf(bench.state, relocator, votes, bench.nowUs);
    expect(departure).toEqual({ left: [{ vm: "a", now: "waits for its move" }], waits: null, mayGo: false });
    // Cut off from everybody there is nothing that can be done for them.
    for (let second = 0; second < 12; second += 1) {
      bench.input({ kind: "leave", leftUs: 600_000_000 });
      bench.run(TOKEN_US, "none");
    }
    expect(departureOf(bench.state, relocator, votes, bench.nowUs).mayGo).toBe(true);
  });

  it("is not held up by machines on the host's own disk that are to run on, and ends none", () => {
    const bench = new Bench();
    bench.run(1_200_000);
    bench.say([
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

  it("is held up by no machine that no other host can take and that is to run on, here or on others that go too", () => {
    const bench = running();
    const stays = { ...run(), stays: true };
    const leave = () => bench.input({ kind: "leave", leftUs: 600_000_000, keepsLocal: true });
    leave();
    bench.run(100_000);
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    expect(departureOf(bench.state, relocator, votes, bench.nowUs).mayGo).toBe(false);
    bench.say([stays], { clears: true });
    bench.run(300_000);
    expect(departureOf(bench.state, relocator, votes, bench.nowUs)).toMatchObject({ left: [], mayGo: true });
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", state: "running", stays: true }]);
  });

  it("leaves what has not moved in time alone where the host's node will be back in a moment", () => {
    const bench = running();
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGo = () => departureOf(bench.state, relocator, votes, bench.nowUs).mayGo;
    const endUs = bench.nowUs + 30_000_000;
    const leave = (seconds: number) => {
      for (let second = 0; second < seconds; second += 1) {
        bench.input({ kind: "leave", leftUs: endUs - bench.nowUs, keepsLocal: true });
        bench.say([run()], { clears: true });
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

  it("is held up by no hypervisor that does not answer, and not at all by one that never had a machine", () => {
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const go = (bench: Bench, seconds: number) => {
      bench.failing.add("inspect-copies");
      for (let second = 0; second < seconds; second += 1) {
        bench.input({ kind: "leave", leftUs: 600_000_000 });
        bench.say(bench === idle ? [] : [run()], { clears: true });
        bench.run(1_000_000);
      }
      return departureOf(bench.state, relocator, votes, bench.nowUs).mayGo;
    };
    const idle = new Bench();
    expect(go(idle, 1)).toBe(true);
    const busy = running();
    expect(go(busy, 30)).toBe(false);
    expect(go(busy, 35)).toBe(true);
  });

  it("waits for machines of others that are being stopped too and need its vote", () => {
    expect(ask({ 2: { busy: true }, 3: { busy: true } }).mayGo).toBe(true);
    // Who is told at the same moment has not said so yet.
    expect(ask({ 2: { busy: true }, 3: { busy: true } }, 0).mayGo).toBe(false);
    const needed = ask({ 2: { leaving: true, busy: true }, 3: {} }, 12);
    expect(needed.waits).toBe(
      "waits for the VMs of node 2, which needs this node's vote until they are stopped",
    );
    expect(needed.mayGo).toBe(false);
    expect(ask({ 2: { leaving: true }, 3: { leaving: true } }).mayGo).toBe(true);
  });

  it("waits a moment for those that it would leave without a quorum: they may be stopped next", () => {
    expect(ask({ 2: { busy: true } }).mayGo).toBe(false);
    expect(ask({ 2: { busy: true } }, 12).mayGo).toBe(true);
  });
});
