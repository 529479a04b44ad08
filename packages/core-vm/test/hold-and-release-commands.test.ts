import { replicatedStorage, type VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { endsHold, type HoldFacts, refuseToHold } from "../src/commands/hold.ts";
import {
  dependenciesAfterRelease,
  processToHandBack,
  recordToHandBack,
  refuseToHandBack,
  type HandBackFacts,
  undoneRelease,
} from "../src/commands/hand-back.ts";
import { MasterBench, record } from "./support/master-bench.ts";

const STOPPED: Partial<VmRecord> = { wanted: "stopped", released: { to: null } };
const HOLD = { id: "first", node: 2 };
/** Node 3 has not reported. */
const PEERS = { nodes: [2, 3], reports: { 2: {} } };

const refusal = (code: string, hint: string) => expect.objectContaining({ code, hint: mentioning(hint) });

describe("vm hold", () => {
  const replications = new Map([["r", { copies: [{ node: 2 }, { node: 3 }] }]]);
  const replicated = { storages: [replicatedStorage("r")] };
  const hold = (change: Partial<VmRecord>, facts: Partial<HoldFacts>) => () =>
    refuseToHold(
      { node: 2, record: record({ ...STOPPED, ...change }) },
      { node: 1, replications, isFirmwareUnsaved: false, ...facts },
    );

  it("begins on any host that has the disks", () => {
    expect(hold({}, {})).not.toThrow();
    expect(hold({ storage: "local" }, { node: 2 })).not.toThrow();
    expect(hold(replicated, { node: 3 })).not.toThrow();
  });

  it.each<[Partial<VmRecord>, Partial<HoldFacts>, string, string]>([
    [{ hold: HOLD }, {}, "MACHINE_BUSY", "vm hold --end a"],
    [{ wanted: "running" }, {}, "MACHINE_BUSY", "vm stop --wait a"],
    [{}, { isFirmwareUnsaved: true }, "FIRMWARE_STATE_UNAVAILABLE", "node 2"],
    [{ storage: "local" }, {}, "USAGE", "node 2"],
    [replicated, {}, "USAGE", "node 3"],
  ])("is refused for %j and %j", (change, facts, code, hint) => {
    expect(hold(change, facts)).toThrow(refusal(code, hint));
  });

  it("names the right host if a definition has made the disk local while it waited", () => {
    const master = new MasterBench();
    const held = record({ ...STOPPED, storage: "local", hold: { id: "first", node: 3 } });
    master.hosts.set(2, { copies: [], records: [held], change: {} });
    master.replica();
    master.advance([1, 2, 3]);
    expect(master.orderTo(3)).toBeUndefined();
    expect(master.state.blocked["a"]?.message).toEqual(mentioning("local disk on node 2"));
  });

  it("does not end the hold of another command", () => {
    expect(["first", null, "second"].map((id) => endsHold(record({ hold: HOLD }), id))).toEqual([
      true,
      true,
      false,
    ]);
    expect(endsHold(record(), null)).toBe(false);
  });
});

describe("vm release", () => {
  const release = (change: Partial<VmRecord>, facts: Partial<HandBackFacts>) => () =>
    refuseToHandBack(record(change), {
      uuid: "its-uuid",
      peers: PEERS,
      hasSavedState: false,
      watchdogVms: [],
      ...facts,
    });
  const leftovers = [{ vm: "a" }];

  it.each([{}, STOPPED])("takes a VM that runs or is stopped: %j", (change) => {
    expect(release(change, {})).not.toThrow();
  });

  it.each<Partial<VmRecord>>([STOPPED, { unprotected: { revision: 1, stage: "open" } }])(
    "takes a VM that is stopped or unprotected beside one that relies on the watchdog: %j",
    (change) => {
      expect(release(change, { watchdogVms: ["b"] })).not.toThrow();
    },
  );

  it.each<[Partial<VmRecord>, Partial<HandBackFacts>, string, string]>([
    [{ ...STOPPED, hold: HOLD }, {}, "MACHINE_BUSY", "vm hold --end a"],
    [{ wanted: "stopped" }, {}, "MACHINE_BUSY", "vm show a"],
    [{ ...STOPPED, wanted: "running" }, {}, "MACHINE_BUSY", "vm show a"],
    [{}, { peers: { nodes: [2], reports: { 2: { leftovers } } } }, "UNSAFE", "its-uuid"],
    [STOPPED, { hasSavedState: true }, "MACHINE_BUSY", "virsh start a"],
    [STOPPED, { clash: { what: "a free name", remedy: "Rename it." } }, "MACHINE_EXISTS", "Rename it."],
    [{}, { watchdogVms: ["a"] }, "MACHINE_BUSY", "quorate vm stop --wait a"],
    [{}, { watchdogVms: ["b", "old db"] }, "MACHINE_BUSY", "quorate vm stop --wait b 'old db'"],
  ])("is refused for %j and %j", (change, facts, code, hint) => {
    expect(release(change, facts)).toThrow(refusal(code, hint));
  });

  it("takes only a managed or released VM of this host", () => {
    const take =
      (change: Partial<VmRecord>, node = 1) =>
      () =>
        recordToHandBack("a", { node, record: record(change) }, 1);
    expect(take({ wanted: "undefined", handedBack: { process: null } })).not.toThrow();
    expect(take({ wanted: "undefined" })).toThrow(refusal("MACHINE_UNKNOWN", "vm list"));
    expect(take({}, 2)).toThrow(refusal("MACHINE_BUSY", "vm show a"));
  });

  it("hands back no process that the host does not know as the VM's", () => {
    expect(processToHandBack(record(STOPPED), "7", undefined)).toBeNull();
    expect(() => processToHandBack(record(), "7", undefined)).toThrow(refusal("MACHINE_BUSY", "vm show a"));
  });

  it("is undone only while the released process runs", () => {
    const released = record({ wanted: "undefined", handedBack: { process: "7" } });
    expect(undoneRelease(released, false)).toStrictEqual({ wanted: "running", handedBack: undefined });
    expect(() => undoneRelease(released, true)).toThrow(refusal("MACHINE_BUSY", "vm adopt a"));
    expect(() => undoneRelease(record(), false)).toThrow(refusal("MACHINE_BUSY", "vm adopt a"));
  });

  it("names the NFS client only for a running VM, and a SAN's volume always", () => {
    const images = [
      { kind: "file", source: "/a", storage: { kind: "nfs", fencing: "gate", appearsAtStart: false } },
      { kind: "block", source: "/b", storage: { kind: "san", fencing: "storage", appearsAtStart: true } },
    ];
    expect(dependenciesAfterRelease([{ images }], true).dependsOn).toEqual(["nfs-client", "reservation"]);
    expect(dependenciesAfterRelease([{ images }], false)).toEqual({
      dependsOn: ["reservation"],
      volumes: ["/b"],
    });
  });
});
