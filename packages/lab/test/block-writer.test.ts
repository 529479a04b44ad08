import { describe, expect, it } from "vitest";
import { checkWrites, parseAcknowledgement, RUN_BYTES } from "../src/emulated/block-writer.ts";

type Written = [mark: "QW" | "QS", run: number, number: number, seen?: number];

function diskWith(...blocks: Written[]): Buffer {
  const disk = Buffer.alloc(3 * RUN_BYTES);
  for (const [mark, run, number, seen = 0] of blocks) {
    const offset = run * RUN_BYTES + number * 512;
    disk.write(mark, offset);
    for (const [index, word] of [run, number, seen].entries())
      disk.writeUInt16LE(word, offset + 2 + 2 * index);
  }
  return disk;
}

/** Run 2 began when run 1 had two blocks on the disk. */
const FAILOVER: Written[] = [
  ["QW", 1, 0],
  ["QS", 1, 1],
  ["QW", 2, 0, 2],
];
const block = (run: number, number: number) => ({ run, number });

describe("the check of the writer's disk", () => {
  it("accepts a block that landed in time but was never acknowledged", () => {
    expect(checkWrites(diskWith(...FAILOVER), [block(1, 0), block(2, 0)])).toEqual({ lost: [], late: [] });
  });

  it("finds an acknowledged block that is missing", () => {
    expect(checkWrites(diskWith(...FAILOVER), [block(2, 1)])).toEqual({ lost: [block(2, 1)], late: [] });
  });

  it("finds a block that the next run did not see, and counts it as lost too if it was acknowledged", () => {
    const disk = diskWith(...FAILOVER, ["QW", 1, 2]);
    expect(checkWrites(disk, [])).toEqual({ lost: [], late: [block(1, 2)] });
    expect(checkWrites(disk, [block(1, 2)]).lost).toEqual([block(1, 2)]);
  });

  it("finds the last block when it lands a second time", () => {
    expect(checkWrites(diskWith(...FAILOVER, ["QW", 1, 1]), []).late).toEqual([block(1, 1)]);
  });

  it("reads an acknowledgement that follows an incomplete one", () => {
    expect(["0002001a", "00000030000", "0002"].map(parseAcknowledgement)).toEqual([
      block(2, 26),
      block(3, 0),
      null,
    ]);
  });
});
