import { createHash } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { vmSubject, QuorateError, type VmRecord, type VmReport, VmReportSchema } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { until } from "@quorate/testing";
import { afterEach, expect, it } from "vitest";
import { CLUSTER, ORIGINAL, TestCluster, type TestNode } from "./fixture.ts";

const WITH_VMS = `${ORIGINAL}machines {\n}\n`;
const XML = "<domain><name>vm1</name></domain>";
const DIGEST = createHash("sha256").update(XML).digest("hex");

let cluster: TestCluster | undefined;
const others: Bus[] = [];
const timers: NodeJS.Timeout[] = [];
afterEach(async () => {
  for (const timer of timers.splice(0)) clearInterval(timer);
  for (const bus of others.splice(0)) await bus.close();
  await cluster?.remove();
});

function record(vm: string, change: Partial<VmRecord> = {}): VmRecord {
  return {
    vm,
    placement: { term: 1, number: 5 },
    revision: 1,
    definition: DIGEST,
    memoryMib: 96,
    vcpus: 1,
    prio: 0,
    wanted: "running",
    storage: "shared",
    storages: [],
    gated: true,
    released: null,
    ...change,
  };
}

/** Stands in for a node's actuator: it publishes the given VM records repeatedly, and serves their definition. */
async function hostOf(node: TestNode): Promise<{ report(records: VmRecord[]): void }> {
  const bus = node.connect("host");
  others.push(bus);
  await until("the bus", () => bus.connected);
  bus.serve("failover-actuator", "machine-definition", ({ digest }) => {
    if (digest === DIGEST) return { xml: XML };
    throw new QuorateError("DEFINITION_MISSING", "None.", "None.");
  });
  let sequence = 0;
  let last: VmRecord[] = [];
  const report = () => {
    sequence += 1;
    const message: VmReport = {
      node: node.id,
      incarnation: 1,
      sequence,
      adopted: { term: 1, number: 1 },
      view: { term: 1, number: 1 },
      copies: [],
      records: last,
      failures: [],
      memoryMib: 1000,
      vcpus: 2,
      storageGone: [],
    };
    bus.publish(vmSubject(CLUSTER, node.id, "report"), VmReportSchema, message);
  };
  timers.push(setInterval(report, 100));
  return {
    report(records) {
      last = records;
      report();
    },
  };
}

async function recordsOn(node: TestNode): Promise<string[]> {
  const answer = await node.bus.request("config-distributor", "inventory", node.id, {}, 1000);
  if (!("records" in answer)) return [];
  return answer.records.map((each) => `${each.node} ${each.record.vm} ${each.record.wanted}`);
}

async function waitFor(what: string, node: TestNode, wanted: readonly string[]): Promise<void> {
  const began = performance.now();
  const isSo = async () => {
    try {
      return (await recordsOn(node)).join() === wanted.join();
    } catch (error) {
      // The distributor's request handlers are not registered on the bus yet.
      if (error instanceof QuorateError && error.code === "BUS_UNREACHABLE") return false;
      throw error;
    }
  };
  while (!(await isSo())) {
    if (performance.now() - began > 5000) throw new Error(`waited too long for: ${what}`);
  }
}

function definitionAt(node: TestNode) {
  return node.bus.request("config-distributor", "machine-definition", node.id, { digest: DIGEST }, 1000);
}

async function start(text: string, change?: (node: TestNode) => void): Promise<TestCluster> {
  cluster = await TestCluster.start([2, 4], (node) => {
    writeFileSync(join(node.stateDir, "config", "running.conf"), text);
    writeFileSync(node.configFile, text, { mode: 0o640 });
    change?.(node);
  });
  return cluster;
}

it("reaches every replicating node after each change, with the definitions", async () => {
  const { nodes } = await start(WITH_VMS);
  const [two, four] = nodes as [TestNode, TestNode];
  const hosts = [await hostOf(two), await hostOf(four)];
  hosts[0]?.report([record("vm1")]);
  hosts[1]?.report([record("vm2")]);
  for (const node of nodes) await waitFor("both", node, ["2 vm1 running", "4 vm2 running"]);
  for (let round = 0; round < 20; round++) {
    const wanted = round % 2 === 0 ? "stopped" : "running";
    hosts[0]?.report([record("vm1", { wanted, revision: round + 2 })]);
    await waitFor("the change", four, [`2 vm1 ${wanted}`, "4 vm2 running"]);
  }
  // The definition was replicated too, and remains available after its writer has died.
  let answer = await definitionAt(four).catch(() => null);
  const end = performance.now() + 3000;
  while (answer === null && performance.now() < end) answer = await definitionAt(four).catch(() => null);
  for (const bus of others.splice(0)) await bus.close();
  expect(await definitionAt(four)).toMatchObject({ xml: XML });
});

it("is not stored with replication off, and a request for it says so", async () => {
  const text = WITH_VMS.replace("prio: 99\n\t\treplication: on", "prio: 99\n\t\treplication: off");
  const { nodes } = await start(text);
  const [two, four] = nodes as [TestNode, TestNode];
  const host = await hostOf(two);
  host.report([record("vm1")]);
  await waitFor("the record", four, ["2 vm1 running"]);
  await expect(waitFor("it", two, ["-"])).rejects.toMatchObject({
    code: "REPLICA_OFF",
    hint: expect.stringContaining("replication: on"),
  });
  expect(existsSync(join(two.stateDir, "inventory"))).toBe(false);
});

it("does not exist without the section machines", async () => {
  const { nodes } = await start(ORIGINAL);
  const [two] = nodes as [TestNode, TestNode];
  await expect(waitFor("it", two, ["-"])).rejects.toMatchObject({ code: "REPLICA_OFF" });
});

it("is recreated when its file is damaged, and filled by the next reports", async () => {
  const path = (node: TestNode) => join(node.stateDir, "inventory", "inventory.db");
  const { nodes } = await start(WITH_VMS, (node) => {
    if (node.id !== 4) return;
    mkdirSync(join(node.stateDir, "inventory"));
    writeFileSync(path(node), "no database at all, but longer than a header of SQLite would be".repeat(20));
  });
  const [two, four] = nodes as [TestNode, TestNode];
  expect(existsSync(`${path(four)}.corrupt`)).toBe(true);
  await waitFor("nothing", four, []);
  const host = await hostOf(two);
  host.report([record("vm1")]);
  await waitFor("the record", four, ["2 vm1 running"]);
});
