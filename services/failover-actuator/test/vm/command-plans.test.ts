/** The plans of the commands, from the same answers that `vm list` shows. */
import { newestRecordOf, type PlanSentences, type VmRecord } from "@quorate/contracts";
import {
  type CommandView,
  NOT_CONFIGURED,
  planForget,
  planMove,
  planPolicy,
  planRestart,
  planStart,
  planStop,
} from "@quorate/core-vm";
import type { KnownVms } from "@quorate/queries";
import {
  copy,
  GIVEN,
  known as olderKnown,
  record,
  replicated,
  report,
  WAITS,
  withReplicated,
} from "@quorate/queries/test/vm-fixture";
import { mentioning } from "@quorate/testing";
import { expect, it } from "vitest";
import { clusterStatus } from "../../src/vm/commands/cluster-status.ts";

/** In the fixture web and raw run, old is stopped, and db waits for room. Its own hosts run 1.1.0. */
function known(change: Partial<KnownVms> = {}): KnownVms {
  const cluster = olderKnown(change);
  const reports = cluster.reports.map((each) => ({ ...each, features: ["safe-defaults"] }));
  return { ...cluster, reports, report: reports[0] ?? null };
}

function viewOf({ reports }: KnownVms): CommandView {
  const stored = reports.flatMap(({ node, records }) => records.map((each) => ({ node, record: each })));
  const storedOf = (vm: string) => newestRecordOf(stored.filter((each) => each.record.vm === vm));
  return { node: 4, nodes: [2, 4], members: [2, 4], reports, desired: {}, followsTools: false, storedOf };
}

const statusOf = (own: KnownVms) => clusterStatus({ own, master: own });
const printed = ({ outcome, notes }: PlanSentences) =>
  [...outcome, ...notes].map((line) => `${line}\n`).join("");
const refusal = (code: string, text = "") => expect.objectContaining({ code, message: mentioning(text) });

function textOf(wanted: "running" | "stopped", vms: string[], own = known(), master: KnownVms | null = own) {
  const plan = wanted === "running" ? planStart : planStop;
  return printed(plan(viewOf(own), clusterStatus({ own, master }), { vms, by: null }));
}

