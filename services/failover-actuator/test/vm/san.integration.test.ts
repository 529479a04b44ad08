import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { diskUsers } from "../../src/vm/storage/disk-users.ts";
import { configFor, definitionOf, VmSite } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

function onDevice(name: string, index: number, device: string): string {
  const disk = `<disk type='block' device='disk'><source dev='${device}'/><target dev='vda'/></disk>`;
  return definitionOf(name, index).replace(/<disk [^]*<\/disk>/, disk);
}

it("a node without libvirt has no users of disks", async () => {
  const host = await site.host(4, configFor([4]));
  host.libvirt.isAbsent = true;
  await host.restart();
  expect(await diskUsers(host.components)).toEqual([]);
});

it("the users of disks include a hot-plugged disk, a domain that Quorate rejects, and a VM without marks", async () => {
  const host = await site.host(4, configFor([4]));
  host.publishQuorum({});
  await host.define("vm1", 1, onDevice("vm1", 1, "/dev/vms/a"));
  await until("it runs", () => host.state("vm1") === "running");
  const { persistentDomains, guests } = host.libvirt;
  const rejected = onDevice("odd", 2, "/dev/vms/b").replace(/<memory.*<\/memory>/, "");
  persistentDomains.set("odd", { xml: rejected, autostart: false });
  persistentDomains.set("old", { xml: onDevice("old", 3, "/dev/vms/c"), autostart: false });
  const guest = guests.get("vm1");
  if (guest !== undefined)
    guests.set("old", { ...guest, name: "old", xml: onDevice("old", 3, "/dev/vms/d") });
  expect(await diskUsers(host.components)).toEqual([
    { kind: "unmanaged-vm", name: "odd", isActive: false, paths: ["/dev/vms/b"] },
    { kind: "unmanaged-vm", name: "old", isActive: true, paths: ["/dev/vms/c", "/dev/vms/d"] },
    { kind: "vm", name: "vm1", isActive: true, paths: ["/dev/vms/a"] },
    { kind: "local-vm", name: "vm1", isActive: true, paths: ["/dev/vms/a"] },
  ]);
});
