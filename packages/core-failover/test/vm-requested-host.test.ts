import { describe, expect, it } from "vitest";
import { OPEN_POLICY, type VmRecord } from "../src/index.ts";
import { Bench, OURS, recordAt } from "./vm-bench.ts";
import { copy, Desk, OLD, record } from "./vm-desk.ts";

describe("a VM that was defined for node 3", () => {
  function defined(change: Partial<VmRecord>, blocked: number[] = []): Desk {
    const desk = new Desk({ policy: { ...OPEN_POLICY, blocked } });
    const records = [record({ placement: { term: 0, number: 0 }, firstNode: 3, ...change })];
    desk.hosts.set(3, { copies: [], records, change: { memoryMib: 900 } });
    desk.replica();
    desk.go([1, 2, 3]);
    return desk;
  }

  it("starts there, although other hosts have more free memory", () => {
    expect(defined({}).runsAt()).toEqual([3]);
  });

  it("starts elsewhere if that host cannot take it", () => {
    expect(defined({}, [3]).runsAt()).toEqual([1]);
  });

  it("is placed like any other after its first start", () => {
    const bench = new Bench();
    bench.run(1_200_000);
    bench.say([
      { kind: "run", vm: "a", placement: OURS, record: { ...recordAt(OURS), firstNode: 3 }, waitUs: 0 },
    ]);
    bench.run(300_000);
    expect(bench.state.vms["a"]?.saved).toMatchObject({ placement: OURS });
    expect(bench.state.vms["a"]?.saved).not.toHaveProperty("firstNode");
    expect(defined({ firstNode: undefined }).runsAt()).toEqual([1]);
  });
});

it("a VM that an operator moves by a restart starts on that host, also against a group rule", () => {
  const desk = new Desk({ policy: { ...OPEN_POLICY, apart: [["a", "b"]] } });
  const records = [record({ move: "restart" })];
  desk.hosts.set(2, { copies: [copy()], records, change: {} });
  desk.hosts.set(3, { copies: [copy({ vm: "b" })], records: [record({ vm: "b" })], change: {} });
  desk.replica();
  desk.go([1, 2, 3]);
  desk.input({
    kind: "move",
    vm: "a",
    to: 3,
    by: { user: "anna", host: "alpha", command: "quorate vm move a 3" },
  });
  desk.go([1, 2, 3]);
  expect(desk.orderTo(2)).toMatchObject({ kind: "stop", placement: OLD });
  desk.hosts.set(2, {
    copies: [],
    records: [record({ move: "restart", released: { to: null } })],
    change: {},
  });
  desk.go([1, 2, 3]);
  expect(desk.runsAt()).toEqual([3]);
});
