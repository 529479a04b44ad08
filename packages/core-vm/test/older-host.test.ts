/** A host that was downgraded by hand ignores storage marks, so it would start such a VM without its fence. */
import { VM_FEATURES, type VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { instance, MasterBench, record, SETTLE_US, TOKEN_US } from "./support/master-bench.ts";

const LUN = `naa.${"1".repeat(32)}`;

/** Node 2 runs the VM. The `older` hosts report no features, like the released versions. */
function cluster(older: number[], change: Partial<VmRecord>, devices: number[] = []): MasterBench {
  const master = new MasterBench({ devices });
  for (const [node, host] of master.hosts)
    if (!older.includes(node)) host.change = { features: [...VM_FEATURES] };
  Object.assign(master.hosts.get(2) ?? {}, { copies: [instance()], records: [record(change)] });
  master.replica();
  master.advance([1, 2, 3]);
  return master;
}

function lose(master: MasterBench, us = 2 * TOKEN_US): MasterBench {
  master.fence(2);
  master.advance([1, 3], us);
  return master;
}

const startedElsewhere = (master: MasterBench) => master.runsAt().filter((node) => node !== 2);

describe.each(["10.0.9.1:/vms", "10.0.9.1:2050:/vms", LUN, `${LUN}+eui.${"2".repeat(16)}`])(
  "a VM on %s",
  (storage) => {
    const storages = [storage];

    it("fails over on its lease, to a host that can fence it", () => {
      expect(startedElsewhere(lose(cluster([1], { storages })))).toEqual([3]);
      expect(startedElsewhere(lose(cluster([3], { storages })))).toEqual([1]);
    });

    it("waits if only older hosts are left", () => {
      const master = lose(cluster([1, 3], { storages }));
      expect(startedElsewhere(master)).toEqual([]);
      expect(master.state.blocked["a"]?.message).toContain("Node 3 runs an older version");
    });

    it("is not moved to an older host", () => {
      const master = cluster([3], { storages });
      master.input({ kind: "move", vm: "a", to: 3 });
      master.advance([1, 2, 3], 3 * TOKEN_US);
      expect(master.orderTo(3)).toBeUndefined();
      expect(master.state.masterState?.refusals["a"]?.why).toContain("older version");
    });

    it("needs proof that an older host is off, although its record says that it is gated", () => {
      const master = lose(cluster([2], { storages }));
      expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
      expect(master.state.blocked["a"]?.message).toContain("older version");
      master.input({ kind: "confirm-off", node: 2 });
      const order = master.orderTo(startedElsewhere(master)[0] ?? 0);
      expect(order?.kind === "run" && order.waitUs).toBeGreaterThanOrEqual(SETTLE_US);
    });
  },
);

describe("a lost older host", () => {
  const storages = ["10.0.9.1:/vms"];

  it("is switched off by its power device", () => {
    expect(lose(cluster([2], { storages }, [2])).asked).toMatchObject([{ node: 2 }]);
  });

  it("is not taken to be reset, because it arms no watchdog for a gated record", () => {
    const master = lose(cluster([2], { storages, watchdogUs: 1_000_000 }), 20 * TOKEN_US);
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
  });

  it("still needs proof after it was removed from the node list", () => {
    const master = lose(cluster([2], { storages }));
    master.input({ kind: "config", config: { ...master.state.config, nodes: [1, 3] } });
    master.fences = [];
    master.advance([1, 3]);
    expect(master.blockedFor()).toBe("VM_NEEDS_HUMAN");
    master.input({ kind: "confirm-off", node: 2 });
    expect(startedElsewhere(master)).toHaveLength(1);
  });

  it("is fenced by its lease for storage that needs no marks", () => {
    const master = lose(cluster([1, 2, 3], { storages: ["10.0.9.1:10809", "/srv/10.0.9.1:/a"] }));
    expect(startedElsewhere(master)).toHaveLength(1);
  });
});

it("needs no proof for a lost host that has never reported", () => {
  const master = new MasterBench();
  for (const host of master.hosts.values()) host.change = { features: [...VM_FEATURES] };
  master.replica([{ node: 2, record: record({ storages: [LUN] }) }]);
  expect(startedElsewhere(lose(master))).toHaveLength(1);
});
