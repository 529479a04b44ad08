import { isIP } from "node:net";
import { describe, expect, it } from "vitest";
import { completeDefinition } from "../../src/definition/complete-definition.ts";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { ownUserWarnings } from "../../src/definition/own-user-warnings.ts";
import { followDisks } from "../../src/definition/running-disks.ts";

const UUID = "00000000-0000-4000-8000-000000000001";
const domain = (devices: string, more = "") =>
  `<domain type='qemu'><name>vm1</name><uuid>${UUID}</uuid><memory>1024</memory><devices>${devices}</devices>${more}</domain>`;
const nbd = (host: string, inside = "", attributes = "") =>
  `<source protocol='nbd' name='vm1' ${attributes}><host name='${host}'/>${inside}</source>`;
const disk = (source: string, type = "network") =>
  `<disk type='${type}' device='disk'>${source}<target dev='vda'/></disk>`;
const read = (xml: string) => readDefinition(xml, "vm1.xml", ["/srv/shared"]);
const complete = (xml: string) => completeDefinition(xml, "vm1.xml", () => Promise.resolve(UUID));

describe("the name of a server", () => {
  it.each([
    ["tls='yes'", "localhost"],
    ["tls='yes' tlsHostname='san.example'", "san.example"],
    ["", undefined],
  ])("is kept for the TLS certificate of NBD with %s", async (attributes, expected) => {
    const xml = await complete(domain(disk(nbd("localhost", "", attributes))));
    expect(isIP(read(xml).disks[0]?.endpoints[0]?.address ?? "")).not.toBe(0);
    expect(/tlsHostname="([^"]*)"/.exec(xml)?.[1]).toBe(expected);
  });

  it.each(["http", "https", "ftp", "ftps"])(
    "is kept for a CD over %s, which is not gated storage",
    async (protocol) => {
      const source = `<source protocol='${protocol}' name='/install.iso'><host name='localhost'/></source>`;
      const xml = domain(
        `${disk(nbd("10.0.9.1"))}<disk type='network' device='cdrom'>${source}<target dev='sda'/></disk>`,
      );
      expect(await complete(xml)).toBe(xml);
      expect(read(xml)).toMatchObject({ disks: [{ target: "vda" }], obstacles: [] });
    },
  );
});

describe("the data store of an image", () => {
  const store = (type: string, source: string) =>
    `<dataStore type='${type}'><format type='raw'/>${source}</dataStore>`;
  const withStore = (type: string, source: string) => domain(disk(nbd("10.0.9.1", store(type, source))));

  it("is gated when it is on another server", () => {
    const { disks, obstacles } = read(withStore("network", nbd("10.0.9.2")));
    expect(disks.flatMap(({ endpoints }) => endpoints.map(({ address }) => address))).toEqual([
      "10.0.9.1",
      "10.0.9.2",
    ]);
    expect(obstacles).toEqual([]);
  });

  it.each([
    ["/var/lib/data.raw", "local"],
    ["/srv/shared/data.raw", "shared-mount"],
  ])("is an obstacle in the file %s, also when only the running VM shows it", (path, kind) => {
    const [plain, live] = [domain(disk(nbd("10.0.9.1"))), withStore("file", `<source file='${path}'/>`)];
    const followed = followDisks(plain, live, plain) ?? plain;
    for (const xml of [live, followed])
      expect(read(xml)).toMatchObject({ disks: [{}, { kind }], obstacles: [expect.stringContaining(path)] });
    expect(followDisks(followed, live, followed)).toBeNull();
  });
});

it.each([
  ["model='nvdimm' access='shared'", ["local"]],
  ["model='virtio-pmem' access='shared'", ["local"]],
  ["model='nvdimm' access='private'", []],
])("memory of %s in a file of the host counts as the disks %j", (attributes, kinds) => {
  const { disks, obstacles } = read(
    domain(`<memory ${attributes}><source><path>/var/lib/pmem</path></source></memory>`),
  );
  expect([disks.map(({ kind }) => kind), obstacles.length]).toEqual([kinds, kinds.length]);
});

it("reports that a CD from a storage pool may be missing on another host", () => {
  const source = "<source file='/var/lib/iso/install.iso' pool='iso' volume='install.iso' pool_type='dir'/>";
  const xml = domain(`<disk type='file' device='cdrom'>${source}<target dev='sda'/></disk>`);
  expect(prepareDefinition(xml, { number: 1 })).toContain('startupPolicy="optional"');
  expect(read(xml).elsewhere).toEqual([expect.stringContaining("install.iso")]);
});

describe("a VM's own user", () => {
  it.each([
    ["<seclabel type='none'/>", 1, 1],
    ["<seclabel type='none' model='apparmor'/>", 2, 0],
  ])("can be combined with %s", (label, labels, warnings) => {
    const xml = domain("", label);
    expect(prepareDefinition(xml, { number: 1 }).match(/<seclabel [^>]*model=/g)).toHaveLength(labels);
    expect(prepareDefinition(xml, { number: 1 }).match(/<seclabel /g)).toHaveLength(labels);
    expect(ownUserWarnings(xml)).toHaveLength(warnings);
  });
});
