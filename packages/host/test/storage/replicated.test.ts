import type { Replication } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import {
  HostStorage,
  imagePathsOf,
  localDisksOf,
  prepareDefinition,
  qcow2DevicesOf,
  readDefinition,
  restoreDisks,
  withoutReplication,
  withReplication,
} from "../../src/index.ts";
import { parseResourceStates } from "../../src/storage/replicated/resource-states.ts";
import { replicationMarks } from "../../src/storage/replicated/replicated.ts";
import type { HostImage, StorageVm } from "../../src/storage/storage-kind.ts";

const FILE = "/var/lib/libvirt/images/web 1.qcow2";
const VOLUME = "/dev/vms/data";

const disk = (type: string, source: string, target: string, rest = "", device = "disk") =>
  `<disk type='${type}' device='${device}'><source ${source}/><target dev='${target}'/>${rest}</disk>`;
const domain = (...disks: string[]) =>
  `<domain type='qemu'><name>web1</name><uuid>11111111-2222-3333-4444-555555555555</uuid><memory>65536</memory><devices>${disks.join("")}</devices></domain>`;

const XML = domain(
  disk("file", `file='${FILE}'`, "vda", "<driver name='qemu' type='qcow2' cache='writeback'/>"),
  disk("block", `dev='${VOLUME}'`, "vdb"),
  disk("file", "file='/srv/install.iso'", "sda", "", "cdrom"),
);
const RECORD: Replication = {
  ...{ id: "0a1b2c3d", epoch: 1, vmNumber: 1, port: 17_400, secret: "", copies: [], spared: [] },
  disks: localDisksOf(XML, "web1").map(({ target, path }) => ({ target, path, sizeBytes: 1 })),
};

describe("the definition of a replicated VM", () => {
  const marked = withReplication(XML, RECORD);
  const started = prepareDefinition(marked, { number: 1 });

  it("has no obstacle to a failover, unlike the plain one", () => {
    expect(readDefinition(XML, "web1").obstacles).toHaveLength(2);
    expect(readDefinition(marked, "web1").obstacles).toEqual([]);
  });

  it("is started on the replicated devices, without the page cache", () => {
    const devices = ["/dev/quorate/0a1b2c3d-0", "/dev/quorate/0a1b2c3d-1"];
    expect(imagePathsOf(started, "web1")).toEqual([...devices, "/srv/install.iso"]);
    expect(started.match(/cache="none"/g)).toHaveLength(2);
  });

  it("has the device of its qcow2 image checked for leaks, and no raw one", async () => {
    const checked: string[] = [];
    const prepare = (vm: StorageVm) => Promise.resolve(void checked.push(...qcow2DevicesOf(vm)));
    const storage = new HostStorage(new Map([["replicated", { prepare } as never]]));
    await storage.prepare({ vm: "web1", xml: marked }, null);
    expect(checked).toEqual(["/dev/quorate/0a1b2c3d-0"]);
  });

  it("counts a local overlay as a snapshot", () => {
    const overlay = `<source file="/overlay"/><backingStore type="file"><source file="${FILE}"/></backingStore>`;
    const [top] = readDefinition(marked.replace(`<source file="${FILE}"/>`, overlay), "web1").disks;
    expect(top?.snapshotOf).toBe(FILE);
  });

  it("gets its own paths and types back from the running VM", () => {
    expect(localDisksOf(withoutReplication(restoreDisks(started), RECORD, []), "web1")).toEqual([
      { target: "vda", path: FILE, format: "qcow2" },
      { target: "vdb", path: VOLUME, format: "raw" },
    ]);
    expect(restoreDisks(started)).toContain(`<source file="${FILE}"/>`);
  });

  it("names the second copy's files when replication ends there", () => {
    const plain = withoutReplication(marked, RECORD, ["/srv/a.qcow2", "/srv/b.img"]);
    expect(readDefinition(plain, "web1").disks.map(({ kind, source }) => [kind, source])).toEqual([
      ["local", "/srv/a.qcow2"],
      ["local", "/srv/b.img"],
    ]);
    expect(plain).not.toContain("block");
  });

  it("is what the original XML becomes when it is defined again", async () => {
    const recognise = (images: readonly HostImage[]) =>
      Promise.resolve({ marks: replicationMarks(RECORD, images), warnings: [] });
    const storage = new HostStorage(new Map([["replicated", { recognise } as never]]));
    expect((await storage.recognise(XML, () => true, { before: marked })).xml).toBe(marked);
  });

  it("is refused where the cluster does not know its replication, as after a restore", async () => {
    const defined = new HostStorage(new Map()).recognise(marked, () => true);
    await expect(defined).rejects.toMatchObject({ code: "UNSAFE" });
  });

  it.each([
    ["<shareable/>", "disk"],
    ["<driver type='vmdk'/>", "disk"],
    ["<backingStore type='file'><source file='/srv/base.qcow2'/></backingStore>", "disk"],
    ["", "lun"],
  ])("cannot be made for a disk with %s as %s", (rest, device) => {
    const xml = domain(disk("block", `dev='${VOLUME}'`, "vda", rest, device));
    expect(() => localDisksOf(xml, "web1")).toThrow(expect.objectContaining({ code: "UNSAFE" }));
  });
});

