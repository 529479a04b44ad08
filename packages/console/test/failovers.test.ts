import type { JournalRow } from "@quorate/journal-file";
import { decisionOf } from "@quorate/journal-file/test/decision";
import { describe, expect, it } from "vitest";
import { failoversOf } from "../src/failovers.ts";

let seq = 0;

function row(wallMs: number, node: number, code: string, more: Partial<JournalRow> = {}): JournalRow {
  seq += 1;
  const decision = decisionOf({
    run: `0123456789abcdef/x/7-${node}`,
    seq,
    service: "quorum-evaluator",
    node,
    wallMs,
    code,
    message: code,
  });
  return { ...decision, id: seq, weight: "important", ...more };
}

const became = (term: number) => ({ event: "quorum.role_changed", old: "slave", new: "master", term });

describe("the changes of the master", () => {
  it("are measured from the first silence on, in the order in which the steps were reached", () => {
    const failed = { event: "membership.peer_state_changed", new: "failed" };
    const rows = [
      // Another node fell silent too, but it was not the master.
      row(9000, 4, "silent", { ...failed, facts: { peer: 8, silentMs: 1000 } }),
      row(10_000, 4, "silent", { ...failed, facts: { peer: 2, silentMs: 1040 } }),
      row(10_060, 4, "MASTER", became(2)),
      row(10_085, 4, "NODE_SILENT", { event: "quorum.node_removed", facts: { peer: 2 } }),
      row(10_110, 4, "NODE_FENCED", { event: "quorum.node_fenced", facts: { peer: 2 } }),
      row(10_190, 4, "VM_PLACED", { facts: { vm: "a" } }),
      row(10_195, 4, "VM_PLACED", { facts: { vm: "b" } }),
      row(10_350, 4, "LEASE", { event: "failover.gate_opened" }),
      row(10_850, 8, "VM_STARTED", { facts: { vm: "b" } }),
      // This VM was started by an operator, not by the failover.
      row(20_000, 8, "VM_STARTED", { facts: { vm: "c" } }),
    ];
    expect(failoversOf(rows.toReversed())).toMatchObject([
      {
        from: 2,
        to: 4,
        isLoss: true,
        steps: [
          { name: "silence noticed", atMs: 1040 },
          { name: "elected", atMs: 1100 },
          { name: "fenced", atMs: 1150 },
          { name: "VMs ordered", atMs: 1235 },
          { name: "address answers", atMs: 1390 },
          { name: "VMs start", atMs: 1890 },
        ],
      },
    ]);
  });

  it("include a handover from its request on, but not a cluster's first election", () => {
    const rows = [
      row(1000, 2, "MASTER", became(1)),
      row(50_000, 2, "MOVE_ORDERED", { event: "quorum.role_changed", old: "master", new: "slave" }),
      row(50_020, 2, "RELEASED", { event: "quorum.handover_finished", old: 2, new: 4 }),
      row(50_030, 4, "MASTER", became(2)),
      row(50_050, 4, "LEASE", { event: "failover.gate_opened" }),
    ];
    expect(failoversOf(rows)).toMatchObject([
      { from: 2, to: 4, isLoss: false, steps: [{ atMs: 30 }, { name: "address answers", atMs: 50 }] },
    ]);
  });

  it("are kept separate even if one comes seconds after the other", () => {
    const rows = [
      row(50_000, 2, "MOVE_ORDERED", { event: "quorum.role_changed", old: "master", new: "slave" }),
      row(50_020, 2, "RELEASED", { event: "quorum.handover_finished", old: 2, new: 4 }),
      row(50_030, 4, "MASTER", became(2)),
      row(59_000, 8, "silent", {
        event: "membership.peer_state_changed",
        new: "failed",
        facts: { peer: 4, silentMs: 1000 },
      }),
      row(59_060, 8, "MASTER", became(3)),
      row(59_085, 8, "NODE_SILENT", { event: "quorum.node_removed", facts: { peer: 4 } }),
    ];
    expect(failoversOf(rows)).toMatchObject([
      { from: 4, to: 8, isLoss: true },
      { from: 2, to: 4, isLoss: false },
    ]);
    // The dead host's journal is unavailable, so only the other hosts' records of its mastership remain.
    const seen = row(50_040, 8, "MASTER_KNOWN", { event: "quorum.master_changed", new: "4", term: 2 });
    const left = [...rows.filter(({ node }) => node !== 4), seen];
    expect(failoversOf(left)).toMatchObject([{ from: 4, to: 8, isLoss: true }]);
  });
});
