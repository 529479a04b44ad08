import { describe, expect, it } from "vitest";
import { FakeResources } from "../../src/hypervisor/fake-resources.ts";
import {
  localBridge,
  refuseUngatedNetworks,
  resolveDefinition,
  withLibvirtNetworks,
} from "../../src/definition/resolve-definition.ts";
import { followDisks, prepareDefinition, readDefinition, runningDisks, tapName } from "../../src/index.ts";
import { definitionNeeds, requirementsOf } from "../../src/resources.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const NETWORKS = {
  lan: `<forward mode='bridge'/><bridge name='br1'/><vlan><tag id='5'/></vlan>
    <portgroup name='web'><vlan><tag id='20'/></vlan></portgroup>`,
  nat: "<forward mode='nat'/><bridge name='virbr0'/>",
  lonely: "<bridge name='virbr1'/>",
  direct: "<forward mode='bridge'><interface dev='eth0'/></forward>",
};
const PORTAL = "<host name='10.0.9.1'/><device path='iqn.2026-01.test:disks'/>";
const POOLS = {
  "iscsi-direct": `<source>${PORTAL}<initiator><iqn name='iqn.2026-01.test:a'/></initiator>
    <auth type='chap' username='u'><secret usage='san'/></auth></source>`,
  iscsi: `<source>${PORTAL}</source><target><path>/dev/disk/by-path</path></target>`,
  rbd: "<source><name>images</name><host name='10.0.9.2' port='3300'/></source>",
  dir: "<target><path>/srv/images</path></target>",
  netfs: "<target><path>/mnt/nfs</path></target>",
  logical: "<target><path>/dev/vg0</path></target>",
};

function host(networks: Record<string, string> = NETWORKS): FakeResources {
  const resources = new FakeResources();
  for (const [name, body] of Object.entries(networks))
    resources.networks.set(name, `<network><name>${name}</name>${body}</network>`);
  for (const [type, body] of Object.entries(POOLS))
    resources.pools.set(type, `<pool type='${type}'><name>${type}</name>${body}</pool>`);
  return resources;
}

const onNetwork = (source: string) =>
  definitionOf("a", 1, `<interface type='network'><source ${source}/></interface>`);
const onVolume = (pool: string, volume: string, more = "", device = "disk") =>
  definitionOf(
    "a",
    1,
    `<disk type='volume' device='${device}'><source pool='${pool}' volume='${volume}' ${more}/><target dev='vda'/></disk>`,
  );
const resolved = (xml: string, resources = host()) => resolveDefinition(xml, "a.xml", resources);
const parseResolved = async (xml: string, mounts: string[] = []) =>
  readDefinition(await resolved(xml), "a.xml", mounts);

describe("a NIC on a libvirt network", () => {
  it("is stored as a gated bridge interface, and started on the network with a gated tap", async () => {
    const stored = await resolved(onNetwork("network='lan' portgroup='web'"));
    const { nics, obstacles, elsewhere } = readDefinition(stored, "a");
    expect(nics[0]).toMatchObject({ kind: "bridge", source: "br1", gated: true });
    expect([obstacles, elsewhere]).toEqual([[], []]);
    // An older version starts what is stored, and must put it in the portgroup's VLAN.
    expect(stored.match(/<tag id="\d+"/g)).toEqual(['<tag id="20"']);
    const started = prepareDefinition(stored, { number: 7 });
    expect(started).toContain('<interface type="network"><source network="lan" portgroup="web"/><mac');
    expect(started).toContain(`<target dev="${tapName(7, 0)}"/>`);
    expect(started).not.toContain("<vlan");
  });

  it("is resolved again when the stored definition is redefined", async () => {
    const stored = await resolved(onNetwork("network='lan'"));
    expect(await resolved(stored)).toBe(stored);
    expect(await resolved(withLibvirtNetworks(stored))).toBe(stored);
    expect(await resolved(stored, host({}))).toBe(stored);
    const moved = await resolved(stored, host({ lan: "<forward mode='bridge'/><bridge name='br2'/>" }));
    expect(readDefinition(moved, "a").nics[0]?.source).toBe("br2");
    expect(moved).not.toContain("<vlan");
  });

  it.each([
    ["nat", /NAT network/],
    ["lonely", /isolated network/],
  ])("is gated on the network %s, which is reported as host-local", async (name, pattern) => {
    const { obstacles, elsewhere } = await parseResolved(onNetwork(`network='${name}'`));
    expect(obstacles).toEqual([]);
    expect(elsewhere).toEqual([expect.stringMatching(pattern)]);
  });

  it.each([
    ["direct", /macvtap/],
    ["missing", /Define the VM again/],
  ])("is not gated on the network %s", async (name, pattern) => {
    const { nics, obstacles } = await parseResolved(onNetwork(`network='${name}'`));
    expect(nics[0]?.gated).toBe(false);
    expect(obstacles).toEqual([expect.stringMatching(pattern)]);
  });

  it("is on each host's own bridge", async () => {
    const { nics } = await parseResolved(onNetwork("network='lan'"));
    const other = host({ lan: "<forward mode='bridge'/><bridge name='br2'/>" });
    expect(await Promise.all(nics.map((nic) => localBridge(nic, other)))).toEqual(["br2", "vmbr0"]);
  });

  it("is refused by a host whose network of that name has no bridge", async () => {
    const stored = await resolved(onNetwork("network='lan'"));
    await expect(refuseUngatedNetworks(stored, host({ lan: NETWORKS.direct }))).rejects.toThrow(/macvtap/);
    await expect(refuseUngatedNetworks(stored, host())).resolves.toBeUndefined();
  });
});

