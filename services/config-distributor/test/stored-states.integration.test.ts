/** Opens the files that each release's config-distributor has left behind. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createLogger } from "@quorate/runtime";
import { STORED_NODES, STORED_STATES, temporaryDirectory, unpackStoredState } from "@quorate/testing";
import { beforeAll, describe, expect, it } from "vitest";
import { InventoryStore } from "../src/inventory-store.ts";
import { RecordsFile } from "../src/records-file.ts";
import { RevisionStore } from "../src/revision-store.ts";
import { createRevisionTools } from "../src/revision-tools.ts";

const logger = createLogger({ service: "test", node: 2, level: "silent" });
const tools = createRevisionTools();

describe.each(STORED_STATES)("the disks of $release", (stored) => {
  let directory: string;

  beforeAll(() => {
    directory = temporaryDirectory();
    unpackStoredState(stored, directory);
    return () => rmSync(directory, { recursive: true });
  });

  describe.each(STORED_NODES)("on node %i", (node) => {
    const pathOf = (path: string) => join(directory, String(node), path);

    it("have a valid configuration, and its history", async () => {
      const where = { stateDir: pathOf("state"), configFile: pathOf("etc/cluster.conf") };
      const { store, revision } = await RevisionStore.open(where, tools, logger);
      expect(revision.ref).toMatchObject(stored.newest);
      expect(tools.read(revision.text, "running.conf")).toMatchObject({ ok: true });
      expect(store.history(100)).toHaveLength(stored.revisions[node] ?? 0);
    });

    it("have a replica of every VM's record and definition", () => {
      const { store, setAside } = InventoryStore.open(pathOf("state/inventory/inventory.db"));
      const records = store.records();
      const lacking = records.filter(({ record }) => store.definition(record.definition) === null);
      store.close();
      expect([setAside, lacking]).toEqual([null, []]);
      const vms = records.map(({ node: owner, record: { vm, wanted, prio } }) => ({
        vm,
        node: owner,
        wanted,
        prio,
      }));
      expect(vms.toSorted((one, other) => one.vm.localeCompare(other.vm))).toEqual(stored.vms);
    });

    it("have the cluster records, if that release kept them", () => {
      const file = new RecordsFile(pathOf("state/inventory/records.db"), logger);
      const { table } = file.load();
      file.close();
      const keys = [...(table?.entries.keys() ?? [])].filter((key) => key.startsWith("vm/"));
      expect(keys.toSorted()).toEqual(stored.hasClusterRecords ? stored.vms.map(({ vm }) => `vm/${vm}`) : []);
    });
  });
});
