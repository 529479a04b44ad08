import { expect, it } from "vitest";
import { OPEN_POLICY } from "../src/index.ts";
import { instance, MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";

/** Returns the order that the VM's host has after the request. */
function restart(master: MasterBench, placement = OLD) {
  master.input({ kind: "move", vm: "a", to: 2, isRestart: true, placement });
  master.advance(master.members, 3_000_000);
  return master.orderTo(2)?.kind;
}

it.each(["shared", "local"] as const)("restarts a VM with a %s disk on its host", (storage) => {
  const master = withRunningVm({ storage });
  expect(restart(master)).toBe("stop");
  master.hosts.set(2, { copies: [], records: [record({ storage, released: { to: null } })], change: {} });
  master.advance([1, 2, 3]);
  expect(master.runsAt()).toEqual([2]);
});

it("ignores a request for an earlier instance", () => {
  expect(restart(withRunningVm(), { ...OLD, number: OLD.number - 1 })).toBe("run");
});

it("does not shut down a VM that no host could take", () => {
  expect(restart(withRunningVm({ memoryMib: 5000 }))).toBe("run");
  const drained = { policy: { ...OPEN_POLICY, blocked: [2] } };
  expect(restart(withRunningVm({ storage: "local" }, drained))).toBe("run");
});

it.each([
  ["would take its room", { memoryMib: 800, prio: 9 }, []],
  ["has to be ready first", { memoryMib: 5000 }, [{ vm: "a", after: ["b"] }]],
])("does not shut down a VM while a waiting one %s", (_, change, rules) => {
  const own = { storage: "local", memoryMib: 800 } as const;
  const master = withRunningVm(own, { policy: { ...OPEN_POLICY, rules } });
  master.hosts.set(2, {
    copies: [instance()],
    records: [record(own), record({ ...own, ...change, vm: "b", released: { to: null } })],
    change: {},
  });
  master.advance([1, 2, 3]);
  expect(restart(master)).toBe("run");
});

it.each([
  [true, "stop"],
  [false, "run"],
])("beside a host that died before this term, a VM with gated %s gets the order %s", (gated, order) => {
  const master = new MasterBench();
  master.hosts.set(2, { copies: [instance()], records: [record({ gated })], change: {} });
  master.fence(3);
  master.replica();
  master.advance([1, 2], 10_000_000);
  expect(restart(master)).toBe(order);
});

it("does not carry out an old request when the cluster is armed again", () => {
  const master = withRunningVm();
  master.disarmed = true;
  master.advance([1, 2, 3]);
  expect(restart(master)).toBe("run");
  master.disarmed = false;
  master.advance([1, 2, 3]);
  expect(master.orderTo(2)?.kind).toBe("run");
});
