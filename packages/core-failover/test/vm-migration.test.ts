import type { MigrationProgress, NodeId, Processor } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { OPEN_POLICY, type PlacementName, type VmRecord } from "../src/index.ts";
import { stallHint } from "../src/vm/host-migration.ts";
import { addSample, beginHistory, stallOf } from "../src/vm/migration-progress.ts";
import { copy, Desk, OLD, record, standing } from "./vm-desk.ts";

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
  let history = beginHistory(0);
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

  it("is given up a minute after the last byte", () => {
    const first = addSample(beginHistory(0), sample({ sentMib: 5 }), SECOND_US);
    const later = addSample(first, sample({ sentMib: 5, elapsedMs: 30_000 }), 30 * SECOND_US);
    expect(stallOf(later).atUs).toBe(SECOND_US + MINUTE_US);
    expect(stallOf(beginHistory(0)).atUs).toBe(MINUTE_US);
  });

  it("points to an NBD server for one client only if nothing was ever sent", () => {
    const after = (sentMib: number) => addSample(beginHistory(0), sample({ sentMib }), SECOND_US);
    const hints = [beginHistory(0), after(0), after(5)].map((history) => stallHint("a", history));
    expect(hints.map((hint) => hint.includes("--shared=0"))).toEqual([true, true, false]);
  });
});

function hostOf(desk: Desk, node: NodeId) {
  const host = desk.hosts.get(node);
  if (host === undefined) throw new Error(`no host ${node}`);
  return host;
}

function drain(desk: Desk, blocked: NodeId[]): void {
  desk.input({ kind: "config", config: { ...desk.state.config, policy: { ...OPEN_POLICY, blocked } } });
}

function receivers(desk: Desk): NodeId[] {
  return ALL.filter((node) => desk.orderTo(node)?.kind === "incoming");
}

/** Makes both hosts follow the master's orders until memory is being sent. */
function begin(desk: Desk): { to: NodeId; target: PlacementName } {
  desk.go(ALL);
  const [to = 0] = receivers(desk);
  const order = desk.orderTo(to);
  if (order?.kind !== "incoming") throw new Error("no migration was begun");
  const migration = { to, target: order.placement };
  hostOf(desk, to).copies = [copy({ state: "incoming", placement: order.placement })];
  desk.go(ALL);
  hostOf(desk, 2).copies = [copy({ state: "migrating", migration })];
  desk.go(ALL);
  return migration;
}

function fail(desk: Desk, { to, target }: { to: NodeId; target: PlacementName }, code: string): void {
  const failure = { vm: "a", placement: OLD, move: target, code, message: "It failed.", hint: "Do this." };
  Object.assign(hostOf(desk, 2), {
    copies: [copy()],
    change: { ...hostOf(desk, 2).change, failures: [failure] },
  });
  desk.go(ALL, 100_000);
  hostOf(desk, to).copies = [];
  desk.go(ALL);
}

