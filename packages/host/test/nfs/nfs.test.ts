import { XMLSerializer } from "@xmldom/xmldom";
import { describe, expect, it } from "vitest";
import { liveObstacles } from "../../src/definition/migration-obstacles.ts";
import { otherWrittenFilesOf } from "../../src/definition/other-files.ts";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { readDefinition } from "../../src/definition/read-definition.ts";
import { followDisks } from "../../src/definition/running-disks.ts";
import { vmNumber } from "../../src/definition/vm-number.ts";
import { withBackingImages } from "../../src/storage/backing-images.ts";
import { restoreDisks } from "../../src/storage/kinds.ts";
import { setMarks } from "../../src/storage/marks.ts";
import { withPreparedDisks } from "../../src/definition/hotplugged-disks.ts";
import { classify } from "../../src/storage/nfs/classify.ts";
import { chooseClient } from "../../src/storage/nfs/client-names.ts";
import { bypassedMount, parseProcesses, unboundPaths } from "../../src/storage/nfs/confinement.ts";
import { exportsOf, mountOptions, serverOf, storageName } from "../../src/storage/nfs/exports.ts";
import { parseMounts, pnfsMountsIn } from "../../src/storage/nfs/mount-table.ts";
import { freeSlot, stationAt } from "../../src/storage/nfs/network.ts";
import { settingWarnings } from "../../src/storage/nfs/recognise.ts";
import type { StorageMark } from "../../src/storage/storage-kind.ts";

const ROOT = "20 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw";
const OPTIONS = "rw,vers=4.2,rsize=65536,soft,proto=tcp,sec=sys,clientaddr=10.0.9.4,addr=10.0.9.1";
const nfsLine = ({ id = 40, path = "/srv/vms", source = "10.0.9.1:/export/vms", options = OPTIONS } = {}) =>
  `${id} 20 0:${id} / ${path} rw,relatime shared:9 - nfs4 ${source} ${options}`;

function recognised(lines: string[], paths: (string | [string, string])[], pnfs: string[] = []) {
  const images = paths.map((each) => {
    const [path, realPath] = typeof each === "string" ? [each, each] : each;
    return { path, realPath, isMedium: path.endsWith(".iso") };
  });
  const mounts = parseMounts([ROOT, ...lines].join("\n"));
  return classify(images, { mounts, pnfs, ownAddresses: ["10.0.9.4"] }, 1234);
}

const MARKS = recognised([nfsLine()], ["/srv/vms/a.qcow2"]).marks;
const disk = (path: string, below = "", driver = "<driver name='qemu' type='qcow2'/>") =>
  `<disk type='file' device='disk'>${driver}<source file='${path}'/>${below}<target dev='vda'/></disk>`;
const backing = (path: string) =>
  `<backingStore type='file'><format type='qcow2'/><source file='${path}'/></backingStore>`;

function definition(devices: string, marks: readonly StorageMark[] = MARKS): string {
  const head = "<name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid><memory>1024</memory>";
  const domain = parseDomain(`<domain type='qemu'>${head}<devices>${devices}</devices></domain>`, "a");
  setMarks(domain, "nfs", marks);
  return new XMLSerializer().serializeToString(domain);
}
const obstaclesOf = (xml: string) => readDefinition(xml, "a", []).obstacles;

