/** Directed cases for a VM that only a tool may start (ADR 93), or whose images a tool was changing. Each returns whether its rule held. */
import type { PlacementName } from "@quorate/contracts";
import { afterCommand } from "../../src/desired.ts";
import { planToolStart, type ToolStart } from "../../src/domains/start-answers.ts";
import { CASES as DISK_DOUBT_CASES } from "./disk-doubt-cases.ts";
import { HostBench, OURS, recordAt, running } from "./host-bench.ts";
import { record, TOKEN_US, withRunningVm } from "./master-bench.ts";

const WAITING = { onlyByTool: true, revision: 2, released: { to: null } } as const;
const EARLIER = { term: 0, number: 0 };
const RESERVED = { ...recordAt(OURS), onlyByTool: true } as const;

function following(): HostBench {
  const bench = running();
  bench.input({ kind: "config", config: { ...bench.state.config, followsTools: true } });
  bench.run(100_000);
  return bench;
}

function isReserved(start: Partial<ToolStart>): boolean {
  const { state, nowUs } = following();
  const stored = { node: state.config.node, record: recordAt(OURS) };
  const revert = { purpose: "unknown", end: "reverted", obstacle: null, hasOtherImages: false } as const;
  return planToolStart(state, { stored, hasSavedState: false, ...revert, ...start }, nowUs).onlyByTool;
}

function hostsWith(change: { memoryMib?: number }): string {
  const master = withRunningVm();
  master.hosts.set(2, { copies: [], records: [record(WAITING)], change });
  master.advance([1, 2, 3], 3 * TOKEN_US);
  return master.runsAt().join();
}

function isReservedAfterComparing(toolStart: PlacementName): boolean {
  const bench = following();
  const facts = bench.state.vms["a"];
  if (facts?.record?.started == null) throw new Error("the VM does not run");
  const { definition, started } = facts.record;
  const next = { ...facts.record, onlyByTool: true } as const;
  bench.state = { ...bench.state, vms: { a: { ...facts, record: next } } };
  const seen = { definition, started: started.definition };
  bench.input({ kind: "runs", running: { vm: "a", seen, next, started, toolStart } });
  return bench.state.vms["a"]?.record?.onlyByTool === true;
}

function refusesRestore(bench: HostBench, hasSavedState: boolean): boolean {
  const { state, nowUs } = bench;
  const stored = { node: state.config.node, record: { ...recordAt(OURS), mayHaveBooted: true } } as const;
  const restore = { purpose: "restore", end: null, obstacle: null, hasOtherImages: false } as const;
  return planToolStart(state, { stored, hasSavedState, ...restore }, nowUs).refusal !== null;
}

export const CASES: Record<string, () => boolean> = {
  "a start is reserved for its tool if a boot could not take its place": () =>
    isReserved({ purpose: "restore" }) &&
    isReserved({ end: "destroyed" }) &&
    isReserved({ hasOtherImages: true }) &&
    !isReserved({}),
  "the VM is stopped once the tool has given up": () => {
    const bench = following();
    bench.copies = [];
    bench.input({ kind: "tool-start", vm: "a", onlyByTool: true });
    bench.run(TOKEN_US);
    const before = bench.state.vms["a"]?.saved;
    bench.input({ kind: "tool-done", vm: "a" });
    bench.run(TOKEN_US);
    const after = bench.state.vms["a"]?.saved;
    const hasWaited = before?.wanted === "running" && before.onlyByTool === true;
    return hasWaited && after?.wanted === "stopped" && !("onlyByTool" in after);
  },
  "the VM does not fail over, because only its host knows its images": () => {
    const master = withRunningVm({ onlyByTool: true });
    master.fence(2);
    master.advance([1, 3], 4 * TOKEN_US);
    return !master.codes.includes("VM_PLACED") && master.blockedFor() === "VM_WAITS_FOR_TOOL";
  },
  "the VM is stopped by the next incarnation, and not booted by an order that was under way": () => {
    const before = { ...recordAt(EARLIER), ...WAITING };
    const bench = new HostBench([before]);
    bench.run(1_200_000);
    bench.assign([{ kind: "run", vm: "a", placement: OURS, record: before, waitUs: 0 }]);
    bench.run(300_000);
    const [start, ...others] = bench.done.filter((step) => step.kind === "start-instance");
    return others.length === 0 && start?.record.wanted === "stopped" && start.record.onlyByTool === true;
  },
  "the VM is placed on its host or nowhere": () =>
    hostsWith({}) === "2" && hostsWith({ memoryMib: 1 }) === "",
  "only the comparison of the tool's own instance ends the reservation": () =>
    isReservedAfterComparing(EARLIER) && !isReservedAfterComparing(OURS),
  "a managed save is stale from a command to start the VM until an instance has ended": () => {
    const bench = following();
    const facts = bench.state.vms["a"];
    if (facts?.record == null) throw new Error("the VM does not run");
    const started = { ...facts.record, mayHaveBooted: true } as const;
    bench.state = { ...bench.state, vms: { a: { ...facts, record: started } } };
    const refusesOwnSave = refusesRestore(bench, true);
    bench.copies = [];
    bench.input({ kind: "tool-wait", vm: "a", how: "saved" });
    bench.run(TOKEN_US);
    const isLifted = bench.state.vms["a"]?.saved?.mayHaveBooted === undefined;
    return !refusesOwnSave && isLifted && refusesRestore(bench, true) && !refusesRestore(bench, false);
  },
  "a command to start the VM ends the reservation": () => {
    const desired = afterCommand({ node: 1, record: RESERVED }, undefined, {
      by: null,
      settings: { wanted: "running" },
    });
    return desired.record.onlyByTool === undefined;
  },
  ...DISK_DOUBT_CASES,
};
