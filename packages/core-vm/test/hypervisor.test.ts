import { receivedCode } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { migrationOf } from "../src/index.ts";
import { type HostBench, run, running } from "./support/host-bench.ts";
import { MasterBench, record, withRunningVm } from "./support/master-bench.ts";

describe("a silent hypervisor", () => {
  const reportsSilent = (bench: HostBench) => bench.reports.at(-1)?.hypervisorSilent === true;

  it("is reported when an inspection takes longer than three seconds, until it completes", () => {
    const bench = running();
    bench.held.add("inspect-instances");
    bench.run(5_000_000);
    expect(reportsSilent(bench)).toBe(false);
    bench.run(4_000_000);
    expect(reportsSilent(bench)).toBe(true);
    bench.held.clear();
    bench.run(100_000);
    expect(reportsSilent(bench)).toBe(false);
  });

  it("is reported when an inspection fails", () => {
    const bench = running();
    bench.failing.add("inspect-instances");
    bench.run(6_000_000);
    expect(reportsSilent(bench)).toBe(true);
    bench.failing.clear();
    bench.run(2_000_000);
    expect(reportsSilent(bench)).toBe(false);
  });

  it("gets no VM, and is named in the reason if no other host is left", () => {
    const master = new MasterBench();
    master.replica([{ node: 2, record: record() }]);
    master.hosts.set(3, { copies: [], records: [], change: { hypervisorSilent: true } });
    master.fence(2);
    master.advance([1, 3]);
    expect(master.runsAt()).toEqual([1]);
    const alone = new MasterBench();
    alone.replica([{ node: 2, record: record() }]);
    for (const node of [1, 3])
      alone.hosts.set(node, { copies: [], records: [], change: { hypervisorSilent: true } });
    alone.fence(2);
    alone.advance([1, 3]);
    expect(alone.runsAt()).toEqual([]);
    expect(alone.state.blocked["a"]).toMatchObject({
      code: "VM_NO_ROOM",
      message: mentioning("hypervisor", "node 3"),
    });
  });
});

describe("a failed step on a host", () => {
  it("is remembered while it is retried, and forgotten when it is no longer wanted", () => {
    const bench = running();
    bench.failing.add("shutdown-instance");
    bench.assign([{ kind: "stop", vm: "a", placement: { term: 1, number: 10 } }]);
    bench.run(60_000_000);
    expect(Object.keys(bench.state.failedSteps)).toEqual(["shutdown:a/shutdown-instance"]);
    bench.copies = [];
    bench.input({ kind: "changed" });
    bench.run(29_000_000);
    expect(Object.keys(bench.state.failedSteps)).toEqual(["shutdown:a/shutdown-instance"]);
    bench.run(5_000_000);
    expect(bench.state.failedSteps).toEqual({});
  });
});

describe("a requested move that does not take place", () => {
  const refusal = (master: MasterBench) => master.state.masterState?.refusals["a"];

  it("leaves its reason for the requester until the next request", () => {
    const master = withRunningVm();
    master.hosts.set(3, { copies: [], records: [], change: { storageGone: ["san"] } });
    master.advance([1, 2, 3], 300_000);
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3], 2_500_000);
    expect(refusal(master)).toEqual({ to: 3, why: mentioning("storage") });
    master.input({ kind: "move", vm: "a", to: 1 });
    expect(refusal(master)).toBeUndefined();
  });

  it("also leaves its reason when it is aborted", () => {
    const master = withRunningVm();
    const by = { user: "anna", host: "alpha", via: "console", command: "quorate vm move a 3" };
    master.input({ kind: "move", vm: "a", to: 3, by });
    master.advance([1, 2, 3], 300_000);
    const reason = master.recorded.find(({ code }) => code === "VM_MOVING");
    expect(reason?.facts).toMatchObject({ vm: "a", by: "anna", via: "console" });
    const target = migrationOf(master.state.masterState?.table["a"]?.state)?.target;
    if (target === undefined) throw new Error("it does not move");
    const failure = {
      vm: "a",
      placement: target,
      code: receivedCode("MIGRATION_FAILED"),
      message: "No room.",
    };
    master.hosts.set(3, { copies: [], records: [], change: { failures: [failure] } });
    master.advance([1, 2, 3], 300_000);
    expect(refusal(master)).toEqual({ to: 3, why: mentioning("No room") });
    expect(master.orderTo(2)).toMatchObject({ kind: "run" });
  });
});