describe("recognising an export", () => {
  it("records its server, and mounts it hard although the host's mount is soft", () => {
    const [found] = exportsOf(MARKS);
    expect(found).toMatchObject({ path: "/srv/vms", address: "10.0.9.1", directory: "/export/vms" });
    expect(found && mountOptions(found).split(",")).toEqual(expect.arrayContaining(["hard", "vers=4.2"]));
    expect(found && mountOptions(found)).not.toMatch(/soft|clientaddr/);
  });

  it("keeps a port, and the probe finds it in the storage's name", () => {
    const { marks } = recognised([nfsLine({ options: `${OPTIONS},port=2050` })], ["/srv/vms/a"]);
    expect(exportsOf(marks).map(storageName).map(serverOf)).toEqual([{ address: "10.0.9.1", port: 2050 }]);
    expect(["10.0.9.1:10809", "/srv/vms/a"].map(serverOf)).toEqual([null, null]);
  });

  it("sees through autofs, and reads a path with a blank", () => {
    const autofs = String.raw`39 20 0:39 / /srv/my\040vms rw - autofs systemd-1 rw,direct`;
    const { marks } = recognised([autofs, nfsLine({ path: String.raw`/srv/my\040vms` })], ["/srv/my vms/a"]);
    expect(marks).toMatchObject([{ path: "/srv/my vms" }]);
  });

  it("says which address a server's name stands for", () => {
    const { marks, warnings } = recognised([nfsLine({ source: "nas:/export/vms" })], ["/srv/vms/a"]);
    expect([marks, warnings]).toEqual([MARKS, [expect.stringMatching(/nas.*10\.0\.9\.1/)]]);
  });

  it.each([
    ["sec=sys", "sec=krb5p", "Kerberos"],
    ["proto=tcp", "proto=rdma", "RDMA"],
    ["proto=tcp", "proto=udp", "proto=udp"],
    ["sec=sys", "sec=sys,xprtsec=tls", "TLS"],
    ["vers=4.2", "vers=4.0", "4.0"],
    ["addr=10.0.9.1", "addr=fd00::1", "IPv6"],
    ["addr=10.0.9.1", "addr=10.0.9.4", "is this host"],
  ])("refuses a mount that has, instead of %s, %s", (usual, other, word) => {
    const found = recognised([nfsLine({ options: OPTIONS.replace(usual, other) })], ["/srv/vms/a"]);
    expect(found).toEqual({ marks: [], warnings: [expect.stringContaining(word)] });
  });

  it("advises on root_squash only for images that exist on a mount which it refuses", () => {
    const line = nfsLine({ options: OPTIONS.replace("proto=tcp", "proto=udp") });
    const host = { mounts: parseMounts(`${ROOT}\n${line}`), pnfs: [], ownAddresses: [] };
    const images = [{ path: "/srv/vms/a", realPath: "/srv/vms/a", isMedium: false }];
    expect(classify(images, host, 1234).warnings).toEqual([expect.stringContaining("user 1234")]);
    expect(classify(images, host, null).warnings).toEqual([expect.not.stringContaining("root_squash")]);
  });

  it("refuses pNFS", () => {
    const statistics = (path: string, layout: string) =>
      `device s:/e mounted on ${path} with fstype nfs4 statvers=1.1\n\tnfsv4:\tbm0=0x1,sessions,pnfs=${layout},lease_time=90\n`;
    const pnfs = pnfsMountsIn(
      statistics("/srv/iso", "not configured") + statistics("/srv/vms", "LAYOUT_SCSI"),
    );
    expect(pnfs).toEqual(["/srv/vms"]);
    expect(recognised([nfsLine()], ["/srv/vms/a"], pnfs).marks).toEqual([]);
  });

  it("names the real path behind a symbolic link, and ignores an export with only a medium", () => {
    expect(recognised([nfsLine()], [["/images/a", "/srv/vms/a"], "/srv/vms/b.iso"])).toEqual({
      marks: [],
      warnings: [expect.stringContaining("/srv/vms/a")],
    });
  });

  it.each<[string, string]>([
    ["/srv/vms/scratch/b", "/srv/vms/scratch/b"],
    ["/srv/vms/link", "/var/b"],
  ])("does not take %s for a file on the export above it", (path, realPath) => {
    const scratch = "41 40 8:2 / /srv/vms/scratch rw - ext4 /dev/sdb rw";
    const { marks } = recognised([nfsLine(), scratch], ["/srv/vms/a", [path, realPath]]);
    expect(obstaclesOf(definition(disk("/srv/vms/a"), marks))).toEqual([]);
    expect(obstaclesOf(definition(disk(path), marks))).toHaveLength(1);
  });

  it("does not mark an export on which the VM also writes its UEFI variables or persistent memory", () => {
    const host = { mounts: parseMounts(`${ROOT}\n${nfsLine()}`), pnfs: [], ownAddresses: [] };
    const images = [{ path: "/srv/vms/a", realPath: "/srv/vms/a", isMedium: false }];
    const found = (xml: string) =>
      classify(
        images,
        host,
        1234,
        otherWrittenFilesOf(parseDomain(`<domain><name>a</name>${xml}</domain>`, "a")),
      );
    const nvdimm = "<memory model='nvdimm'><source><path>/srv/vms/b</path></source></memory>";
    for (const xml of ["<os firmware='efi'><nvram>/srv/vms/b</nvram></os>", `<devices>${nvdimm}</devices>`])
      expect(found(xml)).toEqual({ marks: [], warnings: [expect.stringContaining("/srv/vms/b")] });
    expect(found("<os firmware='efi'/>")).toEqual({ marks: MARKS, warnings: [] });
  });

  it("names the host's settings that are in the way", () => {
    const settings = "/p/recover_lost_locks:N\n/p/nfs4_unique_id:abc\nnamespaces = [ ]\n";
    expect([true, false].map((hasLocks) => settingWarnings(settings, hasLocks, true).length)).toEqual([3, 1]);
    expect(settingWarnings(settings, true, false).join()).not.toContain("recover_lost_locks");
    expect(settingWarnings('/p/recover_lost_locks:Y\nnamespaces = [ "mount" ]\n', true, true)).toEqual([]);
  });
});

