import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER, VmIncarnationFileSchema } from "@quorate/contracts";
import { stageOfPort } from "@quorate/host";
import { readStateFile, writeStateFile } from "@quorate/runtime";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DISK_BYTES, MemoryDrbd } from "./support/memory-drbd.ts";
import { configFor, localDefinitionOf, type VmHost, VMS_CONFIG, VmSite } from "./support/vm-site.ts";

const SERVICE = "failover-actuator";
const LIMIT_MS = 20_000;

let site: VmSite;
let first: VmHost;
let second: VmHost;
let disks: [MemoryDrbd, MemoryDrbd];

const described = async (host: VmHost) => (await host.ask()).replicated?.[0];
const details = () => [...first.logged.slice(-15), ...second.logged.slice(-15)].join("\n");

async function untilState(state: string): Promise<void> {
  for (const host of [first, second]) {
    const isReached = async () => {
      const { verification, copies = [] } = (await described(host)) ?? {};
      const areCurrent = copies.length === 2 && copies.every((copy) => copy.state === "current");
      return areCurrent && verification?.state === state && verification.progress === undefined;
    };
    await until(`the copies are ${state}`, isReached, { intervalMs: 20, details });
  }
}

const verify = () => second.bus.request(SERVICE, "machine-verify", 4, { vm: "vm1" }, LIMIT_MS);
const repair = (keep: number, isDryRun = false) =>
  first.bus.request(SERVICE, "machine-repair", 2, { vm: "vm1", keep, isDryRun }, LIMIT_MS);

/** Returns the host that the master has chosen. */
async function start(): Promise<VmHost> {
  // A lease that lapsed on a busy computer would end the VM. The set-up is faster with a short one.
  for (const host of [first, second]) {
    host.config = { ...host.config, tokenMs: 3000 };
    await host.controller.configure(host.config);
  }
  await first.setDesired("vm1", "running");
  await until("vm1 runs", () => [first, second].some((host) => host.state("vm1") === "running"), { details });
  return first.state("vm1") === "running" ? first : second;
}

/** Stores the host's incarnation as an earlier version does, and starts this one again. */
async function goBackAndUpgrade(host: VmHost): Promise<void> {
  await host.controller.close();
  const path = join(host.stateDir, "machines", "life.state");
  await writeStateFile(path, { incarnation: readStateFile(path, VmIncarnationFileSchema)?.incarnation });
  await host.open();
}

beforeEach(async () => {
  site = new VmSite();
  await site.start();
  disks = [new MemoryDrbd(), new MemoryDrbd()];
  [disks[0].peer, disks[1].peer] = [disks[1], disks[0]];
  const config = configFor([2, 4]);
  [first, second] = [await site.host(2, config, disks[0]), await site.host(4, config, disks[1])];
  for (const host of [first, second]) host.publishQuorum({ leader: 2, members: [2, 4] });
  await until("both hosts report", () =>
    [first, second].every(({ components }) => Object.keys(components.vmLoop.cluster.reports).length === 2),
  );
  const xml = localDefinitionOf("vm1", 1).replace("<source file", "<driver type='qcow2'/>$&");
  await first.bus.request(SERVICE, "machine-define", 2, { xml, prio: null, wanted: "stopped" }, LIMIT_MS);
  await first.bus.request(SERVICE, "machine-replicate", 2, { vm: "vm1", isDryRun: false }, LIMIT_MS);
  await untilState("new");
});
afterEach(() => site.remove());

