import { type CopyState, replicatedStorage } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { instance, MasterBench, OLD, record } from "./support/master-bench.ts";

const ID = "0a1b2c3d";
const REPLICATED = { storages: [replicatedStorage(ID)] };

function reporting(state: CopyState | null) {
  const copy = { replication: ID, copy: ID, stamp: null, isPrimary: false, connection: "connected" as const };
  const diskCopies = state === null ? [] : [{ ...copy, state, isUsable: state === "current" }];
  return { diskCopies };
}

/** The VM runs on node 2, and node 3 has its second copy. Node 1 has more free memory, and no copy. */
function cluster(second: CopyState, first: CopyState = "current"): MasterBench {
  const master = new MasterBench();
  master.hosts.set(1, { copies: [], records: [], change: { ...reporting(null), memoryMib: 9000 } });
  master.hosts.set(2, { copies: [instance()], records: [record(REPLICATED)], change: reporting(first) });
  master.hosts.set(3, { copies: [], records: [], change: reporting(second) });
  master.replica();
  master.advance([1, 2, 3]);
  return master;
}

describe("a VM with replicated disks", () => {
  it("fails over to the host of its second copy", () => {
    const master = cluster("current");
    master.fence(2);
    master.advance([1, 3]);
    expect([master.orderTo(1)?.kind, master.orderTo(3)?.kind]).toEqual([undefined, "run"]);
  });

  it("waits while that copy is not known to be current, and starts when it is", () => {
    const master = cluster("unverified");
    master.fence(2);
    master.advance([1, 3]);
    expect([master.blockedFor(), master.orderTo(3)]).toEqual(["VM_NO_CURRENT_COPY", undefined]);
    master.hosts.set(3, { copies: [], records: [], change: reporting("current") });
    master.advance([1, 3]);
    expect(master.orderTo(3)?.kind).toBe("run");
  });

  it.each([1, 3])("is not moved to node %i, which has no current copy", (to) => {
    const master = cluster("resyncing");
    master.input({ kind: "move", vm: "a", to });
    master.advance([1, 2, 3], 3_000_000);
    expect(master.state.masterState?.refusals["a"]?.why).toContain("no current copy");
  });

  it("is migrated to its second copy when its own has failed", () => {
    expect(cluster("current", "failed").orderTo(3)?.kind).toBe("incoming");
    expect(cluster("current").orderTo(3)).toBeUndefined();
  });

  it("is restarted on its own host on request", () => {
    const master = cluster("current");
    master.input({ kind: "move", vm: "a", to: 2, isRestart: true });
    master.advance([1, 2, 3]);
    expect(master.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
    const records = [record({ ...REPLICATED, released: { to: null } })];
    master.hosts.set(2, { copies: [], records, change: reporting("current") });
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toEqual([2]);
  });

  it("is not shut down for a restart while its host could not start it again", () => {
    const master = cluster("preparing", "preparing");
    master.input({ kind: "move", vm: "a", to: 2, isRestart: true });
    master.advance([1, 2, 3], 3_000_000);
    expect([master.orderTo(2)?.kind, master.state.masterState?.refusals["a"]?.to]).toEqual(["run", 2]);
  });
});
