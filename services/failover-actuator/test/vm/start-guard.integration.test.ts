import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { configFor, definitionOf, uuidOf, type VmHost, VmSite } from "./support/vm-site.ts";

const POLL = { timeout: 30_000 };

let site: VmSite;
let host: VmHost;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
  host = await site.host(2, configFor([2]));
  host.publishQuorum({ leader: 2 });
});
afterEach(() => site.remove());

const hasHook = () => existsSync(join(host.root, "etc/libvirt/hooks/qemu.d/quorate"));
const guarded = async () => (await host.startGuard.read()).map(({ name }) => name);

function defineInLibvirt(name: string, xml: string, more = {}): void {
  host.libvirt.persistentDomains.set(name, { xml, autostart: false, ...more });
  host.libvirt.changed();
}

describe("the start guard", { timeout: 60_000 }, () => {
  it("is installed with the first VM, permits only Quorate's own start, and releases a forgotten VM", async () => {
    await until("libvirt has answered", () => host.components.vmLoop.host.config.memoryMib > 0);
    host.components.guard.review();
    expect([(await host.ask()).startGuardGap, hasHook()]).toEqual([undefined, false]);
    const permits = () => readdirSync(join(host.root, "run/start-guard/start"));
    let atStart: string[] | undefined;
    host.libvirt.listeners.add(() => (atStart ??= permits()));
    await host.define("vm1", 1);
    await until("it runs", () => host.isOpen(1));
    await expect
      .poll(() => host.startGuard.read(), POLL)
      .toMatchObject([
        { name: "vm1", uuid: uuidOf(1), diskKeys: [expect.stringContaining("alone:net:nbd:vm1@")] },
      ]);
    expect([atStart, permits()]).toEqual([["vm1"], []]);
    await until("the hook is installed", hasHook);
    await host.setDesired("vm1", "undefined");
    await expect.poll(guarded, POLL).toEqual([]);
  });

  it("stays in force while the service is down, and ends with VM management", async () => {
    await host.define("vm1", 1);
    await expect.poll(guarded, POLL).toEqual(["vm1"]);
    await host.controller.close();
    expect(await guarded()).toEqual(["vm1"]);
    const { machines: _removed, ...config } = host.config;
    host.config = config;
    await host.open();
    expect(await guarded()).toEqual([]);
  });
});

describe("libvirt's own definitions", { timeout: 60_000 }, () => {
  it("are reported for a managed VM, and keep it from a host where they have its name or UUID", async () => {
    for (const index of [1, 2, 3]) await host.define(`vm${index}`, index);
    await until("they run", () => [1, 2, 3].every((index) => host.isOpen(index)));
    defineInLibvirt("vm1", definitionOf("vm1", 1).replace(">96<", ">128<"), {
      autostart: true,
      hasSavedState: true,
    });
    defineInLibvirt("vm2", definitionOf("vm2", 8));
    defineInLibvirt("unrelated", definitionOf("unrelated", 9));
    await expect
      .poll(async () => (await host.ask()).reports[0]?.leftovers, POLL)
      .toEqual([
        { vm: "vm1", autostart: true, hasSavedState: true, differences: ["128 MiB instead of 96 MiB"] },
      ]);
    const lacking = async () => (await host.ask()).offers?.lacking.filter(({ kind }) => kind === "name");
    await expect.poll(lacking, POLL).toMatchObject([{ vms: ["vm2"], nodes: [2] }]);
    host.libvirt.persistentDomains.clear();
    host.libvirt.changed();
    await expect.poll(lacking, POLL).toEqual([]);
    await expect.poll(async () => (await host.ask()).reports[0]?.leftovers, POLL).toBeUndefined();
  });

  it("are removed at an adoption, unless that is refused, and a saved state prevents one", async () => {
    const adopt = (xml: string) => {
      const body = { xml, prio: null, wanted: "stopped" as const, undefine: true };
      return host.bus.request("failover-actuator", "machine-define", 2, body, 10_000);
    };
    const clone = definitionOf("clone", 2).replace("name='clone'", "name='vm1'");
    defineInLibvirt("vm1", definitionOf("vm1", 1));
    defineInLibvirt("clone", clone, { hasSavedState: true });
    await adopt(definitionOf("vm1", 1));
    await expect(adopt(clone)).rejects.toMatchObject({ code: "MACHINE_EXISTS" });
    expect([...host.libvirt.persistentDomains.keys()]).toEqual(["clone"]);
    const { domains } = await host.bus.request("failover-actuator", "machine-discover", 2, {}, 10_000);
    expect(domains[0]?.problem).toContain("virsh managedsave-remove clone");
  });
});
