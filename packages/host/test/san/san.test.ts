import { XMLSerializer } from "@xmldom/xmldom";
import { describe, expect, it } from "vitest";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { applyStorageConfig, prepareDefinition, readDefinition } from "../../src/index.ts";
import { requirementsOf } from "../../src/offers/requirements.ts";
import { setMarks } from "../../src/storage/marks.ts";
import type { BlockDevice } from "../../src/storage/san/block-devices.ts";
import { isAt, locateDevice, locateVolume } from "../../src/storage/san/locate.ts";
import type { LogicalVolume } from "../../src/storage/san/lvm.ts";
import { foreignKeys, keyOf, keysToPreempt } from "../../src/storage/san/reservation-keys.ts";
import type { StorageMark } from "../../src/storage/storage-kind.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const [ONE, TWO] = [`naa.${"1".repeat(32)}`, `naa.${"2".repeat(32)}`];
const ISCSI = "/sys/devices/platform/host2/session1/target2:0:0/2:0:0:0/block/sdb";
const FIBRE_CHANNEL = "/sys/devices/pci0000:00/0000:03:00.0/host5/rport-5:0-2/target5:0:0/5:0:0:1/block/sdc";
const SATA = "/sys/devices/pci0000:00/0000:00:1f.2/ata1/host0/target0:0:0/0:0:0:0/block/sda";
const SAS =
  "/sys/devices/pci0000:00/0000:02:00.0/host1/port-1:0/end_device-1:0/target1:0:0/1:0:0:0/block/sda";
const NVME = "/sys/devices/pci0000:00/0000:01:00.0/nvme/nvme0/nvme0n1";

const BLANK = {
  name: "x",
  location: "/sys/devices/virtual/block/x",
  wwid: "",
  mapperUuid: "",
  partition: "",
  below: [],
};
const disk = (location: string, wwid = ONE): BlockDevice => ({ ...BLANK, location, wwid });
const mapped = (mapperUuid: string, ...below: BlockDevice[]): BlockDevice => ({
  ...BLANK,
  mapperUuid,
  below,
});
const MAP = mapped("mpath-3111", disk(ISCSI), disk(FIBRE_CHANNEL));

describe("a block device", () => {
  it.each([SATA, SAS, NVME])("at %s stays local although it has a WWID", (location) => {
    expect(locateDevice(disk(location))).toBeNull();
    expect(locateDevice(mapped("mpath-3111", disk(location)))).toBeNull();
  });

  it.each([
    ["an iSCSI disk", disk(ISCSI), ""],
    ["a Fibre Channel disk", disk(FIBRE_CHANNEL), ""],
    ["a multipath map", MAP, ""],
    ["a partition", { ...BLANK, partition: "2", below: [disk(ISCSI)] }, "2"],
    ["a map's partition", mapped("part3-mpath-3111", MAP), "3"],
  ])("that is %s is located by its WWID", (_what, device, partition) => {
    expect(locateDevice(device)).toEqual({ luns: [ONE], volume: "", partition });
  });

  it.each([
    ["an encrypted LUN", mapped("CRYPT-LUKS2-1", disk(ISCSI))],
    ["a map of two LUNs", mapped("mpath-3111", disk(ISCSI), disk(ISCSI, TWO))],
    ["a LUN with a vendor's text as its id", disk(ISCSI, "t10.LIO-ORG disk")],
  ])("that is %s has an obstacle", (_what, device) => {
    expect(locateDevice(device)).toHaveProperty("obstacle");
  });

  it("is not mistaken for another of the same name, or for its clone", () => {
    const [lun, volume] = [
      { luns: [ONE], volume: "", partition: "" },
      { luns: [ONE], volume: "LVM-1", partition: "" },
    ];
    const others = [disk(ISCSI, TWO), disk(SATA), { ...BLANK, partition: "1", below: [MAP] }];
    expect([MAP, ...others].map((device) => isAt(device, lun))).toEqual([true, false, false, false]);
    const volumes = [mapped("LVM-1", MAP), mapped("LVM-2", MAP), mapped("LVM-1", MAP, disk(ISCSI, TWO))];
    expect(volumes.map((device) => isAt(device, volume))).toEqual([true, false, false]);
  });
});

