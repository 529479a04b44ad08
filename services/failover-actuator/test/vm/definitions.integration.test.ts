import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { vmNumber, vmUser } from "@quorate/host";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import {
  configFor,
  definitionOf,
  localDefinitionOf,
  VMS_CONFIG,
  type VmHost,
  VmSite,
  uuidOf,
} from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

async function running(): Promise<VmHost> {
  const host = await site.host(4, configFor([4]));
  host.publishQuorum({});
  await host.define("vm1", 1);
  await until("vm1 is reachable", () => host.isOpen(1) && host.state("vm1") === "running");
  return host;
}

describe("a VM that is redefined while it runs", () => {
  it("keeps the storage that it runs on gated, also after a restart of the process", async () => {
    const other = { address: "10.99.0.7", port: 10_809 };
    const host = await site.host(4, configFor([4], { machines: { ...VMS_CONFIG, storage: [] } }));
    host.publishQuorum({});
    await host.define("vm1", 1, definitionOf("vm1", 1).replace("10.99.0.1", other.address));
    await until("it runs", () => host.state("vm1") === "running");
    const started = host.components.vmLoop.host.vms["vm1"]?.record?.definition;
    await host.define("vm1", 1);
    await until("that is on the disk", () => host.components.vmLoop.host.vms["vm1"]?.saved?.revision === 2);
    expect(host.components.vmLoop.host.vms["vm1"]?.record).toMatchObject({
      started: { definition: started },
    });
    await host.restart();
    host.publishQuorum(null);
    const user = vmUser(vmNumber(uuidOf(1)));
    await until("its lease has lapsed", () => !host.kernel.passesStorage(user, other));
  });

  it("keeps its UUID", async () => {
    const host = await running();
    await expect(host.define("vm1", 2)).rejects.toMatchObject({ code: "MACHINE_BUSY" });
    await until("its gates are open", () => host.isOpen(1));
  });
});

describe("definitions after a configuration change", () => {
  it("are parsed again only if the change affects them, so that lease renewals are not delayed", async () => {
    const withMounts = (...sharedMounts: string[]) =>
      configFor([4], { machines: { ...VMS_CONFIG, sharedMounts } });
    const host = await site.host(4, withMounts());
    await host.define("vm1", 1);
    await host.define("vm2", 2, localDefinitionOf("vm2", 2));
    const known = () =>
      ["vm1", "vm2"].map((vm) => {
        const digest = host.components.vmLoop.host.vms[vm]?.record?.definition ?? "";
        return host.components.definitions.peek(digest);
      });
    const [first, second] = known();
    host.components.settingsWatch.follow(withMounts());
    expect(known().map((each, index) => each === [first, second][index])).toEqual([true, true]);
    host.components.settingsWatch.follow(withMounts("/var/lib/vm"));
    expect(known().map((each, index) => each === [first, second][index])).toEqual([true, false]);
    expect(known()[1]?.parsed.disks[0]?.kind).toBe("shared-mount");
  });
});

describe("a forgotten VM that is started by hand", () => {
  it("keeps running, and cannot be defined meanwhile", async () => {
    const host = await running();
    await host.setDesired("vm1", "undefined");
    await until("it is over", () => host.components.vmLoop.host.vms["vm1"]?.saved?.released != null);
    const uuid = uuidOf(1);
    host.libvirt.guests.set("vm1", { name: "vm1", uuid, xml: "", state: "running", answersShutdown: true });
    host.components.vmLoop.toHost({ kind: "changed" });
    await until("it is seen", () => host.components.vmLoop.host.unmanagedDomains["vm1"]?.state === "running");
    await expect(host.define("vm1", 1)).rejects.toMatchObject({ code: "MACHINE_BUSY" });
    host.components.vmLoop.toMaster({ kind: "tick" });
    await until("the master has heard of it", () =>
      (host.components.vmLoop.cluster.reports[4]?.copies ?? []).some(({ vm }) => vm === "vm1"),
    );
    expect(host.components.vmLoop.master.stateOf("vm1")).toEqual({ name: "unplaced", owner: null });
    expect(host.state("vm1")).toBe("running");
  });
});

describe("a host whose records are damaged", () => {
  it("gets its VM back from the master's records, and it is restarted", async () => {
    const config = configFor([2, 4]);
    const two = await site.host(2, config);
    const four = await site.host(4, config);
    for (const host of [two, four]) host.publishQuorum({ members: [2, 4], leader: 4 });
    await two.define("vm1", 1);
    await until("it runs", () => two.isOpen(1));
    await until("node 4 knows", () => four.components.inventory.all()[0]?.record.released === null);
    await two.controller.close();
    writeFileSync(join(two.stateDir, "machines", "records.state"), "torn");
    await two.open();
    await until("it runs as a managed VM again", () => two.isOpen(1) || four.isOpen(1));
    expect(four.components.inventory.all()).toMatchObject([{ record: { vm: "vm1", wanted: "running" } }]);
    expect([two, four].filter((host) => host.state("vm1") === "running").length).toBe(1);
  });
});

describe("discovery", () => {
  it("lists libvirt's unmanaged domains with their parsed definitions", async () => {
    const host = await running();
    const { persistentDomains } = host.libvirt;
    persistentDomains.set("vm1", { xml: definitionOf("vm1", 1), autostart: false });
    persistentDomains.set("old1", { xml: localDefinitionOf("old1", 7), autostart: true });
    persistentDomains.set("odd", { xml: "<domain/>", autostart: false });
    const { domains } = await host.bus.request("failover-actuator", "machine-discover", 4, {}, 20_000);
    expect(domains.map(({ name }) => name)).toEqual(["odd", "old1"]);
    expect(domains[0]).toMatchObject({ meaning: null, problem: expect.stringContaining("odd:1:") });
    expect(domains[1]).toMatchObject({
      ...{ state: "off", autostart: true, persistent: true },
      meaning: { memoryMib: 96, obstacles: [mentioning("host", "only")] },
    });
  });
});

describe("a VM whose disk is a file", () => {
  it("is bound to its host until the directory is configured as shared", async () => {
    const config = configFor([4]);
    // Without a quorum the VM does not start, so no mark adds to its revisions.
    const host = await site.host(4, config);
    const { obstacles, replicable } = await host.define("vm1", 1, localDefinitionOf("vm1", 1));
    expect([obstacles, replicable]).toEqual([[mentioning("host", "only")], true]);
    const record = () => host.components.vmLoop.host.vms["vm1"]?.record;
    expect(record()).toMatchObject({ storage: "local", gated: false, revision: 1 });
    const machines = { ...VMS_CONFIG, sharedMounts: ["/var/lib/vm"] };
    await host.controller.configure({ ...config, machines });
    await until("its record says so", () => record()?.storage === "shared");
    expect(record()).toMatchObject({ storage: "shared", gated: false, wanted: "running", revision: 2 });
    const [entry] = (await host.ask()).obstacles;
    expect(entry).toMatchObject({ obstacles: [mentioning("cut off")], replicable: false });
    // The record is updated only once. A correct record is left alone, also after a restart.
    await until("that is on the disk", () => host.components.vmLoop.host.vms["vm1"]?.saved?.revision === 2);
    await host.restart({ ...config, machines });
    await until("it has read its records", () => record() !== undefined);
    host.components.recordReconciler.review();
    expect(record()).toMatchObject({ revision: 2 });
  });
});