describe("a guest that keeps pausing itself", () => {
  const relapse = (bench: HostBench, times: number) => {
    for (let each = 0; each < times; each += 1) {
      bench.copies = [{ vm: "a", state: "paused" }];
      bench.input({ kind: "changed" });
      bench.run(15_000_000);
    }
  };

  const withGraceOfAMinute = () => {
    const bench = running();
    bench.state = { ...bench.state, config: { ...bench.state.config, shutdownGraceUs: 60_000_000 } };
    return bench;
  };

  it("is resumed at once the first time, and then with a back-off, which is reported", () => {
    const bench = running();
    const resumed = () => bench.kinds().filter((kind) => kind === "resume-instance").length;
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    bench.run(50_000);
    expect(resumed()).toBe(1);
    expect(bench.reports.at(-1)?.copies[0]?.relapses).toBeUndefined();
    relapse(bench, 8);
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    const before = resumed();
    bench.run(8_000_000);
    expect(resumed()).toBe(before);
    expect(bench.reports.at(-1)?.copies[0]?.relapses).toBe(10);
    bench.run(3_000_000);
    expect(resumed()).toBe(before + 1);
  });

  it("waits for space throughout the retries, and until it has run for a while", () => {
    const bench = running();
    const fullDisk = { disk: "vda", storage: "10.0.9.1:10809" };
    const reported = () => bench.reports.at(-1)?.copies[0];
    const before = bench.reasons.length;
    // The event that tells the cause may come too late for a retry.
    for (const cause of [{ fullDisk }, {}, { fullDisk }]) {
      bench.copies = [{ vm: "a", state: "paused", ...cause }];
      bench.input({ kind: "changed" });
      bench.run(2_000_000);
      expect(reported()).toMatchObject({ state: "running", fullDisk });
    }
    bench.run(15_000_000);
    expect([reported()?.fullDisk, reported()?.relapses]).toEqual([undefined, undefined]);
    expect(bench.reasons.slice(before).filter((code) => /^VM_(STORAGE|REACHABLE)/.test(code))).toEqual([
      "VM_STORAGE_FULL",
      "VM_STORAGE_FREED",
    ]);
  });

  it("no longer waits for space if the retries fail for another cause", () => {
    const bench = running();
    const pause = (cause = {}) => {
      bench.copies = [{ vm: "a", state: "paused", ...cause }];
      bench.input({ kind: "changed" });
      bench.run(2_000_000);
    };
    pause({ fullDisk: { disk: "vda" } });
    expect(bench.reports.at(-1)?.copies[0]?.fullDisk).toBeDefined();
    for (let each = 0; each < 20; each += 1) pause();
    expect(bench.reports.at(-1)?.copies[0]?.fullDisk).toBeUndefined();
    expect(bench.reasons).not.toContain("VM_STORAGE_FREED");
  });

  it("is killed once it has failed to shut down for the whole grace period of the latest stop", () => {
    const bench = withGraceOfAMinute();
    const stop = { kind: "stop", vm: "a", placement: { term: 1, number: 10 } } as const;
    const isKilledWithin = (seconds: number) => {
      for (let each = 0; each < seconds && !bench.reasons.includes("VM_ENDED_HARD"); each += 1) {
        bench.copies = [{ vm: "a", state: "paused" }];
        bench.input({ kind: "changed" });
        bench.run(1_000_000);
      }
      return bench.reasons.includes("VM_ENDED_HARD");
    };
    bench.failing.add("shutdown-instance");
    for (const order of [stop, run(), stop]) {
      bench.assign([order]);
      expect(isKilledWithin(58)).toBe(false);
    }
    expect(isKilledWithin(25)).toBe(true);
    expect(bench.copies).toEqual([]);
  });

  it("is asked to shut down if its storage has recovered while its host had no lease", () => {
    const bench = withGraceOfAMinute();
    const stop = { kind: "stop", vm: "a", placement: { term: 1, number: 10 } } as const;
    relapse(bench, 9);
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    bench.run(100_000);
    bench.assign([stop]);
    bench.run(100_000);
    bench.run(120_000_000, "none");
    bench.run(200_000);
    bench.assign([stop]);
    bench.run(2_000_000);
    expect(bench.reasons).toContain("VM_SHUTTING_DOWN");
    expect(bench.reasons).not.toContain("VM_ENDED_HARD");
  });

  it("is resumed at a steady pace and not reported while QEMU reconnects after its gate was closed", () => {
    const bench = running();
    bench.run(1_500_000, "none");
    bench.run(200_000);
    bench.assign([run()]);
    bench.run(500_000);
    const pauseFor = (us: number) => {
      bench.copies = [{ vm: "a", state: "paused" }];
      bench.input({ kind: "changed" });
      bench.run(us);
      return [bench.copies[0]?.state, bench.reports.at(-1)?.copies[0]?.relapses];
    };
    for (let each = 0; each < 30; each += 1) expect(pauseFor(500_000)).toEqual(["running", undefined]);
    bench.run(10_000_000);
    expect(pauseFor(500_000)).toEqual(["paused", 4]);
  });

  it("is resumed at once when a storage answers again, and when it has run for a minute", () => {
    const bench = running();
    relapse(bench, 9);
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    bench.run(100_000);
    expect(bench.copies).toEqual([{ vm: "a", state: "paused" }]);
    bench.input({ kind: "storage", gone: [] });
    bench.run(50_000);
    expect(bench.copies).toEqual([{ vm: "a", state: "running" }]);
    relapse(bench, 9);
    bench.run(61_000_000);
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    bench.run(50_000);
    expect(bench.copies).toEqual([{ vm: "a", state: "running" }]);
  });
});
