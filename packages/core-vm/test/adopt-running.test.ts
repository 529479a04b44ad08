import type { VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { type Arrival, planArrival } from "../src/index.ts";
import { HostBench, recordAt } from "./support/host-bench.ts";
import { withRunningVm, TOKEN_US } from "./support/master-bench.ts";

const FIRST = { term: 0, number: 0 };
const RUNNING = { definition: "a", gated: false, given: ["a process that libvirt started by itself"] };

/** Returns a host with a lease on which a running libvirt domain has just become managed. */
function taken(): HostBench {
  const bench = new HostBench();
  bench.copies = [{ vm: "a", state: "running" }];
  bench.run(1_500_000);
  bench.assign([]);
  const { placement: _, revision: __, released: ___, started: ____, ...record } = recordAt(FIRST);
  bench.input({ kind: "define", record, running: RUNNING });
  return bench;
}

const kinds = (bench: HostBench) => bench.done.map(({ kind }) => kind);

describe("a VM that becomes managed while it is running", () => {
  it("keeps running, whether or not a master has heard of it yet", () => {
    const bench = taken();
    bench.run(2_000_000);
    expect(kinds(bench)).not.toContain("pause-instance");
    expect(bench.reports.at(-1)).toMatchObject({
      copies: [{ vm: "a", state: "running", placement: FIRST, wasOut: false }],
      records: [{ vm: "a", placement: FIRST, started: RUNNING }],
    });
    const record = bench.state.vms["a"]?.record as VmRecord;
    bench.assign([{ kind: "run", vm: "a", placement: FIRST, record, waitUs: 0 }]);
    bench.run(1_000_000);
    expect(bench.reports.at(-1)?.copies).toMatchObject([{ state: "running", confirmed: true }]);
    for (const kind of ["pause-instance", "start-instance", "resume-instance", "destroy-instance"])
      expect(kinds(bench)).not.toContain(kind);
  });

  it("is paused like any other once its host has lost the lease", () => {
    const bench = taken();
    const record = bench.state.vms["a"]?.record as VmRecord;
    bench.assign([{ kind: "run", vm: "a", placement: FIRST, record, waitUs: 0 }]);
    bench.run(500_000);
    bench.run(2_500_000, "none");
    expect(kinds(bench)).toContain("pause-instance");
  });
});

describe("the planned target for such a VM", () => {
  const ARRIVAL: Arrival = {
    ...{ vm: "new", from: 2, memoryMib: 600, vcpus: 1, storages: ["san"] },
    hosts: [1, 3].map((node) => ({ node, memoryMib: 0, vcpus: 0 })),
  };
  const full = (node: number) => ({ node, memoryMib: 500, vcpus: 1 });

  it("accounts for the load of other unmanaged VMs, and does not change the state", () => {
    const master = withRunningVm();
    const before = JSON.stringify(master.state);
    expect(planArrival(master.state, ARRIVAL, master.nowUs)).toEqual({ to: 1, why: null });
    const hosts = [full(1), { node: 3, memoryMib: 0, vcpus: 0 }];
    expect(planArrival(master.state, { ...ARRIVAL, hosts }, master.nowUs)).toEqual({ to: 3, why: null });
    expect(JSON.stringify(master.state)).toBe(before);
  });

  it("is none if no host has capacity, and the reason names each host", () => {
    const master = withRunningVm();
    const plan = planArrival(master.state, { ...ARRIVAL, hosts: [full(1), full(3)] }, master.nowUs);
    expect(plan).toEqual({
      to: null,
      why: mentioning("new", "node 1", "node 3", "memory"),
    });
  });

  it("is none while a host is silent, because it might be running the ungated VM too", () => {
    const master = withRunningVm();
    master.term += 1;
    master.replica();
    master.advance([1, 2], TOKEN_US);
    const unsure = planArrival(master.state, ARRIVAL, master.nowUs);
    expect(unsure).toMatchObject({
      to: null,
      why: mentioning("node 3"),
      silent: [3],
    });
  });
});
