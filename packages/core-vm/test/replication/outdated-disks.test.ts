import type { DiskCopy, Replication } from "@quorate/contracts";
import { expect, it } from "vitest";
import { outdatedDiskWarnings } from "../../src/index.ts";

const copy = (node: number, path: string, change: Partial<DiskCopy> = {}): DiskCopy => ({
  ...{ id: `0000000${node}`, node, paths: [path], hasOwnFiles: false },
  ...{ stage: "created", isCurrent: true, stamp: null, ...change },
});
const [ORIGINAL, SECOND] = ["/images/web1.raw", "/images/web1-vda-1.raw"];
const BEHIND = { isCurrent: false };

function warnings(path: string, copies: DiskCopy[], change: Partial<Replication> = { end: "ended" }) {
  const disks = [{ target: "vda", path: ORIGINAL, sizeBytes: 512 }];
  const record = { id: "00000001", epoch: 1, vmNumber: 1, port: 17_400, secret: "", spared: [] };
  return outdatedDiskWarnings([{ ...record, disks, copies, ...change }], ["/images/other.raw", path]);
}

it("warns of a disk that was given up or had fallen behind, and names the current copy", () => {
  const named: unknown = expect.stringMatching(`^${ORIGINAL} has old data.* ${SECOND} on node 2$`);
  expect(warnings(ORIGINAL, [copy(2, SECOND)])).toEqual([named]);
  expect(warnings(ORIGINAL, [copy(1, ORIGINAL, BEHIND), copy(2, SECOND)])).toEqual([named]);
  expect(warnings(SECOND, [copy(1, ORIGINAL), copy(2, SECOND, BEHIND)])).toHaveLength(1);
});

it("does not warn of a copy that had every write, or of a replication that goes on", () => {
  expect(warnings(ORIGINAL, [copy(1, ORIGINAL), copy(2, SECOND)])).toEqual([]);
  expect(warnings(SECOND, [copy(2, SECOND)])).toEqual([]);
  expect(warnings(ORIGINAL, [copy(1, ORIGINAL, { ...BEHIND, stage: "source" })])).toEqual([]);
  expect(warnings(ORIGINAL, [copy(2, SECOND)], {})).toEqual([]);
});