describe("a volume", () => {
  it.each([
    ["iscsi-direct", ""],
    ["iscsi", "mode='direct'"],
  ])("of an %s pool is a gated network disk", async (pool, mode) => {
    const { disks, obstacles } = await parseResolved(onVolume(pool, "unit:0:0:3", mode));
    const endpoints = [{ address: "10.0.9.1", port: 3260 }];
    expect(disks).toMatchObject([{ kind: "network", source: "iscsi:iqn.2026-01.test:disks/3", endpoints }]);
    expect(obstacles).toEqual([]);
  });

  it("inherits its pool's initiator and secret", async () => {
    const stored = await resolved(onVolume("iscsi-direct", "unit:0:0:3"));
    expect(stored).toContain('<iqn name="iqn.2026-01.test:a"/>');
    expect(stored).toContain('<auth username="u"><secret usage="san" type="iscsi"/></auth>');
  });

  it("of an rbd pool is an image in Ceph", async () => {
    const { disks } = await parseResolved(onVolume("rbd", "web"));
    expect(disks).toMatchObject([
      { source: "rbd:images/web", endpoints: [{ address: "10.0.9.2", port: 3300 }] },
    ]);
  });

  it.each([
    ["dir", "/srv/images/web", /this host only \(\/srv\/images\/web\)/],
    ["netfs", "/mnt/nfs/web", /shared_mount names \/mnt\/nfs$/],
    ["logical", "/dev/vg0/web", /block device/],
    ["missing", "missing/web", /Define the VM again/],
  ])("of the pool %s is %s", async (pool, source, pattern) => {
    const { disks, obstacles } = await parseResolved(onVolume(pool, "web"));
    expect(disks).toMatchObject([{ kind: "local", source }]);
    expect(obstacles).toEqual([expect.stringMatching(pattern)]);
  });

  it("on NFS is shared once its directory is named", async () => {
    const { disks } = await parseResolved(onVolume("netfs", "web"), ["/mnt/nfs"]);
    expect(disks).toMatchObject([{ kind: "shared-mount" }]);
  });

  it("in a CD drive is left out on a host without it", async () => {
    const stored = await resolved(onVolume("dir", "debian.iso", "", "cdrom"));
    expect(prepareDefinition(stored, { number: 7 })).toContain('startupPolicy="optional"');
    expect(readDefinition(stored, "a").elsewhere).toEqual([
      expect.stringContaining("/srv/images/debian.iso"),
    ]);
  });

  it("that a running VM still names is not mistaken for another disk", async () => {
    const live = onVolume("iscsi-direct", "unit:0:0:3");
    const stored = await resolved(live);
    expect([runningDisks(stored, live), followDisks(stored, live, stored)]).toEqual([null, null]);
    expect(runningDisks(stored, onVolume("iscsi-direct", "unit:0:0:4"))).not.toBeNull();
  });
});

it.each([
  ["a network", onNetwork("network='lan' portgroup='web'")],
  ...Object.keys(POOLS).map((pool) => [`a pool of the type ${pool}`, onVolume(pool, "unit:0:0:1")]),
])("what a definition with %s needs is what its stored text needs", async (_what, given) => {
  const { xml, parsed, requirements } = await definitionNeeds(given.replace(/<uuid>.*<.uuid>/, ""), {
    resources: host(),
    sharedMounts: [],
    mark: () => Promise.resolve(),
  });
  expect(xml.replace(/<uuid>[^<]*<.uuid>/, "")).toBe(
    (await resolved(given)).replace(/<uuid>[^<]*<.uuid>/, ""),
  );
  expect([parsed, requirements]).toEqual([readDefinition(xml, "a.xml"), requirementsOf(xml)]);
});
