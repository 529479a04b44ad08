import {
  type ClusterConfig,
  type Peer,
  type PeersMessage,
  receivedCode,
  type Replication,
  replicatedStorage,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { lacksRingZero, planCutOff, shouldWithdraw, useOfCopy } from "../src/index.ts";
import { createReplicationState, factsOf, type SeenCopy } from "../src/replication/state.ts";
import { type HostBench, running } from "./support/host-bench.ts";
import { emptyReport, instance, type MasterBench, withRunningVm } from "./support/master-bench.ts";

const SECOND_US = 1_000_000;
const ALL = [1, 2, 3];

/** Node 1's view of its peers, each with the rings that work. */
function seeing(rings: Record<number, number[]>): PeersMessage {
  const peers = Object.entries(rings).map(
    ([node, working]): Peer => ({
      ...{
        node: Number(node),
        state: working.length === 0 ? "failed" : "joined",
        sinceUs: 1,
        lastHeardUs: 1,
      },
      ...{
        bootId: null,
        incarnation: 1,
        config: null,
        reason: { code: receivedCode("JOINED"), message: "" },
      },
      links: [0, 1].map((ring) => {
        const works = working.includes(ring);
        return { ring, hears: works, heard: works, lossPercent: 0 };
      }),
    }),
  );
  return { stampUs: 1, node: 1, bootId: "0123456789abcdef", incarnation: 1, patience: 1, peers };
}

function voters(count: number): ClusterConfig {
  const nodes = Array.from({ length: count }, (_, index) => ({ id: index + 1, prio: 1, votes: 1 }));
  return { tokenMs: 1000, totalVotes: count, nodes } as ClusterConfig;
}

function loseRingZero(bench: HostBench, gone: string[] = []): void {
  bench.input({ kind: "network", gone, cutOff: gone.length > 0 ? { a: gone } : {}, withoutRingZero: true });
}

describe("a host", () => {
  it.each([
    ["reaches both others only on ring 1", { 2: [1], 3: [1] }, true],
    ["reaches one other on ring 0", { 2: [0, 1], 3: [1] }, false],
    ["reaches nobody", { 2: [], 3: [] }, false],
    ["has lost ring 1", { 2: [0], 3: [0] }, false],
  ])("that %s lacks ring 0: %j, %s", (_name, rings, lacks) => {
    expect(lacksRingZero(seeing(rings), voters(3))).toBe(lacks);
  });

  it("that reaches only the witness lacks ring 0 if it has lost a cable", () => {
    const config = { ...voters(2), totalVotes: 3, witness: { id: 3 } } as ClusterConfig;
    expect(lacksRingZero(seeing({ 2: [1], 3: [0] }), config)).toBe(false);
    expect(lacksRingZero(seeing({ 2: [1], 3: [0] }), config, true)).toBe(true);
  });

  it("reports at once that it lacks ring 0, and that a VM is not served", () => {
    const bench = running();
    loseRingZero(bench);
    bench.input({ kind: "storage", gone: ["san"] });
    bench.input({ kind: "unserved", vms: ["a"] });
    expect(bench.reports.at(-1)).toMatchObject({ withoutRingZero: true, copies: [{ unserved: true }] });
    expect(bench.reports.at(-1)?.copies[0]?.stranded).toBeUndefined();
  });
});

describe("a host without ring 0", () => {
  function withdraws(
    change: Partial<VmRecord>,
    other: Partial<VmReport> = {},
    neighbour?: "served" | "unserved",
  ): boolean {
    const bench = running();
    loseRingZero(bench);
    bench.input({ kind: "storage", gone: ["san"] });
    if (neighbour === "unserved") bench.input({ kind: "unserved", vms: ["b"] });
    const { a } = bench.state.vms;
    if (a?.record == null) throw new Error("the VM runs");
    const vms = { a: { ...a, record: { ...a.record, ...change } } };
    if (neighbour !== undefined)
      Object.assign(vms, { b: { ...a, vm: "b", record: { ...a.record, vm: "b", storages: ["san"] } } });
    const host = { ...bench.state, vms, active: Object.keys(vms) };
    return shouldWithdraw(host, seeing({ 2: [1], 3: [] }), { 2: { ...emptyReport(2), ...other } });
  }
  const ON_SAN = { fencedByStorage: true } as const;

  it("withdraws for a VM on a SAN that it has lost and another host reaches", () => {
    expect(withdraws(ON_SAN)).toBe(true);
    expect(withdraws(ON_SAN, {}, "unserved")).toBe(true);
    expect(withdraws({ gated: false })).toBe(true);
  });

  it("stays if the VM can be destroyed, another VM is healthy, or no other host is better off", () => {
    expect(withdraws({})).toBe(false);
    expect(withdraws(ON_SAN, {}, "served")).toBe(false);
    expect(withdraws(ON_SAN, { storageGone: ["san"] })).toBe(false);
    expect(withdraws(ON_SAN, { withoutRingZero: true })).toBe(false);
  });
});

describe("a replicated VM on a host without ring 0", () => {
  const ID = "0000abcd";
  const copy = (node: number) => ({ id: `copy${node}`, node, stage: "created", isCurrent: true });

  function useOn(bench: HostBench, { isPeerUsable = true, goneThere = [] as string[] } = {}) {
    const copies = createReplicationState({ node: 1, tokenUs: SECOND_US });
    Object.assign(factsOf(copies, ID), {
      record: { id: ID, epoch: 1, copies: [copy(1), copy(2)] } as Replication,
      seen: { copy: "copy1", epoch: 1, isPrimary: true } as SeenCopy,
    });
    const peer = { replication: ID, copy: "copy2", state: "current", isUsable: isPeerUsable } as const;
    copies.peers = {
      2: { [ID]: { ...peer, stamp: null, isPrimary: false, connection: "connecting", goesDown: false } },
    };
    const sources = {
      ...{ numberOf: () => 7, storagesOf: () => [replicatedStorage(ID)], vmOf: () => "a" },
      ...{ isSwitching: () => false, isAborted: () => false, networksGoneAt: () => goneThere },
    };
    return useOfCopy({ host: bench.state, copies }, { id: ID, vmNumber: 7 }, sources, bench.nowUs);
  }

  it("goes on with one copy as soon as its bridge is known to work", () => {
    const bench = running();
    loseRingZero(bench);
    expect(useOn(bench)).toBe("unconfirmed");
    bench.run(0.7 * SECOND_US);
    expect(useOn(bench)).toBe("owner");
  });

  it("does not outdate the other copy while it is cut off, for as long as it may be restarted there", () => {
    const bench = running();
    loseRingZero(bench, ["vmbr0"]);
    bench.run(29 * SECOND_US);
    expect(useOn(bench)).toBe("unconfirmed");
    expect(useOn(bench, { isPeerUsable: false })).toBe("owner");
    expect(useOn(bench, { goneThere: ["vmbr0"] })).toBe("owner");
    bench.run(2 * SECOND_US);
    expect(useOn(bench)).toBe("owner");
  });
});

describe("a master", () => {
  const WITHOUT_BRIDGE = { networkGone: ["vmbr0"], withoutRingZero: true };

  function withLoss(
    report: Partial<VmReport>,
    loss: Parameters<typeof instance>[0],
    record: Partial<VmRecord> = {},
  ): MasterBench {
    const master = withRunningVm(record, { relocateAfterUs: 10 * SECOND_US });
    master.advance(ALL, 8 * SECOND_US);
    Object.assign(master.hosts.get(2) ?? {}, { copies: [instance(loss)], change: report });
    return master;
  }

  function secondsUntilKilled(master: MasterBench): number | null {
    for (let seconds = 1; seconds <= 40; seconds += 1) {
      master.advance(ALL);
      if (master.orderTo(2)?.kind === "destroy") return seconds;
    }
    return null;
  }

  /** No host can receive a live migration of the VM. */
  function withoutLiveMigration(master: MasterBench): MasterBench {
    master.input({ kind: "lacks", lacks: { a: [{ what: "a device", nodes: [1, 3], only: "live" }] } });
    return master;
  }

  it("counts the time in which the host has noticed its storage's silence towards relocate_after", () => {
    const loss = { storageGone: ["san"], withoutRingZero: true };
    expect(secondsUntilKilled(withLoss(loss, { unserved: true }))).toBe(6);
    expect(secondsUntilKilled(withLoss({ storageGone: ["san"] }, { unserved: true }))).toBeNull();
  });

  it("restarts a VM that is cut off and cannot be migrated after relocate_after, and says why", () => {
    const master = withoutLiveMigration(withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] }));
    expect(secondsUntilKilled(master)).toBe(11);
    const reason = master.recorded.find(({ code }) => code === "VM_STRANDED");
    expect(reason?.message).toEqual(mentioning("vmbr0", "ring 0"));
  });

  it("shuts a VM down for its move only after relocate_after, and gives that until storage_patience", () => {
    const master = withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] }, { move: "restart" });
    expect(planCutOff(master.state, { node: 2, device: "vmbr0", vms: ["a"] }, master.nowUs).left).toEqual([]);
    master.advance(ALL, 10 * SECOND_US);
    expect(master.codes).not.toContain("VM_RESTARTING");
    master.advance(ALL);
    expect(master.codes).toContain("VM_RESTARTING");
    expect(secondsUntilKilled(master)).toBe(20);
  });

  it("restarts none on a host that has ring 0, and none that is not gated", () => {
    const withRing = withLoss({ networkGone: ["vmbr0"] }, { cutOff: ["vmbr0"] });
    expect(secondsUntilKilled(withoutLiveMigration(withRing))).toBeNull();
    const ungated = withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] }, { gated: false });
    expect(secondsUntilKilled(withoutLiveMigration(ungated))).toBeNull();
  });

  it("migrates nothing while a common outage begins, nor for relocate_after once the others have ring 0 again", () => {
    const master = withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] });
    const after = (seconds: number, changes: Record<number, Partial<VmReport>>) => {
      for (const [node, change] of Object.entries(changes))
        Object.assign(master.hosts.get(Number(node)) ?? {}, { change });
      master.advance(ALL, seconds * SECOND_US);
      return master.codes.filter((code) => code === "VM_MOVING" || code === "VM_STRANDED");
    };
    expect(after(2, { 1: WITHOUT_BRIDGE })).toEqual([]);
    expect(after(20, { 3: WITHOUT_BRIDGE })).toEqual([]);
    // Node 3 has a carrier, but reaches nobody.
    expect(after(20, { 3: { withoutRingZero: true } })).toEqual([]);
    expect(after(9.9, { 1: {}, 3: {} })).toEqual([]);
    expect(after(0.5, {})).toEqual(["VM_MOVING"]);
  });

  it("begins the wait when another host has the bridge again", () => {
    const master = withoutLiveMigration(withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] }));
    for (const node of [1, 3]) Object.assign(master.hosts.get(node) ?? {}, { change: WITHOUT_BRIDGE });
    expect(secondsUntilKilled(master)).toBeNull();
    Object.assign(master.hosts.get(3) ?? {}, { change: {} });
    expect(secondsUntilKilled(master)).toBe(11);
  });

  it("does not try to migrate a replicated VM, which it restarts on the other copy", () => {
    const storages = [replicatedStorage("0000abcd")];
    const master = withLoss(WITHOUT_BRIDGE, { cutOff: ["vmbr0"] }, { storages });
    const copy = {
      replication: "0000abcd",
      copy: "c",
      state: "current",
      isUsable: true,
      stamp: null,
    } as const;
    const diskCopies = [{ ...copy, isPrimary: false, connection: "connecting" as const }];
    Object.assign(master.hosts.get(3) ?? {}, { change: { diskCopies } });
    Object.assign(master.hosts.get(2) ?? {}, { change: { ...WITHOUT_BRIDGE, diskCopies } });
    expect(secondsUntilKilled(master)).toBe(11);
    expect(master.orderTo(2)).toMatchObject({ owner: 3 });
    expect(master.codes).not.toContain("VM_MOVING");
  });
});
