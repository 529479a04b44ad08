import type { VmRecord, VmRules } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { networkDefault, OPEN_POLICY } from "../src/index.ts";
import { planDrain } from "../src/planner/plan-drain.ts";
import { correctionOf } from "../src/records/corrections.ts";
import { emptyReport, MasterBench, record, withRunningVm } from "./support/master-bench.ts";

const OLD_VM = { hostNetworks: ["default"] };
const NEW_VM = { ...OLD_VM, keepsNetworks: true as const };
const HINT = "quorate vm policy a --leave-network yes";

function afterHostLoss(change: Partial<VmRecord>, rules: VmRules[] = []): MasterBench {
  const master = withRunningVm(change, { policy: { ...OPEN_POLICY, rules } });
  master.fence(2);
  master.advance([1, 3], 40_000_000);
  return master;
}

const isElsewhere = (master: MasterBench) => master.runsAt().some((node) => node !== 2);

describe("a VM on its host's own network", () => {
  it.each([
    [NEW_VM, undefined, false],
    [NEW_VM, true, true],
    [OLD_VM, undefined, true],
    [OLD_VM, false, false],
    [{ keepsNetworks: true as const }, false, true],
  ])("with %j and leave_network %s fails over: %s", (change, leaveNetwork, expected) => {
    expect(isElsewhere(afterHostLoss(change, [{ vm: "a", leaveNetwork }]))).toBe(expected);
  });

  it("waits for its lost host, and starts elsewhere once the rule allows that", () => {
    const master = afterHostLoss(NEW_VM);
    expect(master.state.blocked["a"]).toMatchObject({ code: "VM_HOST_NETWORK", message: mentioning(HINT) });
    const policy = { ...OPEN_POLICY, rules: [{ vm: "a", leaveNetwork: true }] };
    master.input({ kind: "config", config: { ...master.state.config, policy } });
    master.advance([1, 3]);
    expect(isElsewhere(master)).toBe(true);
  });

  it("needs proof that its host is off if it still ran without a lease when the rule was set", () => {
    const unprotected = { revision: 1, stage: "open", cause: "network" } as const;
    const master = afterHostLoss({ ...NEW_VM, unprotected }, [{ vm: "a", leaveNetwork: true }]);
    expect(master.state.blocked["a"]).toMatchObject({ message: mentioning("quorate node confirm-off 2") });
    expect(isElsewhere(master)).toBe(false);
    master.input({ kind: "confirm-off", node: 2 });
    master.advance([1, 3]);
    expect(isElsewhere(master)).toBe(true);
  });

  it("is moved neither on request nor by a drain, which both name the setting", () => {
    const master = withRunningVm(NEW_VM, { policy: { ...OPEN_POLICY, blocked: [2] } });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance([1, 2, 3], 5_000_000);
    expect(master.codes).not.toContain("VM_MOVING");
    expect(master.state.masterState?.refusals["a"]?.why).toContain(HINT);
    expect(planDrain(master.state, 2, master.nowUs)?.leaving).toEqual([
      { vm: "a", how: "stop", why: mentioning(HINT) },
    ]);
  });

  it("starts where it last ran, even if a hold has moved its record", () => {
    const master = new MasterBench();
    const records = [record({ ...NEW_VM, released: { to: null }, lastRun: { node: 3 } })];
    master.hosts.set(2, { copies: [], records, change: {} });
    master.replica();
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toEqual([3]);
  });

  it("keeps its failover if it is defined beside 1.1.0, or gets its networks after the upgrade", () => {
    expect(networkDefault({ nodes: [1], reports: [emptyReport(1)] }).keepsNetworks).toBeUndefined();
    expect(networkDefault({ nodes: [1], reports: [] }).keepsNetworks).toBe(true);
    const derived = { storage: "shared", gated: true, snapshot: null, ...OLD_VM } as const;
    expect(correctionOf(record(), derived)).toEqual(derived);
    expect(correctionOf(record(OLD_VM), derived)).toBeNull();
  });
});
