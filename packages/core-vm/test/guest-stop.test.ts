import type { VmOrder } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { createRelocatorState, departureOf, type VmHostInput, type VmHostState } from "../src/index.ts";
import { type HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { instance, withRunningVm } from "./support/master-bench.ts";
import { relocatorConfig } from "./support/model.ts";

const STOP: VmOrder = { kind: "stop", vm: "a", placement: OURS };
const MIGRATE: VmOrder = {
  kind: "migrate",
  vm: "a",
  placement: OURS,
  to: 2,
  target: { term: 1, number: 11 },
};
const FORCE: VmHostInput = { kind: "force-off", vm: "a", placement: OURS };

/** Its guest ignores every request, unless a test ends it. */
function host(config: Partial<VmHostState["config"]> = {}): HostBench {
  const bench = running();
  bench.input({ kind: "config", config: { ...bench.state.config, shutdownGraceUs: null, ...config } });
  return bench;
}

/** Repeats the order, and returns after how many seconds the guest was forced off, or null. */
function forcedAfter(bench: HostBench, order: VmOrder, seconds: number, each = () => {}): number | null {
  for (let half = 0; half <= 2 * seconds; half += 1) {
    bench.grant("lease");
    each();
    bench.assign([order], { clears: true });
    if (bench.reasons.includes("VM_ENDED_HARD")) return Math.floor(half / 2);
    bench.nowUs += 500_000;
  }
  return null;
}

function leaving(bench: HostBench, seconds: number, how: object = {}) {
  const endUs = bench.nowUs + seconds * 1_000_000;
  return () => bench.input({ kind: "leave", leftUs: Math.max(0, endUs - bench.nowUs), ...how });
}

function powerOff(bench: HostBench): void {
  [bench.copies, bench.ends] = [[], { a: "shut-down" }];
  bench.input({ kind: "changed" });
  bench.run(1_500_000);
}

const requests = (bench: HostBench) => bench.kinds().filter((kind) => kind === "shutdown-instance").length;
const stopping = (bench: HostBench) => bench.reports.at(-1)?.copies[0]?.stopping;

describe("a guest that does not shut down", () => {
  it("is asked again and again, is reported, and may take its time", () => {
    const bench = host();
    expect([forcedAfter(bench, STOP, 58), requests(bench), stopping(bench)]).toEqual([null, 12, {}]);
    expect([forcedAfter(bench, STOP, 400), stopping(bench)]).toEqual([null, { isOverdue: true }]);
    expect(bench.kinds()).not.toContain("destroy-instance");
    powerOff(bench);
    expect(bench.reports.at(-1)).toMatchObject({ failures: [], records: [{ released: { to: null } }] });
    expect(bench.reports.at(-1)?.forcedOff).toBeUndefined();
  });

  it.each([
    ["the cluster's shutdown_grace", { shutdownGraceUs: 20_000_000 }, STOP, 20],
    [
      "its own shutdown_grace",
      { shutdownGraceUs: 5_000_000, rules: [{ vm: "a", shutdownGraceMs: 30_000 }] },
      STOP,
      30,
    ],
    ["a minute if it has failed", {}, { ...STOP, hasFailed: true }, 60],
  ])("is forced off after %s, and that is reported", (_, config, order, seconds) => {
    const bench = host(config);
    expect(forcedAfter(bench, order, 100)).toBe(seconds);
    bench.run(1_500_000);
    expect(bench.copies).toEqual([]);
    expect(bench.reports.at(-1)).toMatchObject({ copies: [], forcedOff: [{ vm: "a", placement: OURS }] });
  });

  it("is not forced off by on_failure: restart while it is healthy", () => {
    expect(forcedAfter(host({ rules: [{ vm: "a", onFailure: "restart" }] }), STOP, 100)).toBeNull();
  });

  it("gets its whole time again after its host has been without a lease", () => {
    const bench = host({ shutdownGraceUs: 20_000_000 });
    forcedAfter(bench, STOP, 15);
    bench.run(10_000_000, "none");
    expect(forcedAfter(bench, STOP, 30)).toBeGreaterThanOrEqual(19);
  });

  it("is not forced off while libvirt refuses to ask it", () => {
    const bench = host({ shutdownGraceUs: 30_000_000 });
    bench.failing.add("shutdown-instance");
    expect([forcedAfter(bench, STOP, 310), stopping(bench)]).toEqual([null, { isOverdue: true }]);
    bench.failing.clear();
    expect(forcedAfter(bench, STOP, 100)).toBeGreaterThanOrEqual(30);
  });

  it("is forced off on request, even while its agent does not answer", () => {
    const bench = host();
    bench.held.add("shutdown-instance");
    forcedAfter(bench, STOP, 2);
    expect(forcedAfter(bench, STOP, 2, () => bench.input(FORCE))).toBe(0);
    bench.run(1_500_000);
    // The request that is still under way would reach the next instance.
    const next = run({ term: 1, number: 20 });
    bench.assign([next]);
    bench.run(1_000_000);
    expect(bench.copies).toEqual([]);
    bench.held.clear();
    bench.run(1_000_000);
    expect(bench.copies).toEqual([{ vm: "a", state: "running" }]);
  });

  it("is not forced off by a request that is old, or for another instance, or while it should run", () => {
    const bench = host();
    expect(forcedAfter(bench, run(), 1, () => bench.input(FORCE))).toBeNull();
    forcedAfter(bench, run(), 6);
    expect(forcedAfter(bench, STOP, 2)).toBeNull();
    const other = { ...FORCE, placement: { term: 1, number: 9 } };
    expect(forcedAfter(bench, STOP, 2, () => bench.input(other))).toBeNull();
  });

  it("is forced off on request although the master holds its stop back", () => {
    const bench = host();
    bench.input({ kind: "define", record: { ...recordAt(OURS), wanted: "stopped" } });
    expect(forcedAfter(bench, run(), 2, () => bench.input(FORCE))).toBe(0);
  });
});

describe("a stop that is withdrawn", () => {
  function withdrawn(): HostBench {
    const bench = host({ shutdownGraceUs: 20_000_000, rules: [{ vm: "a", onShutdown: "stay-off" }] });
    forcedAfter(bench, run(), 1);
    forcedAfter(bench, STOP, 12);
    expect([forcedAfter(bench, run(), 60), requests(bench), stopping(bench)]).toEqual([null, 3, undefined]);
    return bench;
  }

  it("lets a guest that had begun to shut down start again, and counts no failure", () => {
    const bench = withdrawn();
    powerOff(bench);
    expect(bench.reports.at(-1)).toMatchObject({ failures: [], records: [{ wanted: "running" }] });
  });

  it("is forgotten after an hour", () => {
    const bench = withdrawn();
    forcedAfter(bench, run(), 3600);
    powerOff(bench);
    expect(bench.reports.at(-1)?.records).toMatchObject([{ wanted: "stopped" }]);
  });
});

describe("a host that stops", () => {
  it.each([
    ["300 s", {}, {}, 300],
    ["a longer shutdown_grace", { shutdownGraceUs: 400_000_000 }, {}, 400],
    ["all the time of quorate shutdown", {}, { stopsCluster: true }, 497],
    ["all the time of a shutdown that could not be committed", {}, { usesAllTime: true }, 497],
    ["any time for a rolling reboot", {}, { canWait: true }, null],
    ["any time if only its node stops briefly", {}, { keepsLocal: true }, null],
  ])("gives a guest %s", (_, config, how, seconds) => {
    const bench = host(config);
    expect(forcedAfter(bench, STOP, 510, leaving(bench, 500, how))).toBe(seconds);
  });

  it("stays for ten seconds after it has forced a guest off, so that this is notified", () => {
    const bench = host();
    const leave = leaving(bench, 500);
    forcedAfter(bench, STOP, 310, leave);
    const relocator = createRelocatorState(relocatorConfig(1, 0));
    const mayGoAfter = (seconds: number) => {
      leave();
      bench.run(seconds * 1_000_000);
      return departureOf(bench.state, relocator, bench.nowUs).mayGo;
    };
    expect([mayGoAfter(6), mayGoAfter(6)]).toEqual([false, true]);
  });

  it("gives up a migration only in time for the guest's 300 s", () => {
    const bench = host();
    const leave = leaving(bench, 1600);
    bench.held.add("migrate-instance").add("cancel-migration");
    let sentMib = 0;
    const goesOn = () => {
      leave();
      sentMib += 1;
      const progress = {
        round: 1,
        sentMib,
        remainingMib: 9000 - sentMib,
        elapsedMs: 1,
        throttlePercent: 0,
        totalMib: 9000,
        sentMibPerS: 2,
        dirtyMibPerS: 0,
      };
      bench.input({ kind: "migration", vm: "a", progress });
    };
    forcedAfter(bench, MIGRATE, 1280, goesOn);
    const inFlight = () => bench.steps.map(({ step }) => step.kind);
    expect(inFlight()).toEqual(["migrate-instance"]);
    forcedAfter(bench, MIGRATE, 9, goesOn);
    expect(inFlight()).toContain("cancel-migration");
    bench.failing.add("migrate-instance");
    bench.held.clear();
    expect(forcedAfter(bench, MIGRATE, 320, leave)).toBe(300);
  });

  it("keeps to the limit of a poweroff that follows a stop which could wait", () => {
    const bench = host();
    const waiting = leaving(bench, 100_000, { canWait: true });
    forcedAfter(bench, STOP, 100, waiting);
    const poweroff = leaving(bench, 1000);
    expect(forcedAfter(bench, STOP, 400, () => [poweroff(), waiting()])).toBe(300);
  });
});

describe("the master withdraws the stop", () => {
  it("of a move by restart that is cancelled", () => {
    const master = withRunningVm({ move: "restart" });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)?.kind).toBe("stop");
    master.input({ kind: "cancel-move", vm: "a" });
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toEqual([2]);
  });

  it("of a guest whose host stays after all", () => {
    const master = withRunningVm({ storage: "local" });
    const owner = master.hosts.get(2)!;
    for (const [change, kind] of [
      [{ leaving: true }, "stop"],
      [{}, "run"],
    ] as const) {
      owner.change = change;
      master.advance([1, 2, 3]);
      expect(master.orderTo(2)?.kind).toBe(kind);
    }
  });

  it("of an overdue guest whose drain has ended", () => {
    const master = withRunningVm({ move: "restart" });
    const drain = (blocked: number[]) => {
      const { config } = master.state;
      master.input({ kind: "config", config: { ...config, policy: { ...config.policy, blocked } } });
      master.advance([1, 2, 3]);
      return master.orderTo(2)?.kind;
    };
    expect([drain([2]), drain([])]).toEqual(["stop", "stop"]);
    master.hosts.get(2)!.copies = [instance({ stopping: { isOverdue: true } })];
    expect([drain([2]), drain([])]).toEqual(["stop", "run"]);
  });
});
