import { randomUUID } from "node:crypto";
import { VM_FEATURES, vmSubject, type VmRecord, VmReportSchema } from "@quorate/contracts";
import { vmNumber, vmUser } from "@quorate/host";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { UpgradeWatch } from "../../src/vm/upgrade/upgrade-watch.ts";
import { configFor, definitionOf, VMS_CONFIG, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

const USER = vmUser(vmNumber(uuidOf(1)));
const PORTAL = { address: "10.99.0.2", port: 3260 };
const ON_ISCSI = definitionOf("vm1", 1).replace("protocol='nbd'", "protocol='iscsi'");
const WITH_SLIRP = ON_ISCSI.replace("</devices>", "<interface type='user'/></devices>");

async function running(xml: string): Promise<VmHost> {
  const host = await site.host(4, configFor([4]));
  host.publishQuorum({});
  await host.define("vm1", 1, xml);
  await until("vm1 is reachable", () => host.isOpen(1) && host.state("vm1") === "running");
  return host;
}

/** Lets node 2 join with these features, and with this host's records unless others are given. */
async function hearNode2(host: VmHost, features: string[], records?: VmRecord[], leader = 2): Promise<void> {
  await until("this host has reported", () => host.components.inventory.reports.length === 1);
  const [own] = host.components.inventory.reports;
  if (own === undefined) throw new Error("no report");
  await host.controller.configure(configFor([2, 4]));
  host.publishQuorum({ members: [2, 4], leader });
  await until("node 2 is a member", () => host.components.vmLoop.cluster.members?.length === 2);
  const report = { ...own, node: 2, features, ...(records && { records, copies: [] }) };
  host.bus.publish(vmSubject("VMmanager", 2, "report"), VmReportSchema, report);
  await until("node 2 is heard", () => host.components.inventory.reports.length === 2);
}

async function loseLease(host: VmHost): Promise<void> {
  host.publishQuorum(null);
  await until("its lease has ended", () => !host.passes(1).storage);
}

describe("a VM without a lease", () => {
  it("reaches no address that its definition does not name, whatever its next definition is", async () => {
    const host = await running(ON_ISCSI);
    expect(host.kernel.passesStorage(USER, PORTAL)).toBe(true);
    await host.define("vm1", 1, WITH_SLIRP);
    await host.restart();
    await loseLease(host);
    expect(host.kernel.passesStorage(USER, PORTAL)).toBe(false);
  });

  it("is not confined, and does not count as gated, until it is restarted without user-mode networking", async () => {
    const host = await running(WITH_SLIRP);
    const record = () => host.components.vmLoop.host.vms["vm1"]?.record;
    await host.define("vm1", 1, ON_ISCSI);
    await loseLease(host);
    expect([host.kernel.passesStorage(USER, PORTAL), record()?.started?.gated]).toEqual([true, false]);
    host.publishQuorum({});
    await until("it runs again", () => host.isOpen(1) && host.state("vm1") === "running");
    host.libvirt.end("vm1");
    await until("it is started again", () => record()?.started?.gated === true && host.isOpen(1));
    await loseLease(host);
    expect(host.kernel.passesStorage(USER, PORTAL)).toBe(false);
  });
});

describe("an iSCSI portal that nothing names", () => {
  it("is reported, degrades the cluster, and disappears when it is configured", async () => {
    const serial = "<serial type='tcp'><source mode='connect' host='10.99.0.5' service='7000'/></serial>";
    const host = await running(ON_ISCSI.replace("</devices>", `${serial}</devices>`));
    const { portals } = host.components;
    for (const peer of [PORTAL, PORTAL, { address: "10.99.0.5", port: 7000 }])
      host.kernel.connect(USER, peer);
    await portals.poll();
    expect(portals.reported).toEqual({ portals: [{ vm: "vm1", ...PORTAL }] });
    await until("it is in the report", () => portals.notes.length > 0);
    expect(await host.ask()).toMatchObject({
      fencingNotes: [{ vm: "vm1" }],
      problems: [{ code: "PORTAL_UNNAMED" }],
    });

    await host.controller.configure(configFor([4], { machines: { ...VMS_CONFIG, storage: [PORTAL] } }));
    await until("it is held", () => host.kernel.storage?.includes("10.99.0.2 . 3260") === true);
    await portals.poll();
    await until("it is not reported any more", () => portals.notes.length === 0);
  });
});

describe("beside a host with 1.1.0", () => {
  it("a host reports an upgrade, and keeps doing so for a while after the older host is upgraded", async () => {
    const host = await running(ON_ISCSI);
    const { cluster } = host.components.vmLoop;
    expect(cluster.reports[4]?.upgrading).toBeUndefined();
    await hearNode2(host, VM_FEATURES.slice(0, -1));
    await until("it is reported", () => host.components.vmLoop.cluster.reports[4]?.upgrading === true);
    const watch = new UpgradeWatch();
    watch.reported(cluster, 0);
    const upgraded = { members: [], reports: {} };
    expect([100_000, 130_000].map((ms) => watch.reported(upgraded, ms))).toEqual([{ upgrading: true }, {}]);
  });
});

it("a hold, a release and a replication are refused beside a host with a release before 1.1.0", async () => {
  const host = await running(ON_ISCSI);
  await hearNode2(host, ["cluster-records", "replicated-disks"], [], 4);
  const service = "failover-actuator";
  const requests = [
    () =>
      host.bus.request(service, "machine-hold", 4, { vm: "vm1", action: "begin", id: randomUUID() }, 20_000),
    () => host.bus.request(service, "machine-release", 4, { vm: "vm1", action: "check" }, 20_000),
    () => host.bus.request(service, "machine-replicate", 4, { vm: "vm1", isDryRun: true }, 20_000),
  ];
  for (const request of requests)
    await expect(request()).rejects.toThrow("Node 2 runs a release before 1.1.0");
});

it("a definition gets a warning if running as the VM's own user changes its behaviour", async () => {
  const host = await site.host(4, configFor([4]));
  const xml = definitionOf("vm1", 1).replace("</domain>", "<seclabel type='none'/></domain>");
  expect(await host.define("vm1", 1, xml)).toMatchObject({ warnings: [expect.stringContaining("seclabel")] });
  expect(await host.define("vm1", 1)).not.toHaveProperty("warnings");
});

it("loads a change of the reserved portals although no VM runs here, until VM management is turned off", async () => {
  const host = await site.host(4, configFor([4]));
  host.publishQuorum({});
  await until("the gates are known", () => host.components.vmLoop.host.gatesSeen);
  for (const reserved of [[PORTAL], []]) {
    host.components.ruleset.configure(reserved);
    await host.components.portals.poll();
    expect(host.kernel.passesStorage(null, PORTAL)).toBe(reserved.length === 0);
  }
  // A poll may still be under way when VM management is turned off.
  const { ruleset, portals } = host.components;
  ruleset.configure([PORTAL]);
  const { machines: _section, ...without } = host.config;
  await host.controller.configure(without);
  await portals.poll();
  expect(host.kernel.storage).toBeUndefined();
});