describe("a logical volume", () => {
  const THICK: LogicalVolume = {
    ...{
      path: "/dev/vg/a",
      mapperPath: "/dev/mapper/vg-a",
      mapperUuid: "LVM-1",
      group: "vg",
      groupUuid: "1",
    },
    ...{ layout: ["linear"], role: ["public"], lockType: "", systemId: "", isAutoactivated: false },
  };

  it("is on all LUNs of its group, or local with a group of local disks", () => {
    expect(locateVolume(THICK, [disk(ISCSI, TWO), MAP])).toMatchObject({ luns: [ONE, TWO], volume: "LVM-1" });
    expect(locateVolume(THICK, [disk(SATA)])).toBeNull();
  });

  it.each([{ layout: ["raid", "raid1"] }, { lockType: "sanlock" }, { systemId: "alpha" }])(
    "with %j has an obstacle",
    (change) => {
      expect(locateVolume({ ...THICK, ...change }, [MAP])).toHaveProperty("obstacle");
    },
  );
});

describe("a definition", () => {
  const MARK = { path: "/dev/vg/a", luns: `${ONE} ${TWO}`, volume: "LVM-1" };

  function marked(mark: StorageMark, inSource = ""): string {
    const xml = `<disk type='block'><driver name='qemu' cache='writeback'/><source dev='/dev/vg/a'>${inSource}</source><target dev='vda'/></disk>`;
    const domain = parseDomain(definitionOf("a", 1, xml), "f");
    setMarks(domain, "san", [mark]);
    return new XMLSerializer().serializeToString(domain);
  }
  const fencingOf = (xml: string) => readDefinition(xml, "f").disks[0]?.storage?.fencing;

  it("is fenced by its storage only while the configuration lists all of its LUNs", () => {
    const xml = marked(MARK);
    expect(applyStorageConfig(xml, { luns: [ONE] })).toBe(xml);
    expect(readDefinition(xml, "f").obstacles).toEqual([
      expect.stringContaining(`quorate storage test ${ONE}+${TWO}`),
    ]);
    const listed = applyStorageConfig(xml, { luns: [TWO, ONE] });
    expect(readDefinition(listed, "f").obstacles).toEqual([]);
    expect([xml, listed, applyStorageConfig(listed, {})].map(fencingOf)).toEqual(["none", "storage", "none"]);
  });

  it("is not fenced if its guest can register keys", () => {
    expect(fencingOf(marked({ ...MARK, reserved: "yes" }, "<reservations managed='yes'/>"))).toBe("none");
  });

  it("is started past the page cache, and needs no active volume on the other hosts", () => {
    expect(prepareDefinition(marked(MARK), { number: 1 })).toMatch(/cache="none" error_policy="stop"/);
    expect([...requirementsOf(marked(MARK)).values()].map(({ name }) => name)).not.toContain(MARK.path);
  });

  it("names the obstacle of a volume that must stay on one host", () => {
    const { disks, obstacles } = readDefinition(marked({ path: MARK.path, obstacle: "is thin" }), "f");
    expect([disks[0]?.kind, obstacles]).toEqual(["local", [expect.stringContaining("it is thin")]]);
  });
});

describe("a fence", () => {
  const key = (node: number, term: number, number: number) => keyOf("a", node, { term, number });

  it("takes every key that is neither of a spared node nor of a later view", () => {
    const old = [key(2, 4, 9), key(2, 5, 7), key(7, 1, 1), key(3, 5, 2)];
    const kept = [key(1, 5, 7), key(3, 5, 8), key(4, 6, 1), keyOf("b", 2, { term: 5, number: 7 })];
    expect(keysToPreempt([...old, ...old, ...kept], "a", [1], { term: 5, number: 7 })).toEqual(old);
  });

  it("orders counters that have wrapped around, and takes a key that is far ahead for old", () => {
    const keys = [key(1, 65_535, 3), key(2, 65_537, 1), key(3, 70_000, 1)];
    expect(keysToPreempt(keys, "a", [], { term: 65_536, number: 2 })).toEqual([keys[0], keys[2]]);
  });

  it("tells other clusters' and programs' keys from its own", () => {
    const others = [keyOf("b", 1, { term: 1, number: 1 }), key(1, 1, 1).slice(0, 12)];
    expect(foreignKeys([key(1, 1, 1), ...others], "a")).toEqual(others);
  });
});
