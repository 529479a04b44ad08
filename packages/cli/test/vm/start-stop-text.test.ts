import type { KnownVms } from "@quorate/queries";
import { known } from "@quorate/queries/test/vm-fixture";
import { expect, it } from "vitest";
import { startStopText } from "../../src/commands/vm/start-stop-text.ts";
import type { Wanted } from "../../src/commands/vm/wanted-state.ts";

/** In the fixture web and raw run, old is stopped, and db waits for room. */
function textOf(wanted: Wanted, names: string[], own = known(), master: KnownVms | null = own): string {
  const sent = names.map((vm) => ({ vm, node: 2 }));
  return startStopText({ own, master }, sent, { wanted, isSingle: names.length === 1 });
}
const after = (...names: string[]) =>
  known({
    rules: [
      { vm: "db", after: names },
      { vm: "old", after: ["db", "web"] },
    ],
  });

it("announces only what is left to do", () => {
  expect(textOf("running", ["web", "raw"])).toBe("web, raw are running already.\n");
  expect(textOf("stopped", ["old"])).toBe("old is stopped already.\n");
  expect(textOf("running", ["web", "old", "db"])).toMatch(/will start old, db\..*\nweb is running already/);
  expect(textOf("stopped", ["web", "old"])).toMatch(/will shut down web\..*\nold is stopped already/);
});

it("does not say that a VM is as wanted without a master", () => {
  expect(textOf("running", ["web"], known(), null)).not.toContain("already");
});

it("names what a VM waits for, and what it starts without", () => {
  expect(textOf("running", ["old"], after())).toContain("old waits until db is ready, for at most 5 min");
  expect(textOf("running", ["db"], after("old", "web"))).toMatch(/does not wait.*: quorate vm start old\n$/);
});

it("has no note on a VM that is ready, not managed, or started by the same command", () => {
  expect(textOf("running", ["db"], after("web", "nobody"))).not.toContain("(after)");
  expect(textOf("running", ["db", "old"], after())).not.toContain("(after)");
});

it("does not promise the start of a VM whose disk another one has open", () => {
  const conflict = { vm: "old", node: 2, message: "web has its disk.", remedy: "Run: quorate vm stop web" };
  const cluster = known({ diskConflicts: [conflict] });
  expect(textOf("running", ["old"], cluster)).toMatch(/^web has its disk\.\n.*quorate vm stop web\n$/);
  expect(textOf("running", ["old", "db"], cluster)).toMatch(/^Quorate will start db\..*\nweb has its disk/);
  expect(textOf("stopped", ["old"], cluster)).not.toContain("disk");
});

it("does not promise the start of a VM that somebody has paused", () => {
  const reports = known().reports.map((report) => ({
    ...report,
    copies: report.copies.map((instance) => ({ ...instance, state: "paused" as const, held: true })),
  }));
  const cluster = known({ reports });
  expect(textOf("running", ["web"], cluster)).toMatch(/^web is paused.*: quorate vm show web\n$/);
  expect(textOf("stopped", ["web"], cluster)).toContain("will shut down web");
});
