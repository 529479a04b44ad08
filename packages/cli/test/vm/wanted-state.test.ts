import { type KnownVms, linesOf } from "@quorate/queries";
import { known, record, report, WAITS } from "@quorate/queries/test/vm-fixture";
import { expect, it } from "vitest";
import { lineOf } from "../../src/commands/vm/vms.ts";
import { type Wanted, waitReasons } from "../../src/commands/vm/wanted-state.ts";

/** In the fixture web runs on node 2, old is stopped, and db waits for room. */
function reason(vm: string, wanted: Wanted, own = known(), master: KnownVms | null = own) {
  return waitReasons({ own, master }, wanted)(lineOf(linesOf({ own, master }), vm));
}

it("ends the wait for a VM that is as wanted, and gives the master's reason for another", () => {
  expect([reason("web", "running"), reason("old", "stopped"), reason("db", "running")]).toEqual([
    null,
    null,
    WAITS,
  ]);
});

it("trusts no state without a master, or from a silent host", () => {
  expect(reason("old", "stopped", known(), null)).toContain("unknown");
  expect(reason("web", "running", known({ silent: [2] }))).toContain("unknown");
});

it("waits for the first result of a probe", () => {
  const probed = known({ rules: [{ vm: "web", probe: { kind: "agent" } }] });
  expect(reason("web", "running", probed)).toContain("its health is unknown");
});

it("does not call a VM stopped that the master may still start, or that runs on any host", () => {
  expect(reason("db", "stopped")).toContain("wanted state is running");
  const table = known().table.map((entry) => ({ ...entry, owner: 2 }));
  expect(reason("old", "stopped", known({ table }))).not.toBeNull();
  const reports = [...known().reports, report(8, [], ["old"])];
  expect(reason("old", "stopped", known({ reports }))).not.toBeNull();
});

it("calls a VM stopped whose host cannot store its release", () => {
  const full = report(2, [record("old", { wanted: "stopped" })]);
  expect(reason("old", "stopped", known({ reports: [full] }))).not.toBeNull();
  expect(reason("old", "stopped", known({ reports: [{ ...full, unsavedReleases: ["old"] }] }))).toBeNull();
});

it("says how to end a guest that does not shut down", () => {
  const reports = known().reports.map((each) => ({
    ...each,
    records: each.records.map((record) => ({ ...record, wanted: "stopped" as const })),
    copies: each.copies.map((instance) => ({ ...instance, stopping: {} })),
  }));
  expect(reason("web", "stopped", known({ reports }))).toContain("quorate vm stop --force web");
});
