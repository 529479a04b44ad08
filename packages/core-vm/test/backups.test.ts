import type { VmMove, VmOrder } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { OPEN_POLICY } from "../src/index.ts";
import { OURS, run, running } from "./support/host-bench.ts";
import { instance, type MasterBench, withRunningVm } from "./support/master-bench.ts";

const SECOND_US = 1_000_000;
const SIGN = "libvirt runs a job for it (Backup)";
const ALL = [1, 2, 3];
const mark = { cause: "drain", to: 3 };
const MIGRATE = {
  kind: "migrate",
  vm: "a",
  placement: OURS,
  to: 3,
  target: { term: 1, number: 11 },
} as const;
const STOP = { kind: "stop", vm: "a", placement: OURS } as const;

describe.each<[string, VmOrder & { kind: "migrate" | "stop" }]>([
  ["migrate-instance", MIGRATE],
  ["shutdown-instance", STOP],
])("the step %s of a VM that is being backed up", (step, order) => {
  it("waits for the backup's end, which is reported and is no failure", () => {
    const bench = running();
    bench.backup = SIGN;
    bench.assign([{ ...order, mark }]);
    bench.run(10 * SECOND_US);
    expect(bench.kinds()).not.toContain(step);
    expect(bench.reports.at(-1)).toMatchObject({
      copies: [{ state: "running", backup: SIGN }],
      failures: [],
    });
    bench.backup = null;
    bench.run(4 * SECOND_US);
    expect(bench.kinds()).toContain(step);
  });

  it("does not wait if it is no planned move", () => {
    const bench = running();
    bench.backup = SIGN;
    bench.assign([order]);
    expect(bench.kinds()).toContain(step);
  });

  it("looks again for each move, and no longer once a backup has ended", () => {
    const bench = running();
    bench.backup = SIGN;
    bench.assign([{ ...order, mark }]);
    bench.assign([run()]);
    bench.backup = null;
    bench.run(7 * SECOND_US);
    expect(bench.reports.at(-1)?.copies[0]?.backup).toBeUndefined();
    Object.assign(bench, { done: [], backup: SIGN });
    bench.run(7 * SECOND_US);
    expect(bench.kinds()).not.toContain("check-backup");
    bench.assign([{ ...order, mark }]);
    expect(bench.kinds()).not.toContain(step);
  });
});

function reportBackup(master: MasterBench, backup: string | undefined, cutOff?: string[]): void {
  const host = master.hosts.get(2);
  if (host !== undefined) host.copies = [instance({ backup, cutOff })];
  master.advance(ALL, 3 * SECOND_US);
}

const stateOf = (master: MasterBench) => master.state.masterState?.table["a"]?.state.name;

describe.each<[VmMove, string]>([
  ["live", "migrating"],
  ["live-or-restart", "migrating"],
  ["restart", "restarting"],
])("a VM with the policy %s whose host finds a backup", (move, moving) => {
  it("holds up a drain, which says so once and goes on afterwards", () => {
    const master = withRunningVm({ move }, { policy: { ...OPEN_POLICY, blocked: [2] } });
    expect(stateOf(master)).toBe(moving);
    reportBackup(master, SIGN);
    master.advance(ALL, 15 * SECOND_US);
    expect([stateOf(master), master.orderTo(2)?.kind]).toEqual(["placed", "run"]);
    expect(master.state.blocked["a"]).toMatchObject({ message: expect.stringContaining(SIGN) });
    expect(master.codes.filter((code) => /BACKUP|FAILED/.test(code))).toEqual(["VM_WAITS_FOR_BACKUP"]);
    reportBackup(master, undefined);
    expect([stateOf(master), master.blockedFor()]).toEqual([moving, undefined]);
  });

  it("is not moved by an operator, who is told why", () => {
    const master = withRunningVm({ move });
    for (let times = 0; times < 2; times += 1) {
      master.input({ kind: "move", vm: "a", to: 3 });
      reportBackup(master, SIGN);
      expect([stateOf(master), master.state.masterState?.refusals["a"]?.why]).toEqual([
        "placed",
        expect.stringContaining(SIGN),
      ]);
    }
  });

  it("is moved all the same if it cannot be reached on its drained host", () => {
    const master = withRunningVm({ move }, { policy: { ...OPEN_POLICY, blocked: [2] } });
    reportBackup(master, SIGN);
    reportBackup(master, SIGN, ["br0"]);
    expect([stateOf(master), master.state.masterState?.table["a"]?.mark]).toEqual([moving, undefined]);
  });
});