describe("the copies of a replicated VM", () => {
  it("get a new secret when a host's key is replaced", async () => {
    const before = disks[0].secret;
    expect(disks[1].secret).toBe(before);
    for (const host of [first, second]) {
      const nodes = host.config.nodes.map((node) => ({ ...node, keys: [`key-${node.id}`] }));
      host.config = { ...host.config, nodes };
      await host.controller.configure(host.config);
    }
    const areReplaced = () => {
      for (const host of [first, second]) host.components.replicated.copies.input({ kind: "changed" });
      return disks.every(({ secret }) => secret !== before);
    };
    await until("both have another secret", areReplaced, { details });
    expect(disks[1].secret).toBe(disks[0].secret);
    expect(disks[0].isConnected).toBe(true);
  });

  it("are encrypted with keys that the hosts agree on, unless that is switched off or a downgrade is announced", async () => {
    const untilStage = (stage: string, keys: number) => {
      const isReached = () => {
        for (const host of [first, second]) host.components.replicated.encryption.start();
        return disks.every(({ ipsec }) => stageOfPort(ipsec, 17_400) === stage && ipsec.keys.length === keys);
      };
      return until(`both are at the stage ${stage}`, isReached, { intervalMs: 20, details });
    };
    const secretsOf = ({ ipsec }: MemoryDrbd) => new Set(ipsec.keys.map(({ secret }) => secret));
    await untilStage("required", 2);
    const before = secretsOf(disks[0]);
    expect(before.size).toBe(2);
    expect(secretsOf(disks[1])).toEqual(before);
    const markers = [first, second].map(({ stateDir }) => join(stateDir, CLEAR_REPLICATION_MARKER));
    for (const marker of markers) writeFileSync(marker, "");
    await untilStage("clear", 0);
    const inClear = expect.objectContaining({ code: "DISK_ENCRYPTION_FAILED", message: mentioning("1.1.0") });
    expect((await first.ask()).problems).toContainEqual(inClear);
    for (const marker of markers) rmSync(marker);
    await untilStage("required", 2);
    expect((await first.ask()).problems).not.toContainEqual(inClear);
    expect(secretsOf(disks[0]).isDisjointFrom(before)).toBe(true);
    for (const host of [first, second]) {
      host.config = { ...host.config, machines: { ...VMS_CONFIG, replicationEncryption: "off" } };
      await host.controller.configure(host.config);
    }
    await untilStage("clear", 0);
  });

  it("stay as they are when a difference is found, until the operator names the one to keep", async () => {
    await expect(repair(2)).rejects.toMatchObject({ hint: mentioning("quorate vm verify vm1") });
    disks[0].disk.write("kept", 8192);
    await verify();
    await untilState("different");
    await second.restart();
    await untilState("different");
    await expect(repair(8)).rejects.toMatchObject({ code: "USAGE" });
    expect(await repair(2, true)).toMatchObject({ node: 4, found: { differingBytes: 4096 } });
    expect(disks[1].disk.includes("kept")).toBe(false);
    const { savedIn } = await repair(2);
    await untilState("equal");
    expect(disks.map(({ disk }) => disk.indexOf("kept"))).toEqual([8192, 8192]);
    expect([...disks[1].saved]).toEqual([[`${savedIn}/vda-8192`, Buffer.alloc(4096)]]);
  });

  it("are connected again when a repair ends, although the hosts' reports lag behind", async () => {
    disks[0].disk.write("kept", 8192);
    await verify();
    await untilState("different");
    const catchUps = disks.map((disk) => disk.delayInspections());
    const { replication } = await repair(2);
    const end = () => second.components.replicated.jobs.endOf(replication);
    await until("the repair has ended or waits", () => end() !== undefined || disks[1].refusals > 0);
    expect(disks[1].disk.indexOf("kept")).toBe(8192);
    expect(end()).toBeUndefined();
    for (const catchUp of catchUps) catchUp();
    await untilState("equal");
  });

  it("stay connected when Quorate stops, unless its host shuts down", async () => {
    await second.controller.close();
    expect(disks[1].isConnected).toBe(true);
    await second.open();
    await untilState("new");
    second.libvirt.isHostStopping = true;
    await second.controller.close();
    expect(disks[1].isConnected).toBe(false);
  });

  it("are compared unasked once an earlier version has run on a host, but not after a mere restart", async () => {
    disks[1].disk.write("damaged", 0);
    await second.restart();
    await untilState("new");
    await goBackAndUpgrade(second);
    await untilState("different");
    expect(first.logged).toContainEqual(mentioning("COPIES_DIFFERENT", "vm1"));
  });

  it("are compared unasked when verify_days have passed", async () => {
    for (const { config, controller } of [first, second])
      await controller.configure({ ...config, machines: { ...VMS_CONFIG, verifyDays: 1e-9 } });
    await untilState("equal");
    expect([...first.logged, ...second.logged]).toContainEqual(mentioning("COPIES_EQUAL", "vm1"));
  });

  it("are not called equal while a block cannot be read, and their comparison can be cancelled", async () => {
    disks[1].isUnreadable = true;
    const { replication, node } = await verify();
    const ask = (cancels: boolean) =>
      first.bus.request(SERVICE, "replication-verification", node, { replication, cancels }, LIMIT_MS);
    expect((await ask(false)).progress).toMatchObject({ percent: 0 });
    expect(await ask(true)).toEqual({ ok: true });
    await untilState("new");
  });
});

describe("the leaked clusters of a replicated qcow2 image", () => {
  it("are freed before a start if the copies are equal", async () => {
    const { replication } = await verify();
    await untilState("equal");
    expect((await start()).drbd?.freed).toEqual([`/dev/quorate/${replication}-0`]);
  });

  it("stay if the copies differ", async () => {
    disks[1].disk.write("damaged", 0);
    await verify();
    await untilState("different");
    expect((await start()).drbd?.freed).toEqual([]);
  });

  it("stay if the copies are unverified", async () => {
    // Otherwise the comparison that follows the upgrade would verify them.
    disks[0].isUnreadable = true;
    await Promise.all([first, second].map(goBackAndUpgrade));
    expect((await start()).drbd?.freed).toEqual([]);
  });
});

it("vm grow says that the new size stays recorded if a copy cannot be extended", async () => {
  const owner = await start();
  await until(
    "the copy is reported as primary",
    () => owner.components.vmLoop.cluster.reports[owner.id]?.diskCopies?.[0]?.isPrimary === true,
  );
  disks[1].isFull = true;
  const request = { vm: "vm1", target: "vda", sizeBytes: 2 * DISK_BYTES, isDryRun: false };
  await expect(first.bus.request(SERVICE, "machine-grow", owner.id, request, LIMIT_MS)).rejects.toMatchObject(
    {
      code: "TOOL_FAILED",
      message: mentioning("No space left", "vda", "recorded"),
      hint: mentioning("repeat"),
    },
  );
  await first.components.records.prepare();
  expect(first.components.replicated.active).toMatchObject([{ disks: [{ sizeBytes: 2 * DISK_BYTES }] }]);
});

it("a VM with two current copies needs no other copy and no choice, and can go back to plain disks", async () => {
  const request = { vm: "vm1", isDryRun: false };
  const { plan } = await first.bus.request(SERVICE, "machine-replicate", 2, request, LIMIT_MS);
  expect(plan).toMatchObject({ action: "none", from: 2, to: 4 });
  const choice = first.bus.request(SERVICE, "machine-use-copy", 2, { ...request, node: 4 }, LIMIT_MS);
  await expect(choice).rejects.toMatchObject({ code: "UNSAFE" });
  const unreplicate = () => first.bus.request(SERVICE, "machine-unreplicate", 2, request, LIMIT_MS);
  const paths = plan.disks.map(({ path }) => path);
  expect(await unreplicate()).toMatchObject({ node: 2, paths, dropped: { node: 4, isDeleted: true } });
  expect(await unreplicate()).toMatchObject({ paths, isRepeated: true });
});