describe("the master, during a live migration", () => {
  it("passes an operator's bandwidth limit to the source", () => {
    const desk = standing();
    desk.input({ kind: "move", vm: "a", to: 3, bandwidthMibPerS: 7 });
    begin(desk);
    expect(desk.orderTo(2)).toMatchObject({ kind: "migrate", to: 3, bandwidthMibPerS: 7 });
  });

  it("waits for as long as the source reports progress, and ten minutes for one that reports none", () => {
    const desk = standing();
    desk.input({ kind: "move", vm: "a", to: 3 });
    const migration = begin(desk);
    for (let minute = 1; minute <= 12; minute += 1) {
      const progress = sample({ elapsedMs: minute * 60_000 });
      hostOf(desk, 2).copies = [copy({ state: "migrating", migration: { ...migration, progress } })];
      desk.nowUs += MINUTE_US;
      desk.go(ALL, 100_000);
    }
    expect(desk.orderTo(2)?.kind).toBe("migrate");
    desk.nowUs += 10 * MINUTE_US;
    desk.go(ALL);
    expect(desk.orderTo(2)?.kind).toBe("run");
  });

  it("restarts a stalled VM only if its policy says so", () => {
    for (const [move, order] of [
      ["live", "run"],
      ["live-or-restart", "stop"],
    ] as const) {
      const desk = standing({ move });
      desk.input({ kind: "move", vm: "a", to: 3 });
      fail(desk, begin(desk), "VM_MOVE_STALLED");
      expect(desk.orderTo(2)?.kind).toBe(order);
      expect(desk.state.masterState?.table["a"]?.moveFailure).toMatchObject({
        to: 3,
        why: "It failed",
        hint: "Do this.",
      });
    }
  });

  it("repeats a drain's stalled migration after ten minutes, or at once for a new drain", () => {
    for (const isDrainedAgain of [false, true]) {
      const desk = standing();
      drain(desk, [2]);
      fail(desk, begin(desk), "VM_MOVE_STALLED");
      desk.go(ALL, 30 * SECOND_US);
      expect([receivers(desk), desk.blockedFor()]).toEqual([[], "VM_MOVE_WAITS"]);
      if (isDrainedAgain) for (const blocked of [[], [2]]) drain(desk, blocked);
      else desk.nowUs += 10 * MINUTE_US;
      desk.go(ALL);
      expect(receivers(desk)).toHaveLength(1);
    }
  });

  it("tries another host when one refuses a drain's migration", () => {
    const desk = standing();
    drain(desk, [2]);
    const first = begin(desk);
    fail(desk, first, "MIGRATION_REFUSED");
    desk.go(ALL, 10 * SECOND_US);
    expect(receivers(desk)).toEqual([first.to === 1 ? 3 : 1]);
  });

  it("cancels it without a restart, and keeps the target until the source has given up", () => {
    const desk = standing({ move: "live-or-restart" });
    drain(desk, [2]);
    const migration = begin(desk);
    desk.input({ kind: "cancel-move", vm: "a" });
    desk.go(ALL);
    expect([desk.orderTo(2)?.kind, receivers(desk)]).toEqual(["run", [migration.to]]);
    fail(desk, migration, "VM_MOVE_CANCELLED");
    desk.go(ALL, 30 * SECOND_US);
    expect([desk.orderTo(2)?.kind, receivers(desk)]).toEqual(["run", []]);
  });

  it("does not restart a VM whose source cancelled by itself, and lets a drain try again", () => {
    const desk = standing({ move: "live-or-restart" });
    drain(desk, [2]);
    fail(desk, begin(desk), "VM_MOVE_CANCELLED");
    desk.go(ALL, 10 * SECOND_US);
    expect(desk.codes).not.toContain("VM_RESTARTING");
    expect(receivers(desk)).toHaveLength(1);
  });

  it("lets the VM run on the target if the cancellation came too late", () => {
    const desk = standing();
    desk.input({ kind: "move", vm: "a", to: 3 });
    const { target } = begin(desk);
    desk.input({ kind: "cancel-move", vm: "a" });
    Object.assign(hostOf(desk, 2), { copies: [], records: [record({ released: { to: target } })] });
    hostOf(desk, 3).copies = [copy({ state: "incoming-complete", placement: target })];
    desk.go(ALL);
    expect(desk.orderTo(3)).toMatchObject({ kind: "run", placement: target });
  });
});

