/** Directed cases for what the gate monitor is told about a VM (ADR 105). Each returns whether its rule held. */
import { fenceStatesOf } from "../../src/agent/fence-states.ts";
import { HostBench, OURS, recordAt, run, running } from "./host-bench.ts";

const stateOf = (bench: HostBench) => fenceStatesOf(bench.state, bench.nowUs)?.get("a");

function runsWhileHanging(step: "pause-instance" | "reset-storage"): boolean {
  const bench = running();
  bench.held.add(step);
  bench.copies = [{ vm: "a", state: step === "pause-instance" ? "running" : "paused" }];
  bench.run(1_500_000, "none");
  bench.copies = [{ vm: "a", state: "paused" }];
  bench.input({ kind: "changed" });
  const meanwhile = stateOf(bench);
  bench.held.clear();
  bench.answerAll();
  bench.run(500_000, "none");
  return meanwhile === "running" && stateOf(bench) === "paused";
}

export const CASES: Record<string, () => boolean> = {
  "nothing is said until the instances are known": () => {
    const bench = new HostBench([recordAt(OURS)]);
    return fenceStatesOf(bench.state, bench.nowUs) === null;
  },
  "a VM is owned only until the lease ends, even if the core has not run since": () => {
    const bench = running();
    const before = stateOf(bench);
    bench.nowUs += 2_000_000;
    return before === "owned" && stateOf(bench) === "running";
  },
  "a VM runs for as long as its pause hangs": () => runsWhileHanging("pause-instance"),
  "a VM runs for as long as the reset of its storage hangs": () => runsWhileHanging("reset-storage"),
  "a VM runs if its pause has failed, even if libvirt calls it paused": () => {
    const bench = running();
    bench.failing.add("pause-instance");
    bench.run(1_500_000, "none");
    bench.copies = [{ vm: "a", state: "paused" }];
    bench.input({ kind: "changed" });
    bench.answerAll();
    return stateOf(bench) === "running";
  },
  "a VM is not owned after the host was out of the view, until a master confirms it": () => {
    const bench = running();
    bench.run(2_000_000, "out");
    bench.grant("lease");
    const before = stateOf(bench);
    bench.assign([run()]);
    return before === "paused" && stateOf(bench) === "owned";
  },
  "a VM runs after a crash too, until its queued writes are discarded": () => {
    const bench = running();
    bench.held.add("reset-storage");
    bench.copies = [];
    bench.input({ kind: "changed" });
    bench.run(2_000_000, "none");
    const meanwhile = stateOf(bench);
    bench.held.clear();
    bench.answerAll();
    bench.run(2_000_000, "none");
    return meanwhile === "running" && stateOf(bench) === undefined;
  },
};
