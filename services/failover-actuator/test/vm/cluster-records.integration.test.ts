import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, uuidOf, VmSite } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

/** Node 2 has just enabled VM management. Node 4 has the cluster's records, and only it answers a read. */
async function startSlave(commitFailure?: QuorateError) {
  const config = configFor([2, 4]);
  const [slave, master] = [await site.host(2, config), await site.host(4, config)];
  if (commitFailure !== undefined) master.commitRecords = () => Promise.reject(commitFailure);
  slave.readRecords = () => {
    throw new QuorateError("NOT_MASTER", "Node 2 is not the master.", "");
  };
  // The server handles one connection's messages in order, so an answer proves that the subscription is in place.
  await master.bus.request("config-distributor", "records-read", 4, { since: null }, 20_000);
  return slave;
}

describe("a command that comes before the quorum-evaluator has published its state", () => {
  it("goes to the master that the evaluator names when asked", async () => {
    const slave = await startSlave();
    slave.answerStatus({ term: 1, number: 1, leader: 4, members: [2, 4], fenced: [], out: false });
    await slave.components.records.prepare();
    expect(slave.components.records.leader).toBe(4);
  });

  it("is refused if the evaluator does not answer", async () => {
    const slave = await startSlave();
    await expect(slave.components.records.prepare()).rejects.toMatchObject({ code: "NOT_QUORATE" });
  });
});

describe("a command in a cluster that has no records yet", () => {
  async function newCluster() {
    const host = await site.host(4, configFor([2, 4]));
    host.readRecords = () => ({ term: 1, delta: null });
    host.answerStatus({ term: 1, number: 1, leader: 4, members: [4], fenced: [], out: false });
    return host;
  }

  it("waits until the master has created them", async () => {
    const host = await newCluster();
    let reads = 0;
    host.readRecords = () => ((reads += 1) < 5 ? { term: 1, delta: null } : site.records.read());
    expect(await host.define("vm1", 1)).toMatchObject({ recorded: { node: 4 } });
  });

  it("is refused if they are not created, and stores nothing on its host", async () => {
    const host = await newCluster();
    await expect(host.define("vm1", 1)).rejects.toMatchObject({
      code: "UNSAFE",
      message: mentioning("no VM records yet"),
    });
    expect(host.components.vmLoop.host.vms).toEqual({});
  });
});

it.each([
  ["NOT_QUORATE", true],
  ["REQUEST_TIMEOUT", false],
] as const)(
  "after a definition's commit has failed with %s, libvirt's autostart is %s",
  async (code, autostart) => {
    const slave = await startSlave(new QuorateError(code, "The commit has failed.", "Repeat it."));
    slave.answerStatus({ term: 1, number: 1, leader: 4, members: [2, 4], fenced: [], out: false });
    slave.libvirt.persistentDomains.set("vm1", { xml: definitionOf("vm1", 1), autostart: true });
    const error = await slave.define("vm1", 1).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code });
    expect(slave.libvirt.persistentDomains.get("vm1")?.autostart).toBe(autostart);
    expect((error as QuorateError).hint.includes("virsh autostart vm1")).toBe(!autostart);
  },
);

it.each([
  ["NOT_QUORATE", 0],
  ["REQUEST_TIMEOUT", 2],
] as const)(
  "after a definition's commit has failed with %s, %d files of its UEFI state stay",
  async (code, files) => {
    const slave = await startSlave(new QuorateError(code, "The commit has failed.", "Repeat it."));
    slave.answerStatus({ term: 1, number: 1, leader: 4, members: [2, 4], fenced: [], out: false });
    const variables = join(slave.root, "/var/lib/libvirt/qemu/nvram/vm1_VARS.fd");
    mkdirSync(dirname(variables), { recursive: true });
    writeFileSync(variables, "boot order");
    const xml = definitionOf("vm1", 1).replace("<devices>", "<os firmware='efi'/><devices>");
    await expect(slave.define("vm1", 1, xml)).rejects.toMatchObject({ code });
    // Each file has a spare.
    expect(readdirSync(join(slave.stateDir, "machines/firmware"))).toHaveLength(2 * files);
    expect(slave.components.firmware.store.entries.map(({ uuid }) => uuid)).toEqual(
      files > 0 ? [uuidOf(1)] : [],
    );
  },
);

it("an adoption whose commit has failed has an unknown outcome, because the host manages the VM", async () => {
  const slave = await startSlave(new QuorateError("NOT_QUORATE", "The commit has failed.", "Repeat it."));
  slave.answerStatus({ term: 1, number: 1, leader: 4, members: [2, 4], fenced: [], out: false });
  const xml = definitionOf("vm1", 1);
  slave.libvirt.guests.set("vm1", {
    name: "vm1",
    uuid: uuidOf(1),
    xml,
    state: "running",
    answersShutdown: true,
  });
  slave.libvirt.changed();
  const facts = () => slave.components.vmLoop.host.vms["vm1"];
  await until("it is seen", () => "vm1" in slave.components.vmLoop.host.unmanagedDomains);
  const body = { xml, prio: null, wanted: null, running: true };
  await expect(
    slave.bus.request("failover-actuator", "machine-define", 2, body, 20_000),
  ).rejects.toMatchObject({
    code: "REQUEST_TIMEOUT",
    message: mentioning("vm1", "NOT_QUORATE"),
  });
  expect(facts()?.saved).toMatchObject({ vm: "vm1", wanted: "running" });
});
