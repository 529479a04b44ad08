import type { DesiredVm, VmRecord } from "@quorate/contracts";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  followingRecord,
  isDone,
  isOfPredecessor,
  recordChange,
  shadowedRecords,
  waitingSuccessors,
  withDesired,
} from "../src/index.ts";
import { at, command, created, give, writer } from "./support/commands.ts";
import { instance, MasterBench, record, withRunningVm } from "./support/master-bench.ts";

describe("the master", () => {
  it("starts nothing before it has read the records of its term, and then obeys a stop that the owner never received", () => {
    const master = new MasterBench();
    master.input({ kind: "desired", changed: [], isComplete: true, term: 0 });
    master.fence(2);
    master.replica([at(2)]);
    master.advance([1, 3], 2_000_000);
    expect([master.runsAt(), master.blockedFor()]).toEqual([[], "VM_WAITS_FOR_RECORDS"]);
    const stopped = command({ wanted: "stopped" });
    give(master, stopped);
    master.advance([1, 3]);
    expect([master.runsAt(), master.blockedFor()]).toEqual([[], undefined]);
    give(master, command({ wanted: "running", prio: 7 }, at(2), stopped));
    master.advance([1, 3]);
    expect(master.orderTo(master.runsAt()[0] ?? 0)).toMatchObject({ record: { prio: 7, applied: 2 } });
  });

  it("starts a VM of which no host has a record", () => {
    const master = new MasterBench();
    master.replica();
    give(master, created({}, []));
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toHaveLength(1);
  });

  it("starts a renamed VM only once the old one is fenced, and never resumes the old one", () => {
    const old = { vm: "old", gated: false };
    const master = new MasterBench();
    master.hosts.set(2, { copies: [instance({ vm: "old" })], records: [record(old)], change: {} });
    master.replica();
    master.advance([1, 2, 3]);
    master.fence(2);
    give(master, command({ wanted: "undefined" }, at(2, old)), created({}, ["old"]));
    master.advance([1, 3], 2_000_000);
    expect([master.runsAt(), master.blockedFor()]).toEqual([[], "VM_WAITS_FOR_PREDECESSOR"]);
    master.advance([1, 2, 3]);
    expect([master.runsAt(), master.assignments.get(2)?.orders]).toMatchObject([
      [],
      [{ vm: "old", kind: "destroy" }],
    ]);
    master.hosts.set(2, { copies: [], records: [record({ ...old, released: { to: null } })], change: {} });
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toHaveLength(1);
  });

  it("destroys the instance of a forgotten VM whose name was given to a new one", () => {
    const master = withRunningVm();
    master.fence(2);
    give(master, created({ wanted: "stopped" }, [], at(2), command({ wanted: "undefined" })));
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)?.kind).toBe("destroy");
  });

  it("leaves a running VM alone whose record an earlier version has written since", () => {
    const done = at(2, { applied: 1 });
    const confirmed = followingRecord(done, created({}, []), () => false) ?? undefined;
    const stripped = at(2, { revision: 2, prio: 9 });
    const next = command({ move: "restart" }, stripped, confirmed);
    expect(isOfPredecessor(stripped.record, next)).toBe(false);
    expect(withDesired(stripped, next).record).toMatchObject({ prio: 9, move: "restart" });
  });
});

describe("a forgotten VM whose host is silent", () => {
  const [ungated, gated] = [at(2, { vm: "old", gated: false }), at(2, { vm: "old" })];

  it("keeps its name while another VM waits for its end, unless the lease fences it", () => {
    const desired = { new: created({ vm: "new" }, ["old"]) };
    expect([ungated, gated].map((stored) => waitingSuccessors(stored, desired))).toEqual([["new"], []]);
  });

  it("keeps its disks after its name was given to another VM, unless the lease fences it", () => {
    const shadowed = [ungated, gated].map((stored) => {
      const old = created({ vm: "old" }, [], stored, command({ wanted: "undefined" }, stored));
      return shadowedRecords([stored], { old });
    });
    expect(shadowed).toEqual([[ungated], []]);
  });
});

describe("a record", () => {
  it("with a field that is undefined needs no new entry, although the stored entry lacks that field", () => {
    const own = at(2, { applied: 1, move: undefined });
    const stored = JSON.stringify(followingRecord(own, created({}, []), () => false));
    expect(followingRecord(own, JSON.parse(stored) as DesiredVm, () => false)).toBeNull();
  });

  it("of a newer placement does not undo a stop that the previous owner has confirmed", () => {
    const before = at(2, { applied: 4 });
    const done = at(2, { applied: 5, revision: 2, wanted: "stopped" });
    const stop = followingRecord(done, command({ wanted: "stopped" }, before), () => false);
    const unheard = at(3, { applied: 4, placement: { term: 9, number: 1 } });
    expect(stop?.isConfirmed).toBe(true);
    expect(stop && withDesired(unheard, stop).record.wanted).toBe("stopped");
  });

  it("releases no process of a VM that was restarted before the release was committed", () => {
    const desired = command({ wanted: "undefined", handedBack: { process: "old" } });
    const restarted = at(3, { placement: { term: 9, number: 1 } });
    const processOf = (stored: typeof restarted) => withDesired(stored, desired).record.handedBack?.process;
    expect([at(2), restarted].map(processOf)).toEqual(["old", null]);
  });

  it("keeps a snapshot that a new definition lacks, and takes the new policies", () => {
    const desired = command({ definition: "new", storage: "shared", snapshot: null, prio: 3 });
    const onSnapshot = at(2, { revision: 2, definition: "top", storage: "local", snapshot: "/top.qcow2" });
    expect(withDesired(onSnapshot, desired).record).toMatchObject({
      definition: "top",
      storage: "local",
      prio: 3,
    });
  });

  it("stays ungated for the running instance when the next definition is gated", () => {
    const desired = command({ definition: "new", gated: true }, at(2, { gated: false }));
    expect(withDesired(at(2, { gated: false }), desired).record.started?.gated).toBe(false);
  });

  it("shows the last command for each field, however commands, confirmations, failovers and old replicas interleave", async () => {
    const steps = fc.array(fc.tuple(fc.nat(5), fc.nat(50)), { minLength: 30 });
    const check = (all: [number, number][]) => {
      const history = [at(2)];
      const owner = () => history.at(-1) ?? at(2);
      const expected: Partial<VmRecord> = {};
      let desired: DesiredVm | undefined;
      for (const [kind, value] of all) {
        const stale = history[value % history.length] ?? owner();
        const { node, record: own } = owner();
        if (kind < 2) {
          const settings = kind === 0 ? { prio: value } : { relocateAfterMs: value };
          Object.assign(expected, settings);
          desired = command(settings, stale, desired);
        } else if (kind === 2 && desired !== undefined) {
          const change = recordChange(owner(), desired, writer(node));
          if (change !== null)
            history.push({ node, record: { ...own, ...change.record, revision: own.revision + 1 } });
          expect([isDone(owner(), desired), owner().record]).toMatchObject([true, expected]);
        } else if (kind === 3) desired = followingRecord(stale, desired, () => false) ?? desired;
        else if (kind === 4) {
          const given = desired === undefined ? stale : withDesired(stale, desired);
          const placement = { term: 2, number: history.length };
          history.push({ node: (value % 3) + 1, record: { ...given.record, placement } });
        }
        if (desired === undefined) continue;
        for (const stored of [undefined, ...history])
          expect(withDesired(stored, desired).record).toMatchObject(expected);
      }
    };
    await fc.assert(fc.property(steps, check), { numRuns: 50 });
  });
});
