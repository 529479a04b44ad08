import { describe, expect, it } from "vitest";
import { fenceStatesOf } from "../src/agent/fence-states.ts";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";

const stateOf = (bench: HostBench) => fenceStatesOf(bench.state, bench.nowUs)?.get("a");

describe("what the gate monitor is told about a VM", () => {
  it("is nothing until the instances are known", () => {
    const bench = new HostBench([recordAt(OURS)]);
    expect(fenceStatesOf(bench.state, bench.nowUs)).toBeNull();
  });

  it("is that it is owned only until the lease ends, even if the core has not run since", () => {
    const bench = running();
    expect(stateOf(bench)).toBe("owned");
    bench.nowUs += 2_000_000;
    expect(stateOf(bench)).toBe("running");
  });

  it.each(["pause-copy", "reset-storage"] as const)("is that it runs, for as long as %s hangs", (step) => {
    const bench = running();
    bench.held.add(step);
    bench.copies = [{ vm: "a", state: step === "pause-copy" ? "running" : "paused" }];
    bench.run(1_500_000, "none");
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    expect(stateOf(bench)).toBe("running");
    bench.held.clear();
    bench.answerAll();
    bench.run(500_000, "none");
    expect(stateOf(bench)).toBe("paused");
  });

  it("is not that it is owned after the host was out of the view, until a master confirms it", () => {
    const bench = running();
    bench.run(2_000_000, "out");
    bench.grant("lease");
    expect(stateOf(bench)).toBe("paused");
    bench.assign([run()]);
    expect(stateOf(bench)).toBe("owned");
  });

  it("is that it runs after a crash too, until its queued writes are discarded", () => {
    const bench = running();
    bench.held.add("reset-storage");
    bench.copies = [];
    bench.input({ kind: "changed" });
    bench.run(2_000_000, "none");
    expect(stateOf(bench)).toBe("running");
    bench.held.clear();
    bench.answerAll();
    bench.run(2_000_000, "none");
    expect(stateOf(bench)).toBeUndefined();
  });
});
