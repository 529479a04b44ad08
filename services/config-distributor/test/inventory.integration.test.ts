import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { VmReportSchema, vmSubject } from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";
import { type Bus, createLogger } from "@quorate/runtime";
import { freePort } from "@quorate/runtime/test/free-port";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { RecordReplica } from "../src/inventory.ts";
import { CLUSTER, ORIGINAL, TestNode } from "./fixture.ts";
import { record, report } from "./reports.ts";

const WITH_VMS = hostConfig(`${ORIGINAL}machines {\n}\n`, "cluster.conf");
const WITHOUT_VMS = hostConfig(ORIGINAL, "cluster.conf");
const MINUTE_MS = 60_000;

let node: TestNode;
let bus: Bus;
let inventory: RecordReplica;
let path = "";
let errorCount = 0;

beforeEach(async () => {
  node = new TestNode(2, await freePort());
  await node.startNats(await freePort(), []);
  path = join(node.stateDir, "inventory", "inventory.db");
  bus = node.connect("config-distributor");
  await until("the bus", () => bus.connected);
  const logger = createLogger({ service: "config-distributor", node: 2, level: "silent" });
  errorCount = 0;
  logger.error = () => void (errorCount += 1);
  inventory = new RecordReplica(bus, node.stateDir, logger);
  await bus.barrier();
});

afterEach(async () => {
  vi.useRealTimers();
  inventory.close();
  await bus.close();
  await node.remove();
});

const replica = () => node.bus.request("config-distributor", "inventory", 2, {}, MINUTE_MS);

async function publishReport(sequence: number): Promise<void> {
  await bus.barrier();
  node.bus.publish(vmSubject(CLUSTER, 4, "report"), VmReportSchema, report(4, sequence, [record("a")]));
  await node.bus.barrier();
}

describe("a replica that cannot be opened", () => {
  /** Fails to open the replica for a minute, runs `meanwhile`, and waits another minute with a working disk. */
  function failAndRecover(meanwhile: () => void): void {
    // SQLite fails to create its log here, as on a full disk.
    mkdirSync(`${path}-wal`, { recursive: true });
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    inventory.configure(WITH_VMS);
    vi.advanceTimersByTime(MINUTE_MS);
    expect(errorCount).toBeGreaterThan(1);
    meanwhile();
    rmSync(`${path}-wal`, { recursive: true });
    vi.advanceTimersByTime(MINUTE_MS);
    vi.useRealTimers();
  }

  it("is opened when the disk works again, without a change of the configuration", async () => {
    failAndRecover(() => {});
    await publishReport(1);
    expect((await replica()).records).toMatchObject([{ node: 4, record: { vm: "a" } }]);
  });

  it.each([
    ["VM management was switched off", () => inventory.configure(WITHOUT_VMS)],
    ["the service has stopped", () => inventory.close()],
  ])("stays closed if %s meanwhile", async (_, meanwhile) => {
    failAndRecover(meanwhile);
    await expect(replica()).rejects.toMatchObject({ code: "REPLICA_OFF" });
  });
});

it("survives a failed write to the replica, and stores the next report", async () => {
  inventory.configure(WITH_VMS);
  const rival = new DatabaseSync(path);
  onTestFinished(() => rival.close());
  rival.exec("BEGIN EXCLUSIVE");
  await publishReport(1);
  expect((await replica()).records).toEqual([]);
  expect(errorCount).toBe(1);
  rival.exec("ROLLBACK");
  await publishReport(2);
  expect((await replica()).records).toMatchObject([{ node: 4, record: { vm: "a" } }]);
});