/** A cluster whose only VM, a, has an instance. */
function withInstance(change: Partial<VmRecord>, cluster: Partial<KnownVms> = {}, base = known) {
  return base({ reports: [report(2, [record("a", change)], ["a"])], table: [], blocked: [], ...cluster });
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

it("shows in the preview of a start why the VM waits", () => {
  const plan = planStart(viewOf(known()), statusOf(known()), { vms: ["db"], by: null });
  expect([plan.obstacles, plan.outcome]).toEqual([[WAITS], [mentioning("will start db")]]);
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

it("withdraws a stop only without --wait", () => {
  const cluster = withInstance({ wanted: "stopped" });
  expect(textOf("running", ["a"], cluster)).toMatch(/^a had not stopped yet/);
  const request = { vms: ["a"], waits: true, by: null };
  expect(() => planStart(viewOf(cluster), statusOf(cluster), request)).toThrow(
    refusal("MACHINE_BUSY", "shutdown of a"),
  );
});

it("withdraws a restart, or says that an older host or master does not", () => {
  const table = [{ vm: "a", owner: 2, placement: GIVEN, movingTo: null, isRestarting: true }];
  const planIn = (cluster: KnownVms) =>
    planStart(viewOf(cluster), statusOf(cluster), { vms: ["a"], by: null });
  expect(planIn(withInstance({}, { table })).withdrawnRestarts).toEqual(["a"]);
  expect(planIn(withInstance({}, { table }, olderKnown))).toMatchObject({
    withdrawnRestarts: [],
    notes: [mentioning("The master has an older version", "restart of a")],
  });
  expect(printed(planIn(withInstance({ wanted: "stopped" }, {}, olderKnown)))).toContain(
    "cannot withdraw the shutdown of a",
  );
});

it("says beforehand that a shutdown_grace or an older host will force the guest off", () => {
  expect(textOf("stopped", ["web"], known({ shutdownGraceMs: 120_000 }))).toMatch(
    /web is forced off .* 2 min/,
  );
  expect(textOf("stopped", ["web"], olderKnown())).toContain("older version, which forces web off");
});

it("refuses --force on an older host, in every command that takes it", () => {
  const [view, status] = [viewOf(olderKnown()), statusOf(olderKnown())];
  const request = { vm: "web", vms: ["web"], to: 4, force: true, by: null };
  for (const plan of [
    () => planStop(view, status, request),
    () => planRestart(status, null, request),
    () => planForget(view, status, NOT_CONFIGURED, request),
    () => planMove(status, { obstacles: [], groupWarnings: [] }, request),
  ])
    expect(plan).toThrow(refusal("UNSAFE", "knows no --force"));
});

it("writes the VMs before the first that is refused, and refuses only if there are none", () => {
  const start = (...vms: string[]) => planStart(viewOf(known()), statusOf(known()), { vms, by: null });
  expect(start("old", "gone", "db").writes).toMatchObject([{ record: { vm: "old", wanted: "running" } }]);
  expect(() => start("gone", "db")).toThrow(refusal("MACHINE_UNKNOWN", "gone"));
});

it("restarts only if all VMs of the command run", () => {
  const restart = (own: KnownVms, ...later: string[]) =>
    planRestart(statusOf(own), null, { vm: "web", later });
  expect(restart(known(), "raw").order).toEqual({ vm: "web", placement: GIVEN });
  expect(() => restart(known(), "old")).toThrow(refusal("MACHINE_NOT_RUNNING", "old"));
  expect(() => restart(known({ silent: [2] }))).toThrow(refusal("MACHINE_NOT_RUNNING", "unknown"));
});

it("repeats a restart only for the instance that it was ordered for", () => {
  const order = { vm: "web", placement: { term: 2, number: 7 } };
  expect(planRestart(statusOf(known()), null, order).order).toEqual(order);
});

it("moves no VM that has no host, or that is on the target", () => {
  const move = (vm: string) =>
    planMove(statusOf(known()), { obstacles: [], groupWarnings: [] }, { vm, to: 2 });
  for (const vm of ["old", "db"]) expect(() => move(vm)).toThrow(refusal("MIGRATION_REFUSED", "no host"));
  expect(move("web")).toMatchObject({ needsOrder: false, outcome: ["web runs on node 2 already."] });
  expect(move("raw")).toMatchObject({ needsOrder: true, outcome: [] });
});

it("says which copy of its disks a forgotten VM keeps", () => {
  const cluster = withReplicated([replicated("web", [copy(2, "current"), copy(4, "current")])]);
  const plan = planForget(viewOf(cluster), statusOf(cluster), NOT_CONFIGURED, { vm: "web", by: null });
  for (const sentences of [plan.effects, plan.outcome])
    expect(sentences).toContainEqual(mentioning("The current copy is on node 2"));
});

it("forgets a VM with its section, or only the section of a name that no VM has", () => {
  const configured = { ...NOT_CONFIGURED, hasSection: true };
  const forget = (vm: string, about = configured) =>
    planForget(viewOf(known()), statusOf(known()), about, { vm, by: null });
  expect(forget("web")).toMatchObject({
    effects: [mentioning("will be shut down"), mentioning("quorate vm release web")],
    writes: [{ record: { wanted: "undefined" } }],
    removesRules: true,
  });
  expect(forget("gone")).toMatchObject({ writes: [], removesRules: true });
  expect(() => forget("gone", { ...configured, hasSection: false })).toThrow(refusal("MACHINE_UNKNOWN"));
});

it("limits a VM only to hosts of which one has its disks, and says if it runs on another", () => {
  const limit = (vm: string, ...hosts: number[]) => {
    const rules = { hasSection: false, changes: {}, before: undefined, after: { vm, hosts }, warnings: [] };
    return planPolicy(viewOf(known()), statusOf(known()), rules, { vm, by: null });
  };
  expect(() => limit("disk", 2, 8)).toThrow(refusal("UNSAFE", "only on node 4"));
  expect(limit("disk", 4)).toMatchObject({ notes: [], writes: [], change: { isChanged: true } });
  expect(limit("web", 4).notes).toEqual([mentioning("quorate vm move web 4")]);
});
