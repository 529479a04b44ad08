import { type InstanceFailure, receivedCode } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { instance, type MasterBench, record, withRunningVm, TOKEN_US } from "./support/master-bench.ts";

/** Has the host report that its last placement of the VM ended with this code. */
function ends(master: MasterBench, node: number, code: string): void {
  const order = master.orderTo(node);
  const placement = order?.kind === "run" ? order.placement : record().placement;
  const failures: InstanceFailure[] = [
    { vm: "a", placement, code: receivedCode(code), message: "It ended." },
  ];
  const over = record({ placement, revision: 2, released: { to: null } });
  master.hosts.set(node, { copies: [], records: [over], change: { failures } });
  master.advance([1, 2, 3], 2 * TOKEN_US);
}

function runs(master: MasterBench, node: number): void {
  const order = master.orderTo(node);
  if (order?.kind !== "run") throw new Error(`node ${node} is not to run it`);
  const { placement } = order;
  master.hosts.set(node, { copies: [instance({ placement })], records: [record({ placement })], change: {} });
}

describe("a VM whose process was killed", () => {
  it("is restarted on the same host, and elsewhere if it ends again soon", () => {
    const master = withRunningVm();
    ends(master, 2, "VM_ENDED");
    expect(master.runsAt()).toEqual([2]);
    runs(master, 2);
    master.advance([1, 2, 3], 10 * TOKEN_US);
    ends(master, 2, "VM_ENDED");
    const [next] = master.runsAt();
    expect([1, 3]).toContain(next);
  });

  it("is restarted on the same host whenever it had run for a long time", () => {
    const master = withRunningVm();
    for (let times = 0; times < 3; times += 1) {
      ends(master, 2, "VM_ENDED");
      expect(master.runsAt()).toEqual([2]);
      runs(master, 2);
      master.advance([1, 2, 3], 62 * TOKEN_US);
    }
  });

  it.each(["VM_SHUT_DOWN", "STORAGE_UNREACHABLE"])("goes elsewhere at once after %s", (code) => {
    const master = withRunningVm();
    ends(master, 2, code);
    expect([1, 3]).toContain(master.runsAt()[0]);
  });

  it("has its ends counted, but not its failed starts, until it has run for a minute", () => {
    const master = withRunningVm();
    const counted = [];
    for (const code of ["VM_ENDED", "STORAGE_UNREACHABLE", "VM_SHUT_DOWN", "VM_ENDED"]) {
      ends(master, master.runsAt()[0] ?? 0, code);
      master.advance([1, 2, 3], 10 * TOKEN_US);
      runs(master, master.runsAt()[0] ?? 0);
      master.advance([1, 2, 3], TOKEN_US);
      counted.push(master.state.masterState?.table["a"]?.ends);
    }
    expect(counted).toEqual([1, 1, 2, 3]);
    master.advance([1, 2, 3], 60 * TOKEN_US);
    expect(master.state.masterState?.table["a"]?.ends).toBeUndefined();
  });

  it("is not restarted on a drained host", () => {
    const master = withRunningVm();
    const { policy } = master.state.config;
    master.input({ kind: "config", config: { ...master.state.config, policy: { ...policy, blocked: [2] } } });
    ends(master, 2, "VM_ENDED");
    expect([1, 3]).toContain(master.runsAt()[0]);
  });
});

describe("the end of a VM", () => {
  it.each([
    ["shut-down", "VM_SHUT_DOWN", "quorate vm stop a"],
    ["destroyed", "VM_ENDED", "virsh destroy"],
    ["saved", "VM_SHUT_DOWN", "saved"],
    ["panicked", "VM_ENDED", "panicked"],
    ["died", "VM_ENDED", "crashed"],
  ] as const)("that was %s is reported as such", (how, code, text) => {
    const bench = running();
    bench.copies = [];
    bench.ends = { a: how };
    bench.input({ kind: "changed" });
    bench.run(50_000);
    expect(bench.recorded).toContainEqual(expect.objectContaining({ message: mentioning(text) }));
    expect(bench.reports.at(-1)?.failures).toMatchObject([{ vm: "a", placement: OURS, code }]);
  });

  it("whose process libvirt replaces, as for a snapshot's revert, is named", () => {
    const bench = running();
    bench.copies = [{ vm: "a", state: "incoming" }];
    bench.input({ kind: "changed" });
    bench.run(100_000);
    bench.assign([run()]);
    bench.run(3_000_000);
    expect(bench.kinds()).toContain("destroy-instance");
    const ends = bench.recorded.filter(({ code }) => code === "VM_ENDED");
    expect(ends).toMatchObject([{ message: mentioning("snapshot-revert") }]);
    expect(bench.reports.at(-1)?.failures).toMatchObject([{ vm: "a", placement: OURS, code: "VM_ENDED" }]);
  });

  it("ends the problem of its failed migration, which says that it keeps running", () => {
    const bench = running();
    bench.failing.add("migrate-instance");
    bench.assign([{ kind: "migrate", vm: "a", placement: OURS, to: 2, target: { term: 1, number: 11 } }]);
    bench.run(100_000);
    expect(Object.keys(bench.state.failedSteps)).toEqual([expect.stringContaining("migrate-instance")]);
    bench.assign([{ kind: "stop", vm: "a", placement: OURS }]);
    bench.run(3_000_000);
    expect(bench.state.failedSteps).toEqual({});
  });
});

describe("a stopped VM that is started outside Quorate", () => {
  it("does not block its host's readmission", () => {
    const over = { ...recordAt(OURS), wanted: "stopped" as const, released: { to: null } };
    const bench = new HostBench([over], 2);
    bench.copies = [{ vm: "a", state: "running" }];
    bench.run(1_500_000, "out");
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ vm: "a", placement: null }]);
    expect(bench.clean).toBe(1);
  });

  it("is left alone", () => {
    const master = withRunningVm({ wanted: "stopped", released: { to: null } });
    master.hosts.set(3, {
      copies: [instance({ placement: null, confirmed: false })],
      records: [],
      change: {},
    });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    expect(master.orderTo(3)).toBeUndefined();
    master.hosts.set(2, {
      copies: [],
      records: [record({ released: { to: null }, revision: 2 })],
      change: {},
    });
    master.advance([1, 2, 3], 2 * TOKEN_US);
    // The VM should now run, so no second instance is started before this one is gone.
    expect(master.orderTo(3)).toMatchObject({ kind: "destroy" });
    expect(master.runsAt()).toEqual([]);
  });
});
