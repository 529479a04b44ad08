import {
  type DiskMove,
  type SourceFiles,
  type TargetPlace,
  VM_FEATURES,
  type VmRecord,
} from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { addSample, beginHistory, stallOf } from "../src/agent/migration-progress.ts";
import { diskMoveRequest, outcomeOnNfs, pathsToAsk, planDiskMove } from "../src/index.ts";
import { CASES } from "./support/disk-move-cases.ts";
import { emptyReport, record } from "./support/master-bench.ts";

const [MIB, GIB] = [2 ** 20, 2 ** 30];

describe("a move with disks", () => {
  it.each(Object.entries(CASES))("%s", (_rule, holds) => {
    expect(holds()).toBe(true);
  });

  it("has no time limit while the target lacks ever less, and is given up if the guest writes as fast", () => {
    const endAfter = (lacking: readonly number[]) =>
      stallOf(
        lacking.reduce(
          (history, differingMib, minute) => {
            const memory = {
              totalMib: 0,
              remainingMib: 0,
              sentMib: 0,
              sentMibPerS: 0,
              dirtyMibPerS: 0,
              throttlePercent: 0,
            };
            const disks = { totalMib: 90, sentMib: 100 * minute, differingMib };
            return addSample(history, { ...memory, elapsedMs: 0, round: 0, disks }, minute * 60e6);
          },
          beginHistory(0, 512),
        ),
      ).atUs / 60e6;
    expect([endAfter([90, 80, 70, 60]), endAfter([90, 80, 85, 80])]).toEqual([13, 11]);
  });
});

describe("the request for it", () => {
  const reports = Object.fromEntries(
    [1, 2].map((node) => [node, { ...emptyReport(node), features: [...VM_FEATURES] }]),
  );
  const ask = (change: Partial<VmRecord>, withDisks: { directory?: string } = {}, nodes = [1, 2]) =>
    diskMoveRequest(
      { nodes, reports },
      { node: 1, record: record({ storage: "local", ...change }) },
      { vm: "a", to: 2, withDisks },
    );

  it("is an ordinary move for a VM on shared storage, unless it names a directory", () => {
    expect([ask({}), ask({ storage: "shared" })]).toEqual([{ vm: "a", from: 1, to: 2 }, null]);
    expect(() => ask({ storage: "shared" }, { directory: "/big" })).toThrow(
      mentioning("no local disk", "/big"),
    );
  });

  it("is refused for a VM that is about to start or to stop, for the policy restart, and beside a host of unknown version", () => {
    expect(() => ask({ released: { to: null } })).toThrow(mentioning("about to"));
    expect(() => ask({ wanted: "stopped" })).toThrow(mentioning("about to"));
    expect(() => ask({ move: "restart" })).toThrow(mentioning("policy"));
    expect(() => ask({}, {}, [1, 2, 3])).toThrow(mentioning("node 3"));
  });

  it("is refused for a VM that has moved onto NFS, back to a host that still has its old images", () => {
    const old = record({ released: { to: null, disks: { from: 2, to: 1, move: {} as DiskMove } } });
    const back = (records: VmRecord[]) =>
      diskMoveRequest(
        { nodes: [1, 2], reports: { 2: { ...emptyReport(2), records } } },
        { node: 1, record: record({ storage: "shared" }) },
        { vm: "a", to: 2 },
      );
    expect(() => back([old])).toThrow(mentioning("not yet deleted"));
    expect(back([])).toBeNull();
  });

  it("is accepted for a stopped VM with any policy, unless a command holds its disks", () => {
    const stopped = { wanted: "stopped", released: { to: null }, move: "restart" } as const;
    expect(ask(stopped)).toEqual({ vm: "a", from: 1, to: 2, isStopped: true });
    expect(() => ask({ ...stopped, hold: { id: "1", node: 1 } })).toThrow(mentioning("held"));
  });
});

