import type { ReportMessage, VmsConfig } from "@quorate/contracts";
import { beforeEach, expect, it } from "vitest";
import { VmsLoop, type VmMessage, type VmsDeps } from "../src/index.ts";
import { emptyReport, record } from "./support/master-bench.ts";

let nowUs: number;
let suspendedForUs: number;
/** The kinds of input that the cores received. */
let given: string[];

const recorder = {
  run: <Result>(_state: unknown, { input }: { input: { kind: string } }, step: () => Result) => {
    given.push(input.kind);
    return step();
  },
};
const clocks = {
  nowUs: () => nowUs,
  suspendedUs: () => {
    const jumpUs = suspendedForUs;
    suspendedForUs = 0;
    return jumpUs;
  },
};

const vmsConfig: VmsConfig = {
  hypervisor: "test:///default",
  migrationPort: 16_509,
  storageSettleMs: 0,
  bootGraceMs: 0,
  shutdownGraceMs: 0,
  memoryPercent: 100,
  vcpuPercent: 100,
  maximumPerNode: null,
  liveMovesPerNode: 1,
  storage: [],
  sharedMounts: [],
  together: [],
  apart: [],
};

function vmsLoop(change: Partial<VmsDeps> = {}): VmsLoop {
  const deps: VmsDeps = {
    ...clocks,
    recorders: { host: recorder, master: recorder },
    wakeAfter: () => undefined,
    begin: () => undefined,
    completeReport: (report) => report,
    publish: () => undefined,
    masterFailed: () => undefined,
    loadReplica: () => undefined,
    switchOff: () => undefined,
    notify: () => undefined,
    reportChanged: () => undefined,
    ...change,
  };
  const settings = {
    ...{ node: 1, nodes: [1, 2, 3], tokenUs: 1_000_000, machines: vmsConfig, blocked: [], devices: [] },
    ...{ devicesKey: "", watchdog: null },
  };
  return new VmsLoop({ settings, inventory: { records: [] }, incarnation: 1, bootedAtUs: 0 }, deps);
}

beforeEach(() => {
  nowUs = 10_000_000;
  suspendedForUs = 0;
  given = [];
});

it("the VM loop reports a suspend to its core before any other input", () => {
  const loop = vmsLoop();
  loop.start();
  suspendedForUs = 500_000;
  nowUs += 100_000;
  loop.toHost({ kind: "changed" });
  expect(given).toEqual(["tick", "clock-jumped", "changed"]);
});

it("a stopped loop takes no input, and releases the callers that wait for a relocation", () => {
  const loop = vmsLoop();
  let isDone = false;
  loop.whenRelocated(3, () => {
    isDone = true;
  });
  expect(isDone).toBe(false);
  loop.stop();
  loop.toMaster({ kind: "tick" });
  expect(given).toEqual([]);
  expect(isDone).toBe(true);
});

it("a host that has missed a report asks for it, and does not count the repetition as heard", () => {
  const sent: VmMessage[] = [];
  const loop = vmsLoop({ publish: (message) => sent.push(message) });
  loop.toMaster({ kind: "report", report: emptyReport(2) });
  nowUs += 5_000_000;
  loop.onUnchangedReport({ node: 2, incarnation: 1, since: 2, sequence: 3 });
  expect(sent).toEqual([{ topic: "report-wanted", node: 2, body: { sequence: 3 } }]);
  expect(loop.cluster.silentHosts()).toEqual([2]);
  loop.toMaster({ kind: "report", report: { ...emptyReport(2), sequence: 4 } });
  nowUs += 5_000_000;
  loop.onUnchangedReport({ node: 2, incarnation: 1, since: 2, sequence: 5 });
  expect([sent.length, loop.cluster.silentHosts()]).toEqual([1, []]);
});

it("an exception in the relocator is reported, loses no input, and leaves the host's core running", () => {
  const failures: unknown[] = [];
  let isBroken = true;
  const master: VmsDeps["recorders"]["master"] = {
    run: (_state, _input, step) => {
      if (!isBroken) return step();
      isBroken = false;
      throw new Error("broken");
    },
  };
  const loop = vmsLoop({
    recorders: { host: recorder, master },
    masterFailed: (error) => failures.push(error),
  });
  loop.toMaster({ kind: "report", report: { ...emptyReport(2), records: [record()] } });
  loop.start();
  expect([failures.length, loop.inventory.find("a")?.node, given]).toEqual([1, 2, ["tick"]]);
  const plain = { able: { ok: true }, problems: [], cleanUnderTerm: null } as unknown as ReportMessage;
  expect(loop.withVms(plain).problems).toMatchObject([{ code: "VM_MASTER_FAILED" }]);
  nowUs += 600_000_000;
  expect(loop.withVms(plain).problems).toEqual([]);
});

it("a process that has just started cannot rule out that another host is a stray", () => {
  const plain = { able: { ok: true }, problems: [], cleanUnderTerm: null } as unknown as ReportMessage;
  expect(vmsLoop().withVms(plain).strays).toEqual([2, 3]);
});