describe("a definition with disks on NFS", () => {
  const chain = definition(disk("/srv/vms/a.qcow2", backing("/srv/vms/base.qcow2")));

  it("fails over and can be adopted, with its backing chain", () => {
    expect(obstaclesOf(chain)).toEqual([]);
    expect(liveObstacles(chain, readDefinition(chain, "a", []))).toEqual([]);
  });

  it.each([
    disk("/var/a.snapshot", backing("/srv/vms/a.qcow2")),
    disk("/srv/vms/a.qcow2", backing("/var/base.qcow2")),
    disk("/srv/vms/../a.qcow2"),
    disk("/srv/vms2/a.qcow2"),
  ])("does not fail over with %s", (devices) => {
    expect(obstaclesOf(definition(devices))).not.toEqual([]);
  });

  it.each([{ address: "10.0.9.1 }; flush ruleset" }, { version: "4.2,soft" }, { path: "/srv/../srv/vms" }])(
    "counts as local with the edited mark %j",
    (change) => {
      const marks = MARKS.map((mark) => ({ ...mark, ...change })) as unknown as StorageMark[];
      expect(obstaclesOf(definition(disk("/srv/vms/a"), marks))).toHaveLength(1);
    },
  );

  it("starts on its own mount, without the page cache or a change of owners", () => {
    const started = prepareDefinition(chain, { number: 7 });
    expect(started.match(/file="\/run\/quorate-storage\/7\/srv\/vms\/\w+\.qcow2"/g)).toHaveLength(2);
    expect(started.match(/<seclabel model="dac" relabel="no"/g)).toHaveLength(2);
    expect(started).toMatch(/cache="none"/);
    expect(started).toMatch(/ error_policy="stop"/);
    expect(followDisks(chain, restoreDisks(started), chain)).toBeNull();
  });

  it("names the backing images that only headers name, unless the definition ends the chain", () => {
    const below = (name: string) => ({ path: `/srv/vms/${name}`, format: "qcow2" });
    const found = new Map([
      ["/srv/vms/a", below("b")],
      ["/srv/vms/b", below("c")],
    ]);
    const pathsOf = (xml: string) =>
      prepareDefinition(withBackingImages(definition(xml), found), { number: 7 }).match(
        /(?<=storage\/7\/srv\/vms\/)\w/g,
      );
    expect(pathsOf(disk("/srv/vms/a"))).toEqual(["a", "b", "c"]);
    expect(pathsOf(disk("/srv/vms/a", backing("/srv/vms/b")))).toEqual(["a", "b", "c"]);
    expect(pathsOf(disk("/srv/vms/a", "<backingStore/>"))).toEqual(["a"]);
  });

  it("gives the target of a live migration its own mount's path for an overlay that a backup has added", () => {
    const started = prepareDefinition(chain, { number: vmNumber(readDefinition(chain, "a", []).uuid) });
    expect(withPreparedDisks(started)).toBeNull();
    const withOverlay = started.replace(/\/run\/quorate-storage\/\d+(?=\/srv\/vms\/a\.)/, "");
    expect([withOverlay === started, withPreparedDisks(withOverlay)]).toEqual([false, started]);
  });
});

it("a start takes over both client names, and a live migration the one that its source does not use", () => {
  expect(chooseClient({ by: "start" })).toEqual({ client: "a", evicted: "b" });
  expect(["a", "b", null].map((handover) => chooseClient({ by: "migration", handover }))).toEqual(
    ["b", "a", "a"].map((client) => ({ client, evicted: null })),
  );
});

it("gives each client an address of its own", () => {
  expect(freeSlot([4094, 2], 4092)).toBe(3);
  expect(stationAt(4094).address).toBe("169.254.239.254");
});

it("finds what a process can still reach through the host's mount", () => {
  const vm = { vm: "a", number: 7, images: [], marks: MARKS };
  const own = nfsLine({ id: 50, path: "/run/quorate-storage/7/srv/vms" });
  const bound = nfsLine({ id: 50 }).replace(/^50 20/, "51 40");
  const file = (flags: string, mount: number) => `pos:\t0\nflags:\t${flags}\nmnt_id:\t${mount}\nino:\t1`;
  const found = (...lines: string[]) =>
    parseProcesses(["process 9", ROOT, nfsLine(), own, ...lines, ""].join("\n")).map((each) => [
      unboundPaths(each, vm),
      bypassedMount(each, vm)?.id,
    ]);
  expect(found(file("02140002", 50), file("02140000", 40))).toEqual([[["/srv/vms"], undefined]]);
  expect(found(bound, file("02140002", 51))).toEqual([[[], undefined]]);
  expect(found(bound, file("02140002", 40))).toEqual([[[], 40]]);
});
