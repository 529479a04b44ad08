import type { VmRecord, VmReport } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { refuseUnfitVm, refuseVmInTransit, secondPlace } from "../../src/replication/commands/replicate.ts";
import { emptyReport, record } from "../support/master-bench.ts";

const subject = (change: Partial<VmRecord>) => ({
  vm: "a",
  node: 2,
  record: record(change),
  directory: "/on-2",
});
const refusal = (code: string, hint: string) => expect.objectContaining({ code, hint: mentioning(hint) });
const MOVED = { disksLeft: [3, 1].map((node) => ({ node, to: { term: 1, number: 4 - node } })) };

describe("vm replicate", () => {
  it("is refused for a VM that stays on its network, until its rule lets it leave", () => {
    const onNat = subject({ hostNetworks: ["default"], keepsNetworks: true });
    expect(() => refuseUnfitVm(onNat, undefined)).toThrow(refusal("UNSAFE", "a --leave-network yes"));
    expect(() => refuseUnfitVm(onNat, [{ vm: "a", leaveNetwork: true }])).not.toThrow();
  });

  it("is refused for an attached local disk, and not for a device whose name has that word", () => {
    const started = { definition: "d", gated: true, given: ["the interface on diskbridge"] };
    expect(() => refuseUnfitVm(subject({ started }), undefined)).not.toThrow();
    const attached = subject({ started: { ...started, hasLocalDisk: true } });
    expect(() => refuseUnfitVm(attached, undefined)).toThrow(refusal("UNSAFE", "vm dumpxml a"));
  });

  it("puts the copy on the host that the disks have last left, when it is repeated after its move", () => {
    const [wanted, reports] = [{ to: 2, directory: "/on-2" }, { 1: emptyReport(1) }];
    for (const again of [wanted, { to: 2 }, { directory: "/on-2" }])
      expect(secondPlace(reports, subject(MOVED), again)).toEqual({ to: 1, directory: "/on-2" });
    expect(secondPlace({}, subject(MOVED), { to: 3 })).toEqual({ to: 3, directory: undefined });
    expect(() => secondPlace({}, subject({}), wanted)).toThrow(refusal("USAGE", "another host"));
  });

  it("waits until that host has deleted its images", () => {
    const former = { node: 1, records: [{ vm: "a", released: { disks: {} } }] } as unknown as VmReport;
    expect(() => secondPlace({ 1: former }, subject(MOVED), { to: 1 })).toThrow(
      refusal("MACHINE_BUSY", "again"),
    );
  });

  it.each([{ state: "starting" }, { state: "migrating" }, { state: "running", migration: { to: 1 } }])(
    "waits for an instance like %j, whose move it would cancel or whose cache mode it would miss",
    (instance) => {
      const owner = { copies: [{ vm: "a", ...instance }] } as unknown as VmReport;
      expect(() => refuseVmInTransit(owner, "a")).toThrow(refusal("MACHINE_BUSY", "vm show a"));
      expect(() => refuseVmInTransit(owner, "b")).not.toThrow();
    },
  );
});
