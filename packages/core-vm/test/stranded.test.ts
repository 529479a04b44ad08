import { describe, expect, it } from "vitest";
import { type HostBench, running } from "./support/host-bench.ts";
import { instance, type MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";
import { recordOf } from "./support/model.ts";

const STORAGE_TIMEOUT_US = 30_000_000;

function isStranded(bench: HostBench): boolean {
  return bench.reports.at(-1)?.copies[0]?.stranded === true;
}

describe("a host whose storage is gone", () => {
  it("reports a VM as stranded once it has not been served for the whole timeout, without a break", () => {
    const bench = running();
    const isServed = (served: boolean) => bench.input({ kind: "unserved", vms: served ? [] : ["a"] });
    bench.input({ kind: "storage", gone: ["san"] });
    isServed(false);
    bench.run(STORAGE_TIMEOUT_US - 1_000_000);
    isServed(true);
    isServed(false);
    bench.run(STORAGE_TIMEOUT_US - 1_000_000);
    expect(isStranded(bench)).toBe(false);
    bench.run(2_000_000);
    expect(isStranded(bench)).toBe(true);
    bench.input({ kind: "storage", gone: [] });
    expect(isStranded(bench)).toBe(false);
  });

  it("gives the storage the whole timeout again after it has been without a lease", () => {
    const bench = running();
    bench.input({ kind: "storage", gone: ["san"] });
    bench.input({ kind: "unserved", vms: ["a"] });
    bench.run(STORAGE_TIMEOUT_US + 5_000_000, "none");
    bench.run(STORAGE_TIMEOUT_US - 1_000_000);
    expect(isStranded(bench)).toBe(false);
    bench.run(2_000_000);
    expect(isStranded(bench)).toBe(true);
  });

  it("does not report a VM that the storage still serves, or that was redefined with another storage", () => {
    const served = running();
    served.input({ kind: "storage", gone: ["san"] });
    served.run(2 * STORAGE_TIMEOUT_US);
    expect(isStranded(served)).toBe(false);
    const changed = running();
    changed.input({ kind: "define", record: recordOf("a", { definition: "other", storages: ["new"] }) });
    changed.input({ kind: "storage", gone: ["new"] });
    changed.input({ kind: "unserved", vms: ["a"] });
    changed.run(2 * STORAGE_TIMEOUT_US);
    expect(isStranded(changed)).toBe(false);
  });
});

describe("a master", () => {
  /** Returns a cluster in which node 2 has the stranded VM, and the hosts in `without` cannot reach its storage. */
  function stranded(without: number[], change: Parameters<typeof instance>[0] = {}): MasterBench {
    const master = withRunningVm();
    for (const node of [1, 2, 3]) {
      const host = master.hosts.get(node);
      if (host !== undefined && without.includes(node)) host.change = { storageGone: ["san"] };
    }
    // All hosts notice the loss long before the VM counts as stranded.
    master.advance([1, 2, 3], 8_000_000);
    const host = master.hosts.get(2);
    if (host !== undefined) host.copies = [instance({ stranded: true, ...change })];
    master.advance([1, 2, 3]);
    return master;
  }

  it.each([
    ["start", "run"],
    ["live", "destroy"],
  ] as const)(
    "relocates a stranded VM according to what its next start needs: a lack for %s",
    (only, order) => {
      const master = stranded([1, 2], { stranded: undefined });
      master.input({ kind: "lacks", lacks: { a: [{ what: "a bridge", nodes: [3], only }] } });
      const host = master.hosts.get(2);
      if (host !== undefined) host.copies = [instance({ stranded: true })];
      master.advance([1, 2, 3]);
      expect(master.orderTo(2)?.kind).toBe(order);
    },
  );

  it("has a stranded VM destroyed, and starts it on a host that reaches its storage once nothing is left of it", () => {
    const master = stranded([1, 2]);
    expect(master.orderTo(2)).toMatchObject({ kind: "destroy", owner: 3, forget: false });
    expect(master.recorded.find(({ code }) => code === "VM_STRANDED")?.facts).toEqual({
      vm: "a",
      from: 2,
      to: 3,
    });
    master.advance([1, 2, 3], 5_000_000);
    expect(master.runsAt()).toEqual([]);
    master.hosts.set(2, {
      copies: [],
      records: [record({ released: { to: null } })],
      change: { storageGone: ["san"] },
    });
    master.advance([1, 2, 3]);
    expect(master.runsAt()).toEqual([3]);
    expect(master.orderTo(3)).not.toMatchObject({ placement: OLD });
  });

  it("begins storage_patience anew when the storage is back for the others", () => {
    const master = stranded([1, 2, 3]);
    for (const node of [1, 3]) Object.assign(master.hosts.get(node) ?? {}, { change: {} });
    master.advance([1, 2, 3], STORAGE_TIMEOUT_US - 1_000_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "run" });
    master.advance([1, 2, 3], 2_000_000);
    expect(master.orderTo(2)).toMatchObject({ kind: "destroy" });
  });

  it("leaves the VM where it is if no host reaches the storage, or it was paused outside Quorate", () => {
    const everywhere = stranded([1, 2, 3]);
    expect(everywhere.orderTo(2)).toMatchObject({ kind: "run" });
    expect(everywhere.blockedFor()).toBe("VM_STORAGE_GONE");
    expect(stranded([2], { held: true, state: "paused" }).orderTo(2)).toMatchObject({ kind: "run" });
  });
});
