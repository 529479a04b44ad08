import type { VmsConfig } from "@quorate/contracts";
import { beforeEach, expect, it } from "vitest";
import { VmsLoop, type VmsDeps } from "../src/index.ts";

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

function vmsLoop(): VmsLoop {
  const deps: VmsDeps = {
    ...clocks,
    recorders: { host: recorder, master: recorder },
    wakeAfter: () => undefined,
    begin: () => undefined,
    publishReport: () => undefined,
    publishAssignment: () => undefined,
    loadReplica: () => undefined,
    switchOff: () => undefined,
    notify: () => undefined,
    reportChanged: () => undefined,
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
