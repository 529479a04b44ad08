import { mentioning } from "@quorate/testing";
import { describe, expect, it, test } from "vitest";
import {
  completeDefinition,
  isWithin,
  prepareDefinition,
  readDefinition,
  runningDisks,
  applyStorageConfig,
} from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const PORTS = "3300,6789,6800-7568";
const NETWORKS = [
  { network: "10.0.9.0/24", ports: PORTS },
  { network: "fd00:9::/64", ports: PORTS },
];
const TAP = "<interface type='bridge'><source bridge='br0'/></interface>";

const ceph = (host: string, target = "vda") =>
  `<disk type='network' device='disk'><source protocol='rbd' name='vms/${target}'>${host}</source><target dev='${target}'/></disk>`;
const at = (address: string, port = 6789) => `<host name='${address}' port='${port}'/>`;
const vmWith = (devices: string) =>
  definitionOf("a", 1).replace(/<interface [^]*?<.interface>/, TAP + devices);
const obstacles = (xml: string) => readDefinition(xml, "f").obstacles;

describe("a VM whose disks are in Ceph", () => {
  const whole = applyStorageConfig(vmWith(ceph(at("10.0.9.1") + at("fd00:9::1", 3300))), {
    storageNetworks: NETWORKS,
  });

  it("is fenced by its lease if its monitors are in the configured networks", () => {
    expect(obstacles(vmWith(ceph(at("10.0.9.1"))))).toHaveLength(1);
    expect(obstacles(whole)).toEqual([]);
    const [disk] = readDefinition(whole, "f").disks;
    expect(disk).toMatchObject({ networks: NETWORKS, endpoints: [{ port: 6789 }, { port: 3300 }] });
  });

  it("does not have its networks passed to libvirt or resolved as host names", async () => {
    expect(prepareDefinition(whole, { number: 1 })).not.toContain("10.0.9.0/24");
    expect(prepareDefinition(whole, { number: 1 })).toContain("10.0.9.1");
    expect(await completeDefinition(whole, "f", () => Promise.reject(new Error("it has one")))).toBe(whole);
  });

  it("has one definition per configuration, and its original one without networks", () => {
    expect(applyStorageConfig(whole, { storageNetworks: NETWORKS })).toBe(whole);
    const bare = applyStorageConfig(whole, {});
    expect(obstacles(bare)).toHaveLength(1);
    expect(applyStorageConfig(bare, {})).toBe(bare);
    expect(applyStorageConfig(bare, { storageNetworks: NETWORKS })).toBe(whole);
    const nbd = vmWith("<disk type='network'><source protocol='nbd' name='a'/></disk>");
    expect(applyStorageConfig(nbd, { storageNetworks: NETWORKS })).toBe(nbd);
  });

  it.each([
    ["a monitor is elsewhere", ceph(at("10.0.9.1") + at("10.0.8.1"))],
    ["a monitor has another port", ceph(at("10.0.9.1", 6790))],
    ["no monitor is named", ceph("")],
    ["another disk's is elsewhere", ceph(at("10.0.9.1")) + ceph(at("10.0.8.1"), "vdb")],
    ["an interface passes by the gates", `${ceph(at("10.0.9.1"))}<interface type='direct'/>`],
  ])("stays unrestricted if %s, because a lease would not fence it", (_why, devices) => {
    const xml = applyStorageConfig(vmWith(devices), { storageNetworks: NETWORKS });
    expect(xml).not.toContain("10.0.9.0/24");
    expect(obstacles(xml).length).toBeGreaterThan(0);
  });

  it("keeps its networks when a backup adds a snapshot file and merges it again", () => {
    const live = prepareDefinition(whole, { number: 1 });
    expect(runningDisks(whole, live)).toBeNull();
    const above = live
      .replace('<disk type="network"', '<disk type="file"')
      .replace(
        /<source protocol[^]*?<.source>/,
        (base) =>
          `<source file='/o.qcow2'/><backingStore type='network'><format type='raw'/>${base}</backingStore>`,
      );
    const snapshot = runningDisks(whole, above) ?? "";
    expect(obstacles(snapshot)).toEqual([mentioning("snapshot", "rbd:vms/vda")]);
    expect(obstacles(runningDisks(snapshot, live) ?? "")).toEqual([]);
  });

  it.each(["10.0.9.0/33", "10.0.9.0/x", "10.0.9.0/", "ceph/24"])("cannot name %s as a host", (name) => {
    const xml = vmWith(ceph(at(name)));
    expect(() => readDefinition(xml, "f")).toThrow(mentioning(name, "cut off"));
  });
});

test.each([
  ["10.0.9.255", 7568, true],
  ["10.0.9.1", 7569, false],
  ["10.0.10.1", 6789, false],
  ["fd00:9::ffff", 6800, true],
  ["fd00:9:0:1::1", 6800, false],
])("%s, port %i, is within: %s", (address, port, expected) => {
  expect(isWithin({ address, port }, NETWORKS)).toBe(expected);
});
