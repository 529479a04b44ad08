import { describe, expect, it } from "vitest";
import { planWithout } from "../src/index.ts";
import { READY, RulesBench } from "./support/rules-bench.ts";

const CHAIN = [
  { vm: "app", after: ["db"], afterTimeoutMs: 20_000 },
  { vm: "a-proxy", after: ["app", "unknown"], afterTimeoutMs: 20_000 },
];
const ON_ONE_HOST = { db: 3, app: 3, "a-proxy": 3 };

describe("the start order", () => {
  it("holds after a failover, on the hosts that the plan has named", () => {
    const bench = new RulesBench(CHAIN, ON_ONE_HOST);
    const { placed } = planWithout(bench.state, [3], bench.nowUs);
    expect(placed.map(({ vm, after }) => [vm, after])).toEqual([
      ["a-proxy", ["app"]],
      ["app", ["db"]],
      ["db", undefined],
    ]);
    bench.fence(3);
    for (const [index, vm] of ["db", "app", "a-proxy"].entries()) {
      bench.pass(5);
      expect(bench.history.slice(index)).toEqual([`start ${vm}`]);
      bench.guests[vm] = READY;
    }
    for (const { vm, to } of placed) expect(bench.state.masterState?.table[vm]?.state.owner).toBe(to);
    expect(bench.codes).not.toContain("VM_ORDER_TIMEOUT");
  });

  it("does not trust the last report of a dead host", () => {
    const bench = new RulesBench(CHAIN, { db: 2, app: 3 });
    bench.fence(2, "pending");
    bench.fence(3);
    bench.pass(5);
    expect(bench.history).toEqual([]);
    expect(bench.state.blocked["app"]?.code).toBe("VM_WAITS_FOR_ORDER");
  });

  it("gives each VM of a chain its own time limit", () => {
    const bench = new RulesBench(CHAIN, ON_ONE_HOST);
    bench.fence(3);
    bench.pass(30);
    expect(bench.history).toEqual(["start db", "start app"]);
    bench.pass(12);
    expect(bench.history.at(-1)).toBe("start a-proxy");
    expect(bench.codes.filter((code) => code === "VM_ORDER_TIMEOUT")).toHaveLength(2);
  });

  it("does not wait for ever for a VM that keeps crashing and waiting itself", () => {
    const bench = new RulesBench(CHAIN, ON_ONE_HOST);
    bench.fence(3);
    for (let seconds = 0; seconds < 60; seconds += 2) {
      bench.pass(2);
      bench.crash("app");
    }
    expect(bench.history).toContain("start a-proxy");
  });

  it("keeps the room of a waiting VM from a live migration", () => {
    const bench = new RulesBench([{ vm: "app", after: ["db"], hosts: [1] }], { db: 2, app: 1, other: 3 });
    bench.command("app", { memoryMib: 950 });
    bench.guests["db"] = { health: { state: "booting" } };
    bench.crash("app");
    bench.pass(3);
    bench.input({ kind: "move", vm: "other", to: 1 });
    bench.pass(3);
    expect(bench.state.masterState?.refusals["other"]?.why).toContain("memory");
  });

  it("does not wait for a VM that is stopped on purpose", () => {
    const bench = new RulesBench(CHAIN, { db: 2, app: 3 });
    bench.command("db", { wanted: "stopped" });
    bench.pass(2);
    bench.fence(3);
    bench.pass(2);
    expect(bench.history).toEqual(["stop db", "start app"]);
  });

  it("keeps the room of a waiting VM from one with a lower priority", () => {
    const bench = new RulesBench(CHAIN, { db: 3, app: 3, other: 3, big: 2 });
    bench.command("big", { memoryMib: 1000 });
    bench.command("db", { prio: 9 });
    bench.command("app", { prio: 5, memoryMib: 900 });
    bench.pass(1);
    bench.fence(3);
    bench.pass(5);
    bench.guests["db"] = READY;
    bench.pass(2);
    expect(bench.history).toEqual(["start db", "start app"]);
  });
});

describe("the shutdown order", () => {
  const ACROSS_HOSTS = { db: 1, app: 2, "a-proxy": 3 };

  it("is the reverse, across hosts", () => {
    const bench = new RulesBench(CHAIN, ACROSS_HOSTS);
    for (const vm of Object.keys(ACROSS_HOSTS)) bench.command(vm, { wanted: "stopped" });
    bench.members = [3, 2, 1];
    bench.pass(5);
    expect(bench.history).toEqual(["stop a-proxy", "stop app", "stop db"]);
  });

  it("waits for a slow VM only until after_timeout, and not at all for one that keeps running", () => {
    const bench = new RulesBench(CHAIN, ACROSS_HOSTS);
    bench.slow.add("app");
    for (const vm of ["app", "db"]) bench.command(vm, { wanted: "stopped" });
    bench.members = [3, 2, 1];
    bench.pass(18);
    expect(bench.history).toEqual([]);
    expect(bench.state.blocked["db"]?.code).toBe("VM_SHUTDOWN_WAITS");
    expect(bench.assignments.get(2)?.orders).toMatchObject([{ vm: "app", kind: "stop" }]);
    bench.pass(4);
    expect(bench.history).toEqual(["stop db"]);
  });

  it("holds when all hosts are stopped", () => {
    const bench = new RulesBench(CHAIN, ACROSS_HOSTS);
    for (const host of bench.hosts.values()) host.change = { ...host.change, leaving: true };
    bench.advance([3, 2, 1], 100_000);
    bench.pass(10);
    expect(bench.history).toEqual(["stop a-proxy", "stop app", "stop db"]);
  });
});
