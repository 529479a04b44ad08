import { mentioning } from "@quorate/testing";
import { receivedCode } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { type HostBench, OURS, recordAt, run, running } from "./support/host-bench.ts";
import { MasterBench, OLD, record, withRunningVm } from "./support/master-bench.ts";

const ALL = [1, 2, 3];

function withFullDisk(): HostBench {
  const host = running();
  host.failing.add("save-records");
  return host;
}

function end(host: HostBench, us = 3_000_000): void {
  host.copies = [];
  host.input({ kind: "changed" });
  host.run(us);
}

function reported({ reports }: HostBench) {
  const { copies, unsavedReleases } = reports.at(-1) ?? {};
  return { states: copies?.map(({ state }) => state), unsavedReleases };
}

const OVER = { states: [], unsavedReleases: ["a"] };
const KEPT = { states: ["ended"], unsavedReleases: undefined };

describe("a host whose disk takes no writes", () => {
  it("reports the end of a VM, but not as a stored release, and does not start it again", () => {
    const host = withFullDisk();
    end(host);
    host.assign([run()]);
    host.run(2_000_000);
    expect(reported(host)).toEqual(OVER);
    expect(host.reports.at(-1)?.records).toMatchObject([{ released: null }]);
    expect(host.kinds()).not.toContain("start-instance");
    host.failing.clear();
    host.run(30_000_000);
    expect(reported(host)).toEqual({ states: [], unsavedReleases: undefined });
    expect(host.reports.at(-1)?.records).toMatchObject([{ released: { to: null } }]);
  });

  it("reports it only once the VM's connections are reset", () => {
    const host = withFullDisk();
    host.held.add("reset-storage");
    end(host);
    expect(reported(host)).toEqual(KEPT);
  });

  it("reports it if the write hangs", () => {
    const host = running();
    host.held.add("save-records");
    end(host);
    expect(reported(host)).toEqual(KEPT);
    host.run(10_000_000);
    expect(reported(host)).toEqual(OVER);
  });

  it("goes on reporting it when the VM runs elsewhere", () => {
    const host = withFullDisk();
    end(host);
    host.assign([{ kind: "destroy", vm: "a", owner: 2, forget: true }]);
    host.run(1_000_000);
    expect(reported(host)).toEqual(OVER);
  });

  it("keeps a VM whose new disks only it knows", () => {
    const host = withFullDisk();
    const { definition } = recordAt(OURS);
    host.input({ kind: "define", record: { ...recordAt(OURS), definition: `${definition} with overlay` } });
    end(host);
    expect(reported(host)).toEqual(KEPT);
  });

  it.each([{ diskDoubts: { definition: "a", disks: [] } }, { overlayDirectories: ["/overlays"] }])(
    "keeps a VM if only it knows %j",
    (change) => {
      const host = withFullDisk();
      host.input({ kind: "define", record: { ...recordAt(OURS), ...change } });
      end(host);
      expect(reported(host)).toEqual(KEPT);
    },
  );

  it("keeps a VM that is to stay off after its guest's shutdown, until it is started", () => {
    const host = withFullDisk();
    const rules = [{ vm: "a", onShutdown: "stay-off" as const }];
    host.input({ kind: "config", config: { ...host.state.config, rules } });
    host.run(1_000_000);
    host.ends = { a: "shut-down" };
    end(host);
    expect(host.reasons).toContain("VM_STAYS_OFF");
    expect(reported(host)).toEqual(KEPT);
    host.input({ kind: "define", record: { ...recordAt(OURS), wanted: "running" } });
    host.run(1_000_000);
    expect(reported(host)).toEqual(OVER);
  });
});

describe("the master, when a VM has crashed on such a host", () => {
  function crashed() {
    const master = withRunningVm();
    const failures = [{ vm: "a", placement: OLD, code: receivedCode("VM_ENDED"), message: "It crashed." }];
    master.hosts.set(2, { copies: [], records: [record()], change: { failures, unsavedReleases: ["a"] } });
    master.answer(2);
    return master;
  }

  it("starts it elsewhere only after that host has accepted the withdrawal of its order, and names the disk", () => {
    const master = crashed();
    master.advance([1, 3], 2_000_000);
    expect([master.runsAt(), master.blockedFor()]).toEqual([[], "VM_FAILED"]);
    master.advance(ALL);
    expect(master.runsAt()).toEqual([1]);
    expect(master.recorded.find(({ code }) => code === "VM_FAILED")?.message).toEqual(
      mentioning("node 2", "crashed", "disk", "another host"),
    );
  });
});

it("gives a host with a full disk its VM with a local disk, and no other", () => {
  const master = new MasterBench();
  const released = { to: null };
  const records = [record({ storage: "local", released }), record({ vm: "b", released })];
  master.hosts.set(2, { copies: [], records, change: {} });
  master.unwell = [{ node: 2, writes: false }];
  master.replica();
  const placedOn = (vm: string) => master.state.masterState?.table[vm]?.state.owner;
  master.advance([1, 2, 3], 5_000_000);
  expect([placedOn("a"), placedOn("b")]).toEqual([2, expect.toBeOneOf([1, 3])]);
  expect(master.state.masterState?.table["a"]?.failures).toBe(0);
});
