import { expect, it } from "vitest";
import { HostBench } from "./support/host-bench.ts";
import { recordOf } from "./support/model.ts";

it("a stopped VM is reported but not copied at rest, and is taken up again by an order", () => {
  const record = { ...recordOf("a"), placement: { term: 1, number: 1 }, revision: 1, released: { to: null } };
  const bench = new HostBench([record]);
  bench.run(2_000_000);
  const facts = bench.state.vms["a"];
  bench.run(1_000_000);
  expect(bench.state.vms["a"]).toBe(facts);
  expect(bench.reports.at(-1)?.records).toEqual([record]);
  bench.assign([{ kind: "run", vm: "a", placement: { term: 1, number: 9 }, record, waitUs: 0 }]);
  bench.run(500_000);
  expect(bench.reasons).toContain("VM_STARTED");
});
