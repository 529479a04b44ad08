import type { VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { OPEN_POLICY } from "../src/index.ts";
import { planDrain } from "../src/planner/plan-drain.ts";
import { instance, type MasterBench, record, withRunningVm } from "./support/master-bench.ts";

const ALL = [1, 2, 3];
const WHY = "virgl is not yet migratable";

function reportBlocker(master: MasterBench, change: Partial<VmRecord> = {}, leaving = false): MasterBench {
  master.hosts.set(2, {
    copies: [instance()],
    records: [record(change)],
    change: { migrationBlockers: [{ vm: "a", why: WHY }], leaving },
  });
  master.advance(ALL);
  return master;
}

const blocked = (change: Partial<VmRecord> = {}) => reportBlocker(withRunningVm(change), change);
const isReceived = (master: MasterBench) => ALL.some((node) => master.orderTo(node)?.kind === "incoming");

describe("a VM that libvirt would not migrate", () => {
  it.each([
    ["live", "stop"],
    ["live-or-restart", "restart"],
  ] as const)("is not planned as live-migrated, with the policy %s", (move, how) => {
    const master = blocked({ move });
    expect(planDrain(master.state, 2, master.nowUs)?.leaving).toEqual([
      { vm: "a", how, why: mentioning(WHY) },
    ]);
  });

  it("stays in a drain, which names the remedy, and leaves once the blocker is gone", () => {
    const master = blocked();
    const policy = { ...OPEN_POLICY, blocked: [2] };
    master.input({ kind: "config", config: { ...master.state.config, policy } });
    master.advance(ALL);
    expect(isReceived(master)).toBe(false);
    expect(master.state.blocked["a"]).toMatchObject({
      code: "VM_NOT_MIGRATABLE",
      message: mentioning(WHY, "quorate vm policy a --move live-or-restart"),
    });
    master.hosts.set(2, { copies: [instance()], records: [record()], change: {} });
    master.advance(ALL);
    expect(isReceived(master)).toBe(true);
  });

  it.each([
    ["live", undefined, "run"],
    ["live-or-restart", undefined, "stop"],
    ["live-or-restart", { cause: "rebalance", from: 2, why: "to even out" }, "run"],
  ] as const)("is moved on request only by a restart: %s, %o", (move, purpose, order) => {
    const master = blocked({ move });
    master.advance(ALL);
    master.input({ kind: "move", vm: "a", to: 3, ...(purpose && { purpose }) });
    master.advance(ALL, 3_000_000);
    expect([isReceived(master), master.orderTo(2)?.kind]).toEqual([false, order]);
    expect(master.state.masterState?.refusals["a"]?.why).toEqual(
      order === "run" ? mentioning(WHY) : undefined,
    );
  });

  it("is shut down with a stopping host, without an attempt to migrate it", () => {
    const master = reportBlocker(blocked(), {}, true);
    master.advance(ALL, 4_000_000);
    expect(master.codes).not.toContain("VM_MOVING");
    expect(master.recorded.find(({ code }) => code === "VM_STOPS_WITH_HOST")?.message).toEqual(
      mentioning(WHY),
    );
  });
});

describe("a VM that was given a NIC while it ran", () => {
  const onNat = { kind: "network", source: "virbr0", network: "default", isPerHost: true } as const;
  const onBridge = { kind: "bridge", source: "br0" };

  it.each([
    ["stays if that is on its host's own network", onNat, undefined, false],
    ["migrates if its rule lets it leave that network", onNat, true, true],
    ["migrates if that is on a bridge", onBridge, undefined, true],
  ])("%s", (_, nic, leaveNetwork, isMoved) => {
    const started = { definition: record().definition, gated: true, addedNics: [nic] };
    const rules = leaveNetwork === undefined ? [] : [{ vm: "a", leaveNetwork }];
    const master = withRunningVm({ keepsNetworks: true, started }, { policy: { ...OPEN_POLICY, rules } });
    master.input({ kind: "move", vm: "a", to: 3 });
    master.advance(ALL, 3_000_000);
    expect([isReceived(master), master.state.masterState?.refusals["a"]?.why]).toEqual([
      isMoved,
      isMoved ? undefined : mentioning("network default", "quorate vm policy a --leave-network yes"),
    ]);
  });
});
