import { expect, it } from "vitest";
import { type HostBench, run, running } from "./support/host-bench.ts";

const VIEW = { term: 1, number: 2 };

/** Removes the host from the view, and has the master confirm that the VM is still its own. */
function removed(bench: HostBench): void {
  bench.run(1_200_000, "none");
  bench.run(200_000, "out");
  bench.assign([run()], { view: VIEW });
}

function readmit(bench: HostBench): void {
  bench.term = 2;
  bench.run(200_000);
  bench.assign([run()]);
  bench.run(300_000);
}

it("a host whose pause of a VM waits for the closed gate is readmitted, and the VM then resumes", () => {
  const bench = running();
  bench.held.add("pause-copy");
  removed(bench);
  expect(bench.clean).toBeNull();
  bench.run(1_000_000, "out");
  expect(bench.clean).toBe(1);
  bench.done = [];
  readmit(bench);
  expect(bench.kinds().slice(0, 2)).toEqual(["reset-storage", "renew-gates"]);
  bench.held.clear();
  bench.run(300_000);
  expect(bench.copies).toEqual([{ vm: "a", state: "running" }]);
  expect(bench.kinds()).toContain("resume-copy");
  expect(bench.kinds()).not.toContain("destroy-copy");
});

it("the same holds after the pause has timed out, and no problem is left", () => {
  const bench = running();
  bench.failing.add("pause-copy");
  removed(bench);
  bench.run(100_000, "out");
  expect(bench.clean).toBe(1);
  readmit(bench);
  expect(bench.kinds()).toContain("resume-copy");
  bench.run(35_000_000);
  expect(bench.state.failedSteps).toEqual({});
});

it("such a host is not readmitted while it has a VM that was given to another", () => {
  const bench = running();
  bench.held.add("pause-copy");
  removed(bench);
  bench.assign([{ kind: "destroy", vm: "a", owner: 2, forget: false }], { view: VIEW });
  bench.run(3_000_000, "out");
  expect(bench.clean).toBeNull();
});
