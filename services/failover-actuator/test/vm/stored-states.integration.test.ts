/** Opens the files that each release's failover-actuator has left behind. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createLogger, refusedStateFiles } from "@quorate/runtime";
import { STORED_NODES, STORED_STATES, temporaryDirectory, unpackStoredState } from "@quorate/testing";
import { beforeAll, describe, expect, it } from "vitest";
import { Baselines } from "../../src/vm/domains/baselines.ts";
import { RecordStore } from "../../src/vm/inventory/record-store.ts";

const logger = createLogger({ service: "test", node: 2, level: "silent" });

describe.each(STORED_STATES)("the disks of $release", (stored) => {
  let directory: string;

  beforeAll(() => {
    directory = temporaryDirectory();
    unpackStoredState(stored, directory);
    return () => rmSync(directory, { recursive: true });
  });

  it.each(STORED_NODES)("have the records, definitions and baselines of the VMs on node %i", async (node) => {
    const stateDir = join(directory, String(node), "state");
    const vms = stored.vms.filter((each) => each.node === node);
    const store = new RecordStore(stateDir);
    await store.beginIncarnation(logger).written;
    const { records } = store.readRecords(logger).inventory;
    expect(records).toMatchObject(vms.map(({ vm, wanted, prio }) => ({ vm, wanted, prio })));
    for (const { vm, definition } of records)
      expect(await store.readDefinition(definition)).toContain(`<name>${vm}</name>`);
    expect(refusedStateFiles(join(stateDir, "machines"))).toEqual([]);

    const baselines = new Baselines(stateDir);
    await baselines.load();
    const withBaseline = [...baselines.all.values()].map(({ vm }) => vm);
    expect(withBaseline.toSorted()).toEqual(stored.hasBaselines ? vms.map(({ vm }) => vm) : []);
  });
});