describe("a new master", () => {
  const migrating = copy({ state: "migrating", migration: { to: 3, target: TARGET } });
  const incoming = copy({ state: "incoming", placement: TARGET });
  const complete = copy({ state: "incoming-complete", placement: TARGET });
  const found = (
    source: Desk["hosts"] extends Map<NodeId, infer Host> ? Partial<Host> : never,
    target = [incoming],
  ) => {
    const desk = new Desk();
    Object.assign(hostOf(desk, 2), { records: [record()], ...source });
    hostOf(desk, 3).copies = target;
    desk.replica();
    return desk;
  };

  it("continues a migration, also while only the source has answered", () => {
    const desk = found({ copies: [migrating] });
    desk.go([1, 2]);
    expect(desk.orderTo(2)).toMatchObject({ kind: "migrate", to: 3, target: TARGET });
    desk.go(ALL);
    expect(desk.orderTo(2)?.kind).toBe("migrate");
    expect(desk.orderTo(3)).toMatchObject({ kind: "incoming", placement: TARGET, from: 2 });
  });

  it("ends one that the target does not have, or whose source is of a released version", () => {
    for (const desk of [
      found({ copies: [migrating] }, []),
      found({ copies: [copy({ state: "migrating" })] }),
    ]) {
      desk.go(ALL);
      expect([desk.runsAt(), receivers(desk)]).toEqual([[2], []]);
    }
  });

  it.each([
    ["has stopped and stored nothing", { copies: [copy({ state: "moved-out" })] }, complete],
    ["has ended and stored nothing", { copies: [copy({ state: "ended" })] }, complete],
    ["is ahead of the target's report", { records: [record({ released: { to: TARGET } })] }, incoming],
  ])("keeps the guest's memory when the source %s", (_name, source, target) => {
    const desk = found(source, [target]);
    desk.go(ALL);
    expect(receivers(desk)).toEqual([3]);
    Object.assign(hostOf(desk, 2), { copies: [], records: [record({ released: { to: TARGET } })] });
    hostOf(desk, 3).copies = [complete];
    desk.go(ALL);
    expect(desk.orderTo(3)).toMatchObject({ kind: "run", placement: TARGET });
    expect(desk.codes).not.toContain("VM_PLACED");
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
  ): Desk {
    const desk = standing(change);
    hostOf(desk, 2).change = { processor: own, hostCpuVms: ["a"] };
    hostOf(desk, 1).change = { processor: first };
    hostOf(desk, 3).change = { processor: third };
    desk.go(ALL);
    return desk;
  }

  const causes: Record<string, (desk: Desk) => void> = {
    drain: (desk) => drain(desk, [2]),
    "cut bridge": (desk) => void (hostOf(desk, 2).copies = [copy({ cutOff: ["vmbr0"] })]),
    "host stop": (desk) => void (hostOf(desk, 2).change.leaving = true),
  };

  it.each(Object.entries(causes))("prefers a host with a compatible CPU: %s", (_name, cause) => {
    for (const first of [fewerFeatures, otherModel, undefined]) {
      const desk = cluster(first, newerKernel);
      cause(desk);
      desk.go(ALL);
      expect(receivers(desk)).toEqual([3]);
    }
  });

  it.each([
    ["drain", "live", "run"],
    ["drain", "live-or-restart", "stop"],
    ["cut bridge", "live", "run"],
    ["cut bridge", "live-or-restart", "stop"],
    ["host stop", "live", "stop"],
  ] as const)("never migrates to an incompatible CPU: %s with the policy %s", (name, move, order) => {
    const desk = cluster(fewerFeatures, otherModel, { move });
    causes[name]?.(desk);
    desk.go(ALL, 5 * SECOND_US);
    expect([receivers(desk), desk.orderTo(2)?.kind]).toEqual([[], order]);
    if (order === "run")
      expect(desk.state.blocked["a"]?.message).toContain("node 1 lacks the processor features avx");
  });

  it.each([
    ["start", "run"],
    ["live", "stop"],
  ] as const)(
    "is restarted on an incompatible CPU according to what its next start needs: a lack for %s",
    (only, order) => {
      for (const isAsked of [false, true]) {
        const desk = cluster(fewerFeatures, otherModel, { move: "live-or-restart" });
        desk.input({ kind: "lacks", lacks: { a: [{ what: "a bridge", nodes: [1, 3], only }] } });
        if (isAsked) desk.input({ kind: "move", vm: "a", to: 3 });
        else drain(desk, [2]);
        desk.go(ALL, 5 * SECOND_US);
        expect(desk.orderTo(2)?.kind).toBe(order);
      }
    },
  );

  it("is refused an operator's move to an incompatible CPU, unless it may be restarted", () => {
    for (const [move, order] of [
      ["live", "run"],
      ["live-or-restart", "stop"],
      ["restart", "stop"],
    ] as const) {
      const desk = cluster(own, otherModel, { move });
      desk.input({ kind: "move", vm: "a", to: 3 });
      desk.go(ALL, 3 * SECOND_US);
      expect([receivers(desk), desk.orderTo(2)?.kind]).toEqual([[], order]);
      expect(desk.state.masterState?.refusals["a"]?.why.includes("B 1")).toBe(
        move === "live" ? true : undefined,
      );
    }
  });

  it("is offered to a host of a released version, whose CPU the source then queries", () => {
    const desk = cluster(otherModel, undefined);
    drain(desk, [2]);
    desk.go(ALL);
    expect(receivers(desk)).toEqual([3]);
  });

  it("does not restrict the other VMs of its host", () => {
    const desk = cluster(otherModel, otherModel);
    hostOf(desk, 2).change.hostCpuVms = ["b"];
    drain(desk, [2]);
    desk.go(ALL);
    expect(receivers(desk)).toHaveLength(1);
  });
});
