import { expect, it } from "vitest";
import { startedFrom } from "../src/placement.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";
import { instance, record, withRunningVm } from "./support/master-bench.ts";

const HELD = { wanted: "stopped", hold: { id: "one", node: 2 } } as const;

it("one order ends a hold, without a pause", () => {
  const bench = new HostBench();
  bench.run(1_200_000);
  bench.assign([
    { kind: "run", vm: "a", placement: OURS, record: { ...recordAt(OURS), ...HELD }, waitUs: 0 },
  ]);
  bench.run(300_000);
  bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
  bench.run(500_000);
  expect(bench.reasons).not.toContain("VM_PAUSED_UNCONFIRMED");
  expect(bench.reports.at(-1)).toMatchObject({ copies: [], records: [{ released: { to: null } }] });
});

it.each([
  ["a hold", HELD, { started: { ...startedFrom(record()), hold: "one" } }],
  ["a shutdown", { wanted: "stopped" }, {}],
] as const)("a start before the end of %s is no failure", (_, before, started) => {
  const master = withRunningVm({ ...before, ...started });
  master.hosts.set(2, { copies: [instance()], records: [record({ ...started, revision: 2 })], change: {} });
  master.advance([1, 2, 3]);
  master.hosts.set(2, { copies: [], records: [record({ revision: 2, released: { to: null } })], change: {} });
  master.advance([1, 2, 3]);
  expect(master.codes).not.toContain("VM_FAILED");
  expect(master.runsAt()).toHaveLength(1);
});