describe("DRBD's state of a resource with two volumes", () => {
  const stateOf = (suspended: string, connection: string, ...volumes: [string, string, string][]) => {
    const lines = [
      "exists resource name:own role:Primary suspended:no",
      `exists resource name:quorate-0a1b2c3d role:Secondary suspended:${suspended}`,
      `exists connection name:quorate-0a1b2c3d peer-node-id:0 connection:${connection} role:Primary`,
      ...volumes.flatMap(([own, replication, peer], volume) => [
        `exists device name:quorate-0a1b2c3d volume:${volume} disk:${own} size:1000`,
        `exists peer-device name:quorate-0a1b2c3d volume:${volume} replication:${replication} peer-disk:${peer} out-of-sync:${own === "Inconsistent" ? 500 : 0}`,
      ]),
      "exists -",
    ];
    const states = parseResourceStates(lines.join("\n"), () => 2);
    expect([...states.keys()]).toEqual(["0a1b2c3d"]);
    return states.get("0a1b2c3d");
  };
  const WHOLE: [string, string, string] = ["UpToDate", "Established", "UpToDate"];

  it("is that of its weakest volume", () => {
    expect(stateOf("no", "Connected", WHOLE, ["Inconsistent", "SyncTarget", "UpToDate"])).toEqual({
      ...{ isPrimary: false, isSuspended: false, disk: "inconsistent", connection: "connected" },
      ...{
        peer: { isPrimary: true, disk: "up-to-date" },
        isPeerOutdated: false,
        resync: "target",
        hasFailedFlush: false,
        hasDifferences: true,
        percent: 75,
        missingBytes: 512_000,
        targetVolumes: 1,
      },
    });
    expect(stateOf("no", "Connected", WHOLE, ["UpToDate", "Established", "Diskless"])?.peer?.disk).toBe(
      "diskless",
    );
  });

  it("shows a flush that has failed, although the disk stays up to date", () => {
    const failed = (ordering: string, disk: string) =>
      stateOf(`no write-ordering:${ordering}`, "Connected", [disk, "Established", "UpToDate"])
        ?.hasFailedFlush;
    expect([failed("flush", "UpToDate"), failed("drain", "UpToDate")]).toEqual([false, true]);
    expect(failed("drain", "Diskless")).toBe(false);
  });

  it("is not connected before every volume is", () => {
    const state = stateOf("fencing,no-disk", "Connected", WHOLE, ["UpToDate", "Off", "DUnknown"]);
    expect(state).toMatchObject({ connection: "connecting", peer: null, isSuspended: true });
  });

  it("has no disk while a volume is missing", () => {
    expect(stateOf("no", "StandAlone", WHOLE)).toMatchObject({ disk: "diskless", connection: "standalone" });
  });
});
