import type { MigrationProgress, NodeId, Processor, PlacementName, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { stallHint } from "../src/agent/migration.ts";
import { addSample, beginHistory, stallOf } from "../src/agent/migration-progress.ts";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";
import { begin, drain, fail, hostOf, receivers } from "./support/migration-steps.ts";

const ALL = [1, 2, 3];
const SECOND_US = 1_000_000;
const MINUTE_US = 60 * SECOND_US;
const TARGET: PlacementName = { term: 1, number: 9 };

function sample(change: Partial<MigrationProgress>): MigrationProgress {
  const rates = { sentMibPerS: 10, dirtyMibPerS: 0, throttlePercent: 0 };
  return { elapsedMs: 0, totalMib: 1000, remainingMib: 0, sentMib: 0, round: 1, ...rates, ...change };
}

/**
 * Sends rounds of these sizes at 10 MiB/s, sampled each second. Returns after how many seconds the migration is given
 * up, or null.
 */
function givenUpAfter(
  roundsMib: readonly number[],
  throttleOf: (round: number) => number = () => 0,
): number | null {
  let history = beginHistory(0, 512);
  let [sentMib, seconds] = [0, 0];
  for (const [index, sizeMib] of roundsMib.entries()) {
    for (let remainingMib = sizeMib; remainingMib > 0; remainingMib -= 10) {
      [sentMib, seconds] = [sentMib + 10, seconds + 1];
      const round = index + 1;
      const progress = sample({ sentMib, remainingMib, round, throttlePercent: throttleOf(round) });
      history = addSample(history, progress, seconds * SECOND_US);
      if (stallOf(history).atUs <= seconds * SECOND_US) return seconds;
    }
  }
  return null;
}

/**
 * Models QEMU 9.2 and later, which adds the changed pages and counts a round every five seconds. Returns whether the
 * migration ends before it is given up.
 */
function completesWithTimedRounds(firstMib: number, changedMibAt: (seconds: number) => number): boolean {
  let history = beginHistory(0, 512);
  for (let seconds = 0, remainingMib = firstMib; remainingMib > 0; seconds += 1, remainingMib -= 10) {
    if (seconds % 5 === 0) remainingMib += changedMibAt(seconds);
    const progress = sample({ sentMib: 10 * seconds, remainingMib, round: 2 + Math.floor(seconds / 5) });
    history = addSample(history, progress, seconds * SECOND_US);
    if (stallOf(history).atUs <= seconds * SECOND_US) return false;
  }
  return true;
}

describe("a live migration's progress", () => {
  const same = (rounds: number, sizeMib: number) => Array.from({ length: rounds }, () => sizeMib);

  it("has no time limit while the rounds get smaller", () => {
    // The first round alone takes more than an hour.
    expect(givenUpAfter([50_000, 20_000, 9000, 7000, 5000, 4000, 3000, 2000, 1000, 500, 100])).toBeNull();
  });

  it("is given up when the rounds stay as large, but not while the throttle still rises", () => {
    const unthrottled = givenUpAfter(same(100, 100));
    expect(unthrottled).toBeLessThan(80);
    expect(givenUpAfter(same(100, 100), (round) => Math.min(99, 10 * round))).toBeGreaterThan(130);
    expect(givenUpAfter(same(100, 100), (round) => Math.min(99, 10 * round))).toBeLessThan(150);
  });

  it("outlasts a short burst of writes, however many rounds that takes", () => {
    expect(givenUpAfter(same(15, 10))).toBeNull();
  });

  it.each([
    ["nothing is written", true, () => 0],
    ["the guest writes almost as fast as the copy", true, () => 49],
    ["the guest writes a lot once", true, (seconds: number) => (seconds === 100 ? 5000 : 20)],
    ["the guest writes as fast as the copy", false, () => 50],
    ["the guest writes in bursts that undo the copy", false, (seconds: number) => (seconds % 10) * 20],
  ])("in rounds that a timer counts: %s, completes: %s", (_, completes, changedMibAt) => {
    expect(completesWithTimedRounds(2000, changedMibAt)).toBe(completes);
  });

  it("waits longer for the target of a large guest to start", () => {
    expect(stallOf(beginHistory(0, 256 * 1024)).atUs).toBeGreaterThan(256 * SECOND_US);
  });

  it("is given up a minute after the last byte", () => {
    const first = addSample(beginHistory(0, 512), sample({ sentMib: 5 }), SECOND_US);
    const later = addSample(first, sample({ sentMib: 5, elapsedMs: 30_000 }), 30 * SECOND_US);
    expect(stallOf(later).atUs).toBe(SECOND_US + MINUTE_US);
    expect(stallOf(beginHistory(0, 512)).atUs).toBe(MINUTE_US);
  });

  it("points to an NBD server for one client only if nothing was ever sent", () => {
    const after = (sentMib: number) => addSample(beginHistory(0, 512), sample({ sentMib }), SECOND_US);
    const hints = [beginHistory(0, 512), after(0), after(5)].map((history) => stallHint("a", history));
    expect(hints.map((hint) => hint.includes("--shared=0"))).toEqual([true, true, false]);
  });
});

describe("the master, during a live migration", () => {
  it("passes an operator's bandwidth limit to the source", () => {
    const master = withRunningVm();
    master.input({ kind: "move", vm: "a", to: 3, bandwidthMibPerS: 7 });
    begin(master);
    expect(master.orderTo(2)).toMatchObject({ kind: "migrate", to: 3, bandwidthMibPerS: 7 });
  });

  it("names the snapshot that keeps a VM on its host", () => {
    const master = withRunningVm({ storage: "local", snapshot: "/images/a.overlay" });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance(ALL, 3 * SECOND_US);
    expect(master.state.masterState?.refusals["a"]?.why).toContain("/images/a.overlay");
  });

  it("waits for as long as the source reports progress, and ten minutes for one that reports none", () => {
    const master = withRunningVm();
    master.input({ kind: "move", vm: "a", to: 3 });
    const migration = begin(master);
    for (let minute = 1; minute <= 12; minute += 1) {
      const progress = sample({ elapsedMs: minute * 60_000 });
      hostOf(master, 2).copies = [instance({ state: "migrating", migration: { ...migration, progress } })];
      master.nowUs += MINUTE_US;
      master.advance(ALL, 100_000);
    }
    expect(master.orderTo(2)?.kind).toBe("migrate");
    master.nowUs += 10 * MINUTE_US;
    master.advance(ALL);
    expect(master.orderTo(2)?.kind).toBe("run");
  });

  it("restarts a stalled VM only if its policy says so", () => {
    for (const [move, order] of [
      ["live", "run"],
      ["live-or-restart", "stop"],
    ] as const) {
      const master = withRunningVm({ move });
      master.input({ kind: "move", vm: "a", to: 3 });
      fail(master, begin(master), "VM_MOVE_STALLED");
      expect(master.orderTo(2)?.kind).toBe(order);
      expect(master.state.masterState?.table["a"]?.moveFailure).toMatchObject({
        to: 3,
        why: "It failed",
        hint: "Do this.",
      });
    }
  });

  it("repeats a drain's stalled migration after ten minutes, or at once for a new drain", () => {
    for (const isDrainedAgain of [false, true]) {
      const master = withRunningVm();
      drain(master, [2]);
      fail(master, begin(master), "VM_MOVE_STALLED");
      master.advance(ALL, 30 * SECOND_US);
      expect([receivers(master), master.blockedFor()]).toEqual([[], "VM_MOVE_WAITS"]);
      if (isDrainedAgain) for (const blocked of [[], [2]]) drain(master, blocked);
      else master.nowUs += 10 * MINUTE_US;
      master.advance(ALL);
      expect(receivers(master)).toHaveLength(1);
    }
  });

  it("tries another host when one refuses a drain's migration", () => {
    const master = withRunningVm();
    drain(master, [2]);
    const first = begin(master);
    fail(master, first, "MIGRATION_REFUSED");
    master.advance(ALL, 10 * SECOND_US);
    expect(receivers(master)).toEqual([first.to === 1 ? 3 : 1]);
  });

  it("cancels it without a restart, and keeps the target until the source has given up", () => {
    const master = withRunningVm({ move: "live-or-restart" });
    drain(master, [2]);
    const migration = begin(master);
    master.input({ kind: "cancel-move", vm: "a" });
    master.advance(ALL);
    expect([master.orderTo(2)?.kind, receivers(master)]).toEqual(["run", [migration.to]]);
    fail(master, migration, "VM_MOVE_CANCELLED");
    master.advance(ALL, 30 * SECOND_US);
    expect([master.orderTo(2)?.kind, receivers(master)]).toEqual(["run", []]);
  });

  it.each([
    ["lost its lease", 1, true],
    ["failover-actuator of the target host restarted", 2, true],
    ["dropped out of the cluster", 1, false],
  ])(
    "names the cause of a cancellation that is over when the source reports it: %s",
    (cause, incarnation, isMember) => {
      const master = withRunningVm();
      master.input({ kind: "move", vm: "a", to: 3 });
      const migration = begin(master);
      const ready = { ...hostOf(master, 3) };
      const copies = [instance({ state: "incoming", placement: migration.target, confirmed: false })];
      if (isMember) Object.assign(hostOf(master, 3), { copies, change: { incarnation } });
      else master.fence(3, "pending");
      master.advance(ALL, 100_000);
      expect(master.orderTo(2)?.kind).toBe("run");
      if (!isMember) master.back(3);
      Object.assign(hostOf(master, 3), { copies: ready.copies });
      master.advance(ALL, 100_000);
      fail(master, migration, "VM_MOVE_CANCELLED");
      expect(master.state.masterState?.refusals["a"]?.why).toEqual(mentioning(cause));
    },
  );

  it("does not restart a VM whose source cancelled by itself, and lets a drain try again", () => {
    const master = withRunningVm({ move: "live-or-restart" });
    drain(master, [2]);
    fail(master, begin(master), "VM_MOVE_CANCELLED");
    master.advance(ALL, 10 * SECOND_US);
    expect(master.codes).not.toContain("VM_RESTARTING");
    expect(receivers(master)).toHaveLength(1);
  });

  it.each([
    [true, "run"],
    [false, "destroy"],
  ])(
    "after the release, with the target's libvirt silent for a minute: %s, it orders %s",
    (isSilent, kind) => {
      const master = withRunningVm();
      master.input({ kind: "move", vm: "a", to: 3 });
      const { target } = begin(master);
      Object.assign(hostOf(master, 2), { copies: [], records: [record({ released: { to: target } })] });
      if (isSilent) hostOf(master, 3).change = { hypervisorSilent: true };
      master.advance(ALL, MINUTE_US);
      hostOf(master, 3).copies = [instance({ state: "incoming-complete", placement: target })];
      master.advance(ALL);
      expect(master.orderTo(3)?.kind).toBe(kind);
    },
  );

  it("lets the VM run on the target if the cancellation came too late", () => {
    const master = withRunningVm();
    master.input({ kind: "move", vm: "a", to: 3 });
    const { target } = begin(master);
    master.input({ kind: "cancel-move", vm: "a" });
    Object.assign(hostOf(master, 2), { copies: [], records: [record({ released: { to: target } })] });
    hostOf(master, 3).copies = [instance({ state: "incoming-complete", placement: target })];
    master.advance(ALL);
    expect(master.orderTo(3)).toMatchObject({ kind: "run", placement: target });
  });
});

describe("a new master", () => {
  const migrating = instance({ state: "migrating", migration: { to: 3, target: TARGET } });
  const incoming = instance({ state: "incoming", placement: TARGET });
  const complete = instance({ state: "incoming-complete", placement: TARGET });
  const found = (
    source: MasterBench["hosts"] extends Map<NodeId, infer Host> ? Partial<Host> : never,
    target = [incoming],
  ) => {
    const master = new MasterBench();
    Object.assign(hostOf(master, 2), { records: [record()], ...source });
    hostOf(master, 3).copies = target;
    master.replica();
    return master;
  };

  it("continues a migration, also while only the source has answered", () => {
    const master = found({ copies: [migrating] });
    master.advance([1, 2]);
    expect(master.orderTo(2)).toMatchObject({ kind: "migrate", to: 3, target: TARGET });
    master.advance(ALL);
    expect(master.orderTo(2)?.kind).toBe("migrate");
    expect(master.orderTo(3)).toMatchObject({ kind: "incoming", placement: TARGET, from: 2 });
  });

  it("ends one that the target does not have, or whose source does not report its target", () => {
    for (const master of [
      found({ copies: [migrating] }, []),
      found({ copies: [instance({ state: "migrating" })] }),
    ]) {
      master.advance(ALL);
      expect([master.runsAt(), receivers(master)]).toEqual([[2], []]);
    }
  });

  it.each([
    ["has stopped and stored nothing", { copies: [instance({ state: "moved-out" })] }, complete],
    ["has ended and stored nothing", { copies: [instance({ state: "ended" })] }, complete],
    ["is ahead of the target's report", { records: [record({ released: { to: TARGET } })] }, incoming],
  ])("keeps the guest's memory when the source %s", (_name, source, target) => {
    const master = found(source, [target]);
    master.advance(ALL);
    expect(receivers(master)).toEqual([3]);
    Object.assign(hostOf(master, 2), { copies: [], records: [record({ released: { to: TARGET } })] });
    hostOf(master, 3).copies = [complete];
    master.advance(ALL);
    expect(master.orderTo(3)).toMatchObject({ kind: "run", placement: TARGET });
    expect(master.codes).not.toContain("VM_PLACED");
  });
});

describe("a VM with a passed-through host CPU", () => {
  const own = { name: "A 1", model: "A", flags: "avx sse" };
  const newerKernel = { name: "A 2", model: "A", flags: "avx md_clear sse" };
  const fewerFeatures = { name: "A 3", model: "A", flags: "sse" };
  const otherModel = { name: "B 1", model: "B", flags: "avx sse" };

  function cluster(
    first: Processor | undefined,
    third: Processor | undefined,
    change: Partial<VmRecord> = {},
  ): MasterBench {
    const master = withRunningVm(change);
    hostOf(master, 2).change = { processor: own, hostCpuVms: ["a"] };
    hostOf(master, 1).change = { processor: first };
    hostOf(master, 3).change = { processor: third };
    master.advance(ALL);
    return master;
  }

  const causes: Record<string, (master: MasterBench) => void> = {
    drain: (master) => drain(master, [2]),
    "cut bridge": (master) => void (hostOf(master, 2).copies = [instance({ cutOff: ["vmbr0"] })]),
    "host stop": (master) => void (hostOf(master, 2).change.leaving = true),
  };

  it.each(Object.entries(causes))("prefers a host with a compatible CPU: %s", (_name, cause) => {
    for (const first of [fewerFeatures, otherModel, undefined]) {
      const master = cluster(first, newerKernel);
      cause(master);
      master.advance(ALL);
      expect(receivers(master)).toEqual([3]);
    }
  });

  it.each([
    ["drain", "live", "run"],
    ["drain", "live-or-restart", "stop"],
    ["cut bridge", "live", "run"],
    ["cut bridge", "live-or-restart", "stop"],
    ["host stop", "live", "stop"],
  ] as const)("never migrates to an incompatible CPU: %s with the policy %s", (name, move, order) => {
    const master = cluster(fewerFeatures, otherModel, { move });
    causes[name]?.(master);
    master.advance(ALL, 5 * SECOND_US);
    expect([receivers(master), master.orderTo(2)?.kind]).toEqual([[], order]);
    if (order === "run") expect(master.state.blocked["a"]?.message).toMatch(mentioning("node 1", "avx"));
  });

  it.each([
    ["start", "run"],
    ["live", "stop"],
  ] as const)(
    "is restarted on an incompatible CPU according to what its next start needs: a lack for %s",
    (only, order) => {
      for (const isAsked of [false, true]) {
        const master = cluster(fewerFeatures, otherModel, { move: "live-or-restart" });
        master.input({ kind: "lacks", lacks: { a: [{ what: "a bridge", nodes: [1, 3], only }] } });
        if (isAsked) master.input({ kind: "move", vm: "a", to: 3 });
        else drain(master, [2]);
        master.advance(ALL, 5 * SECOND_US);
        expect(master.orderTo(2)?.kind).toBe(order);
      }
    },
  );

  it("is refused an operator's move to an incompatible CPU, unless it may be restarted", () => {
    for (const [move, order] of [
      ["live", "run"],
      ["live-or-restart", "stop"],
      ["restart", "stop"],
    ] as const) {
      const master = cluster(own, otherModel, { move });
      master.input({ kind: "move", vm: "a", to: 3 });
      master.advance(ALL, 3 * SECOND_US);
      expect([receivers(master), master.orderTo(2)?.kind]).toEqual([[], order]);
      expect(master.state.masterState?.refusals["a"]?.why.includes("B 1")).toBe(
        move === "live" ? true : undefined,
      );
    }
  });

  it("is offered to a host that has not reported its CPU yet, which the source then checks", () => {
    const master = cluster(otherModel, undefined);
    drain(master, [2]);
    master.advance(ALL);
    expect(receivers(master)).toEqual([3]);
  });

  describe("or with a host-model CPU", () => {
    const offering = (guestFlags: string) => ({ ...otherModel, guestFlags });

    function drained(first: Processor, third: Processor, change: Partial<VmRecord> = {}): MasterBench {
      const master = cluster(first, third, change);
      // The guest was started on an older host than its present one.
      const hostModels = [{ guestFlags: "avx sse", vms: ["a"] }];
      hostOf(master, 2).change = { processor: { ...own, guestFlags: "avx avx2 sse" }, hostModels };
      master.advance(ALL);
      drain(master, [2]);
      master.advance(ALL);
      return master;
    }

    it("goes to any processor that is known to have the features with which it runs", () => {
      for (const first of [offering("sse"), otherModel])
        expect(receivers(drained(first, offering("avx sse")))).toEqual([3]);
      expect(receivers(drained(offering("sse"), otherModel))).toEqual([3]);
    });

    it.each([
      ["live", "run"],
      ["live-or-restart", "stop"],
    ] as const)("is not migrated if no host has them: the policy %s", (move, order) => {
      const master = drained(offering("sse"), offering("sse"), { move });
      expect([receivers(master), master.orderTo(2)?.kind]).toEqual([[], order]);
      if (order === "run")
        expect(master.state.blocked["a"]?.message).toMatch(mentioning("host-model", "node 1", "avx"));
    });
  });

  it("does not restrict the other VMs of its host", () => {
    const master = cluster(otherModel, otherModel);
    hostOf(master, 2).change.hostCpuVms = ["b"];
    drain(master, [2]);
    master.advance(ALL);
    expect(receivers(master)).toHaveLength(1);
  });
});
