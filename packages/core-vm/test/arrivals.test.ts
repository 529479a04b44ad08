import { expect, it } from "vitest";
import { createVmHostState, type SeenInstance } from "../src/index.ts";
import { HostBench, OURS, recordAt } from "./support/host-bench.ts";

/** The VM is stopped or forgotten meanwhile, so the new incarnation gets no order for it. */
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

it.each(["incoming", "incoming-complete"] as const)(
  "destroys the %s target of its previous incarnation",
  (state) => {
    const bench = restartedDuringArrival({ vm: "a", state });
    expect([bench.copies, bench.reports.at(-1)?.copies]).toEqual([[], []]);
    expect(bench.reasons).not.toContain("VM_FOREIGN");
    expect(bench.done.findLast(({ kind }) => kind === "save-records")).not.toHaveProperty("arrivals");
  },
);

it("leaves a domain of that name alone if it has been started since", () => {
  expect(restartedDuringArrival({ vm: "a", state: "running" }).kinds()).not.toContain("destroy-copy");
});
