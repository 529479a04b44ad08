import { expect, it } from "vitest";
import { readDefinition, applyStorageConfig } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const disk = (type: string, source: string) => `<disk type='${type}'>${source}<target dev='vda'/></disk>`;
const obstacles = (devices: string, shared: string[] = []) =>
  readDefinition(definitionOf("a", 1, devices), "f", shared).obstacles;
const FILE = disk("file", "<source file='/mnt/nfs/a.qcow2'/>");
const RBD = disk("network", "<source protocol='rbd' name='p/a'><host name='10.0.9.1' port='6789'/></source>");
const HOSTDEV = `<interface type='hostdev'><source><address type='pci' domain='0x0000' bus='0x03' slot='0x10' function='0x1'/></source></interface>`;

it.each([
  ["a file", FILE, ["/mnt/nfs is", "machines.shared_mount"]],
  ["a logical volume", disk("block", "<source dev='/dev/vg/a'/>"), ["SAN"]],
  ["a disk in Ceph", RBD, ["machines.storage_network", "10.0.9.1"]],
  [
    "one without monitors",
    disk("network", "<source protocol='rbd' name='p/a'/>"),
    ["<host>", "machines.storage_network"],
  ],
  ["a NIC of the host", HOSTDEV, ["PCI device 0000:03:10:1", "<interface type='bridge'>"]],
])("the obstacle of %s names what would help", (_what, devices, phrases) => {
  const found = obstacles(devices);
  expect(found).toHaveLength(1);
  for (const phrase of phrases) expect(found[0]).toContain(phrase);
});

it("a file in a shared directory needs fencing", () => {
  expect(obstacles(FILE, ["/mnt/nfs"])).toEqual([expect.stringContaining("section fencing")]);
});

it("a disk in Ceph is not blamed if storage_network is set and there is another obstacle", () => {
  const xml = applyStorageConfig(definitionOf("a", 1, RBD + HOSTDEV), {
    storageNetworks: [{ network: "10.0.9.0/24", ports: "6789" }],
  });
  expect(readDefinition(xml, "f").obstacles[0]).toContain("once nothing else");
});
