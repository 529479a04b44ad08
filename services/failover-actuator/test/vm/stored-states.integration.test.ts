/** Opens the files that each release's failover-actuator has left behind. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createLogger, refusedStateFiles, writeStateFile } from "@quorate/runtime";
import { STORED_NODES, STORED_STATES, temporaryDirectory, unpackStoredState } from "@quorate/testing";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { Baselines } from "../../src/vm/domains/baselines.ts";
import { RecordStore } from "../../src/vm/inventory/record-store.ts";
import { recordOf } from "./support/idle-loop.ts";

const logger = createLogger({ service: "test", node: 2, level: "silent" });

it("reads the forgotten VMs that 1.1.0 has stored apart from the other records", async () => {
  const stateDir = temporaryDirectory();
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const store = new RecordStore(stateDir);
  const [kept, forgotten] = [recordOf("web"), recordOf("Home Server", { wanted: "undefined" })];
  await writeStateFile(join(stateDir, "machines/records.state"), { records: [kept], forgotten: [forgotten] });
  expect(store.readRecords(logger)).toEqual({ inventory: { records: [kept, forgotten] }, lost: false });
});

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
