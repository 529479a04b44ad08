import { HostNames, type Replication, replicatedStorage, type VmRecord } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { guardEntries, type GuardView } from "../src/guard-entries.ts";

const RECORD: VmRecord = {
  ...{
    vm: "web 1",
    placement: { term: 1, number: 1 },
    revision: 1,
    definition: "new",
    memoryMib: 96,
    vcpus: 1,
  },
  ...{ prio: 0, wanted: "running", storage: "shared", storages: [], gated: true, released: null },
};

/** The VM is on node 2. */
function entryOn(node: number, record: Partial<VmRecord> = {}, view: Partial<GuardView> = {}) {
  const hosts = new HostNames([2, 4, 8].map((id) => ({ id, name: `h${id}` })));
  const identityOf = (digest: string) => ({
    uuid: "u",
    userKey: "user",
    diskKeys: { onAllHosts: [digest], onItsHost: ["local"] },
  });
  const copyKeysOf = (paths: readonly string[]) => [...paths];
  const whole = { node, copyKeysOf, hosts, identityOf, replications: [], before: new Map(), ...view };
  return guardEntries([{ node: 2, record: { ...RECORD, ...record } }], whole)[0];
}

describe("a VM's entry in the start guard's list", () => {
  it("has its local disks only on its host, and the disks that it still runs with", () => {
    const started = { definition: "old", gated: true };
    expect(entryOn(2, { started })?.diskKeys).toEqual(["new", "old", "local"]);
    expect(entryOn(4, { started })?.diskKeys).toEqual(["new", "old"]);
  });

  it("has each host's own copy of a replicated disk", () => {
    const copies = [2, 4].map((node) => ({ node, paths: [`/copy/${node}`] }));
    const view = { replications: [{ id: "r1", copies } as Replication] };
    const keysOn = (node: number) => entryOn(node, { storages: [replicatedStorage("r1")] }, view)?.diskKeys;
    expect([keysOn(4), keysOn(8)]).toEqual([["new", "/copy/4"], ["new"]]);
  });

  it("keeps what an earlier process knew while the definition is missing", () => {
    const earlier = { name: "web 1", uuid: "earlier", isFree: false, text: "", diskKeys: ["key"] };
    const view = { identityOf: () => undefined, before: new Map([["web 1", earlier]]) };
    expect(entryOn(4, {}, view)).toMatchObject({ uuid: "earlier", diskKeys: ["key"] });
  });

  it("stays without a record only while the inventory may be incomplete", () => {
    const before = new Map([["db", { name: "db", uuid: "", isFree: false, text: "", diskKeys: [] }]]);
    expect(entryOn(4, {}, { before, partialInventory: [] })?.name).toBe("db");
    expect(entryOn(4, {}, { before })?.name).toBe("web 1");
  });

  it("frees an unprotected VM on its own host only", () => {
    const record = { unprotected: { revision: 1, stage: "open" as const } };
    expect([entryOn(2, record), entryOn(4, record), entryOn(2)].map((each) => each?.isFree)).toEqual([
      true,
      false,
      false,
    ]);
  });

  it("names the VM's host and a command that works", () => {
    expect(entryOn(4)?.text).toMatch(/on h2\..*: quorate vm move 'web 1' h4$/);
    expect(entryOn(4, { wanted: "stopped" })?.text).toMatch(/: quorate vm start 'web 1'$/);
    expect(entryOn(4, { storage: "local" })?.text).toMatch(/: quorate vm show 'web 1'$/);
  });
});
