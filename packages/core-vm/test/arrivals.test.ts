import { expect, it } from "vitest";
import { createVmHostState, type SeenInstance } from "../src/index.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";

/** The new incarnation gets no order. */
function restartedDuringArrival(found: SeenInstance): HostBench {
  const before = new HostBench();
  before.run(1_200_000);
  before.assign([{ kind: "incoming", vm: "a", placement: OURS, from: 2, record: recordAt(OURS) }]);
  before.run(300_000);
  const stored = before.done.findLast((step) => step.kind === "save-records") ?? { records: [] };
  const bench = new HostBench();
  bench.state = createVmHostState(bench.state.config, stored, 2, bench.nowUs);
  bench.copies = [found];
  bench.run(2_000_000);
  return bench;
}

it("destroys the incomplete target of its previous incarnation", () => {
  const bench = restartedDuringArrival({ vm: "a", state: "incoming" });
  expect([bench.copies, bench.reports.at(-1)?.copies]).toEqual([[], []]);
  expect(bench.reasons).not.toContain("VM_FOREIGN");
  expect(bench.done.findLast(({ kind }) => kind === "save-records")).not.toHaveProperty("arrivals");
});

it("keeps a complete one paused, and reports it for the master to decide", () => {
  const bench = restartedDuringArrival({ vm: "a", state: "incoming-complete" });
  expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "incoming-complete", placement: OURS }]);
  expect(bench.kinds()).not.toContain("resume-instance");
  bench.assign([{ kind: "destroy", vm: "a", owner: null, forget: false }]);
  bench.run(2_000_000);
  expect([bench.copies, bench.reports.at(-1)?.copies]).toEqual([[], []]);
});

it("leaves a domain of that name alone if it has been started since", () => {
  expect(restartedDuringArrival({ vm: "a", state: "running" }).kinds()).not.toContain("destroy-instance");
});
