import type { VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { OPEN_POLICY } from "../src/index.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";
import { instance, MasterBench, OLD, record } from "./support/master-bench.ts";

describe("a VM that was defined for node 3", () => {
  function defined(change: Partial<VmRecord>, blocked: number[] = []): MasterBench {
    const master = new MasterBench({ policy: { ...OPEN_POLICY, blocked } });
    const records = [record({ placement: { term: 0, number: 0 }, firstNode: 3, ...change })];
    master.hosts.set(3, { copies: [], records, change: { memoryMib: 900 } });
    master.replica();
    master.advance([1, 2, 3]);
    return master;
  }

  it("starts there, although other hosts have more free memory", () => {
    expect(defined({}).runsAt()).toEqual([3]);
  });

  it("starts elsewhere if that host cannot take it", () => {
    expect(defined({}, [3]).runsAt()).toEqual([1]);
  });

  it("is placed like any other after its first start", () => {
    const bench = new HostBench();
    bench.run(1_200_000);
    bench.assign([
      { kind: "run", vm: "a", placement: OURS, record: { ...recordAt(OURS), firstNode: 3 }, waitUs: 0 },
    ]);
    bench.run(300_000);
    expect(bench.state.vms["a"]?.saved).toMatchObject({ placement: OURS });
    expect(bench.state.vms["a"]?.saved).not.toHaveProperty("firstNode");
    expect(defined({ firstNode: undefined }).runsAt()).toEqual([1]);
  });
});

it("a VM that an operator moves by a restart starts on that host, also against a group rule", () => {
  const master = new MasterBench({ policy: { ...OPEN_POLICY, apart: [["a", "b"]] } });
  const records = [record({ move: "restart" })];
  master.hosts.set(2, { copies: [instance()], records, change: {} });
  master.hosts.set(3, { copies: [instance({ vm: "b" })], records: [record({ vm: "b" })], change: {} });
  master.replica();
  master.advance([1, 2, 3]);
  master.input({
    kind: "move",
    vm: "a",
    to: 3,
    by: { user: "anna", host: "alpha", command: "quorate vm move a 3" },
  });
  master.advance([1, 2, 3]);
  expect(master.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
  master.hosts.set(2, {
    copies: [],
    records: [record({ move: "restart", released: { to: null } })],
    change: {},
  });
  master.advance([1, 2, 3]);
  expect(master.runsAt()).toEqual([3]);
});
