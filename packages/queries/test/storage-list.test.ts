import { HostNames, type StorageProbes, type UsedStorage } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { StorageListSchema } from "../src/storage/schema.ts";
import { storageList } from "../src/storage/storage-list.ts";
import { reachText, storageNotes } from "../src/storage/texts.ts";
import { copy, replicated } from "./vm-fixture.ts";

const storage = (name: string, probes: string[]): UsedStorage => ({
  ...{ name, kind: "any", fencing: "lease", probes, vms: ["vm10", "vm2"] },
});
const catalog = (storages: UsedStorage[]) => ({
  ...{ storages, olderHosts: [], unreadVms: [] },
});
const probes = (answering: string[], gone: string[] = []): StorageProbes => ({
  answering,
  failing: gone.map((name) => ({ name, isGone: true, why: "refused" })),
});

describe("the list of storages", () => {
  it("never counts a dead host or a missing probe as reaching a storage", () => {
    const cannotProbe = { answering: [], failing: [{ name: "a", isGone: false, why: "no tool" }] };
    const byHost = [probes(["a"]), probes([], ["a"]), null, null, null, probes([]), cannotProbe];
    const list = storageList(
      catalog([storage("one", ["a"])]),
      new Map(byHost.map((each, index) => [index + 1, each])),
    );
    expect(StorageListSchema.parse(list)).toEqual(list);
    expect(list).toMatchObject({ silentHosts: [3, 4, 5], olderHosts: [] });
    expect(list.storages[0]).toMatchObject({
      vms: ["vm2", "vm10"],
      reach: { yes: [1], partly: [], no: [2], unknown: [3, 4, 5, 6, 7] },
      failures: [
        { probe: "a", nodes: [2], isGone: true, why: "refused" },
        { probe: "a", nodes: [7], isGone: false, why: "no tool" },
      ],
    });
  });

  it("tells the loss of one server from the loss of all", () => {
    const byHost = [probes(["a", "b"]), probes(["a"], ["b"]), probes([], ["a", "b"]), probes([], ["b"])];
    const { storages } = storageList(
      catalog([storage("two", ["a", "b"]), storage("unprobed", [])]),
      new Map(byHost.map((each, index) => [index + 1, each])),
    );
    expect(storages.map(({ reach }) => reach)).toEqual([
      { yes: [1], partly: [2], no: [3], unknown: [4] },
      null,
    ]);
  });

  it("shows the copies of replicated disks, which no host probes", () => {
    const replication = replicated("vm2", [copy(2, "current"), copy(4, "resyncing", { percent: 40 })]);
    const used = { ...storage(replication.storage, [replication.storage]), kind: "replicated", vms: ["vm2"] };
    const list = storageList(catalog([used]), new Map([2, 4, 8].map((node) => [node, probes([])])), [
      replication,
    ]);
    const hosts = new HostNames([]);
    expect(StorageListSchema.parse(list).storages.map((line) => reachText(line, hosts))).toEqual([
      "2, NOT 4",
    ]);
    expect(storageNotes(list, hosts)).toEqual(["The copy of vm2 on node 4 is resyncing (40 %)."]);
  });
});