describe("its plan", () => {
  const image = { fileId: "1", format: "qcow2", sizeBytes: 40 * GIB, usedBytes: 4 * GIB } as const;
  const source: SourceFiles = {
    images: [
      { ...image, target: "vda", from: "/images/a.qcow2" },
      { ...image, target: "vdb", from: "/data/b.qcow2" },
    ],
    media: [{ target: "sda", from: "/images/seed.iso", sizeBytes: MIB, sha256: "seed" }],
    obstacles: [],
  };
  const fileSystem = {
    device: "8",
    kind: "local",
    isWritable: true,
    freeBytes: 10 * GIB,
    totalBytes: 100 * GIB,
  } as const;

  function plan(
    directory: string | undefined,
    found: (path: string) => Partial<TargetPlace> = () => ({}),
    files = source,
  ) {
    const request = { vm: "a", from: 1, to: 2, directory };
    const places = pathsToAsk(files, request).map(({ path }) => ({
      path,
      exists: false,
      fileSystem,
      ...found(path),
    }));
    const { images, media } = planDiskMove(files, places, request).files;
    return [
      ...images.map(({ to }) => to),
      ...media.map(({ to, isCopied }) => (isCopied ? to : `reused ${to}`)),
    ];
  }
  const only = (wanted: string, place: Partial<TargetPlace>) => (path: string) =>
    path === wanted ? place : {};

  it("keeps the paths, or puts all files into the directory", () => {
    expect(plan(undefined)).toEqual(["/images/a.qcow2", "/data/b.qcow2", "/images/seed.iso"]);
    expect(plan("/big/")).toEqual(["/big/a.qcow2", "/big/b.qcow2", "/big/seed.iso"]);
  });

  it("reuses a medium only if it has the same checksum", () => {
    const having = (sha256: string) => only("/images/seed.iso", { exists: true, sha256 });
    expect(plan("/big", having("seed")).at(-1)).toBe("reused /images/seed.iso");
    expect(plan("/big", having("other")).at(-1)).toBe("/big/seed.iso");
    expect(() => plan(undefined, having("other"))).toThrow(mentioning("/images/seed.iso", "exists"));
  });

  it("puts all files into a directory on NFS, also a medium that the target has on its own disk", () => {
    const found = (path: string): Partial<TargetPlace> =>
      path.startsWith("/nfs")
        ? { fileSystem: { ...fileSystem, kind: "nfs" } }
        : { exists: true, sha256: "seed" };
    expect(plan("/nfs", found)).toEqual(["/nfs/a.qcow2", "/nfs/b.qcow2", "/nfs/seed.iso"]);
  });

  it("promises a failover on NFS only if nothing else prevents it, and refuses an export that cannot be fenced", () => {
    const request = { vm: "a", from: 1, to: 2, directory: "/nfs" };
    const found = { isFenced: true, warnings: [], obstacles: [], hasHostNetworks: false };
    expect(outcomeOnNfs(request, found)).toMatch(/can fail over/);
    expect(outcomeOnNfs(request, { ...found, hasHostNetworks: true })).toMatch(/but its network/);
    expect(outcomeOnNfs(request, { ...found, obstacles: ["it has a PCI card"] })).toMatch(/but.*PCI card/);
    const unfenced = { ...found, isFenced: false, warnings: ["it uses Kerberos"] };
    expect(() => outcomeOnNfs(request, unfenced)).toThrow(mentioning("Kerberos"));
  });

  it("adds up the disks that share a file system, and leaves a reserve", () => {
    const tight = { ...fileSystem, freeBytes: 8.5 * GIB };
    expect(() => plan(undefined, () => ({ fileSystem: tight }))).toThrow(mentioning(9217, 8704));
    expect(plan(undefined, (path) => ({ fileSystem: { ...tight, device: path } }))).toHaveLength(3);
  });

  it.each([
    ["exists", { exists: true }],
    ["no directory /data", { fileSystem: null }],
    ["shared storage", { fileSystem: { ...fileSystem, kind: "shared" } }],
    ["names that directory", { fileSystem: { ...fileSystem, kind: "nfs" } }],
    ["may not create", { fileSystem: { ...fileSystem, isWritable: false } }],
    ["memory", { fileSystem: { ...fileSystem, kind: "memory" } }],
  ] as const)("refuses a place: %s", (why, place) => {
    expect(() => plan(undefined, only("/data/b.qcow2", place))).toThrow(mentioning(why));
  });

  it("copies a medium of any size that the target has the space for", () => {
    const withMedium = (sizeBytes: number) =>
      plan(undefined, undefined, {
        ...source,
        media: [{ target: "sda", from: "/a.iso", sizeBytes, sha256: "" }],
      });
    expect(withMedium(GIB).at(-1)).toBe("/a.iso");
    expect(() => withMedium(2 * GIB)).toThrow(mentioning(11_264, 10_240));
  });

  it("refuses two files of one name, and what the source objects to", () => {
    const refused = (change: Partial<SourceFiles>) => () => plan("/big", undefined, { ...source, ...change });
    const medium = { target: "sda", from: "/isos/a.qcow2", sizeBytes: MIB, sha256: "" };
    expect(refused({ media: [medium] })).toThrow(mentioning("both", "/big/a.qcow2"));
    expect(refused({ obstacles: [{ why: "it has snapshots", hint: "" }] })).toThrow(mentioning("snapshots"));
  });
});
