import { type CopyReport, type DiskCopy, type Replication, REPLICATION_PORTS } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import {
  blankCopy,
  firstRecord,
  freePort,
  growableDisk,
  type HostReports,
  planGrowth,
  planSecondCopy,
  reportOfCopy,
  requireTwoCurrentCopies,
  sourceCopy,
  withEnding,
  withSecondCopy,
} from "../../src/index.ts";

const GIB = 1024 ** 3;
const DISKS = [{ target: "vda", path: "/1.raw", sizeBytes: GIB }];
const created = (copy: DiskCopy): DiskCopy => ({ ...copy, stage: "created", isCurrent: true });
const [FIRST, SECOND] = [created(sourceCopy("a", 1, ["/1.raw"])), created(blankCopy("b", 2, ["/2.raw"]))];
const RECORD = firstRecord(FIRST, SECOND, { vmNumber: 1, port: 17_400, secret: "", disks: DISKS });
const SUBJECT = { vm: "db", node: 1, isRunning: true, record: {}, replication: RECORD };

/** The VM runs on the first copy, and both are current unless `first` or `second` say otherwise. */
function hosts(first: Partial<CopyReport> = {}, second: Partial<CopyReport> = {}): HostReports {
  const report = ({ id, node }: DiskCopy, change: Partial<CopyReport>) => {
    const copy: CopyReport = {
      replication: RECORD.id,
      copy: id,
      state: "current",
      isUsable: true,
      stamp: null,
      isPrimary: node === 1,
      connection: "connected",
      ...change,
    };
    return { node, diskCopies: [copy] };
  };
  return { members: [1, 2, 3], reports: { 1: report(FIRST, first), 2: report(SECOND, second) } };
}

it("a copy that the record has left behind is out of date, although its host still reports it as current", () => {
  const shown = (isCurrent: boolean) => reportOfCopy(hosts(), { ...SECOND, isCurrent });
  expect([shown(true), shown(false)]).toMatchObject([
    { state: "current", isUsable: true },
    { state: "outdated", isUsable: false },
  ]);
});

describe("vm replicate", () => {
  const plan = (reports: HostReports, to: number, isRunning = true, record: Replication = RECORD) =>
    planSecondCopy(reports, { ...SUBJECT, isRunning }, record, { to, isInDirectory: () => true });

  it("keeps the copy that the VM runs on, and changes nothing if the other one is where it is wanted", () => {
    expect(plan(hosts(), 2)).toMatchObject({ kind: "exists", kept: FIRST, second: SECOND });
    expect(plan(hosts(), 3)).toMatchObject({ kind: "new", kept: FIRST, replaced: SECOND });
  });

  it("keeps the other copy if only that is current, but not while the VM runs", () => {
    const failed = hosts({ state: "failed", isUsable: false });
    expect(plan(failed, 3, false)).toMatchObject({ kind: "new", kept: SECOND });
    expect(() => plan(failed, 3)).toThrow(expect.objectContaining({ code: "UNSAFE" }));
  });

  it("withdraws a vm unreplicate that has not completed", () => {
    const ending = withEnding(RECORD, FIRST);
    expect(plan(hosts(), 2, true, ending).kind).toBe("new");
    const copy = blankCopy("c", 2, ["/3.raw"]);
    expect(withSecondCopy(ending, FIRST, copy)).toEqual({
      ...RECORD,
      epoch: 3,
      replacement: { keep: "a", copy },
    });
  });

  it("takes the port of an ended replication only when no other is left", () => {
    const { first, last } = REPLICATION_PORTS;
    const ended = { port: first, end: "ended" } as const;
    const others = Array.from({ length: last - first }, (_, index) => ({ port: first + 1 + index }));
    expect([freePort([ended]), freePort([ended, ...others])]).toEqual([first + 1, first]);
    expect(() => freePort([{ port: first }, ...others])).toThrow("limit");
  });
});

describe("vm grow", () => {
  const disk = growableDisk(hosts(), SUBJECT, "vda");
  const file = { node: 1, path: "/1.raw", isDevice: false, sizeBytes: GIB, freeBytes: 10 * GIB };
  const device = { node: 2, path: "/dev/vg/db", isDevice: true, sizeBytes: 3 * GIB, freeBytes: 0 };
  const grow = (rooms: (typeof file)[], bytes: number) =>
    planGrowth(disk, rooms, { isRaw: true, guestBytes: bytes, neededBytes: bytes });

  it("needs a VM that runs on two current copies", () => {
    const busy = expect.objectContaining({ code: "MACHINE_BUSY" });
    expect(() => requireTwoCurrentCopies(hosts(), "db", RECORD)).not.toThrow();
    expect(() => requireTwoCurrentCopies(hosts({}, { state: "resyncing" }), "db", RECORD)).toThrow(busy);
    expect(() => growableDisk(hosts({ isPrimary: false }), SUBJECT, "vda")).toThrow(busy);
  });

  it("makes a file as large as the other copy's block device, and records a size only once", () => {
    expect(grow([file, device], 2 * GIB)).toMatchObject({
      next: { epoch: 2, disks: [{ sizeBytes: 3 * GIB }] },
      toBytes: 3 * GIB,
      needsResync: true,
    });
    expect(grow([file, file], GIB).next).toBeNull();
  });

  it("is refused if a block device is too small, or a file system would lose its reserve", () => {
    expect(() => grow([file, device], 4 * GIB)).toThrow("/dev/vg/db");
    expect(() => grow([file, file], 11 * GIB)).toThrow("reserve");
  });
});
