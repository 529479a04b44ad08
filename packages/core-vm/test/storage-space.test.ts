import { expect, it } from "vitest";
import { lowSpaceOf } from "../src/index.ts";

const GIB = 2 ** 30;

/** Two VMs have a file each. `holesGib` is null for qcow2. */
function lowSpace(
  freeGib: number,
  totalGib: number,
  holesGib: number | null,
  before: ReturnType<typeof lowSpaceOf> = [],
) {
  const files = ["b", "a"].map((vm) => ({
    path: `/srv/${vm}.img`,
    vm,
    storage: "/srv",
    isLocal: false,
    hasFixedSize: holesGib !== null,
  }));
  const space = {
    device: "1",
    freeBytes: freeGib * GIB,
    totalBytes: totalGib * GIB,
    holeBytes: (holesGib ?? 0) * GIB,
  };
  return lowSpaceOf(files, new Map(files.map(({ path }) => [path, space])), before);
}

it.each([
  ["4 % free", 4, 100, null, true],
  ["5 % free", 5, 100, null, false],
  ["1 % of a large storage", 100, 10_000, null, false],
  ["raw files without holes", 0, 100, 0, false],
  ["holes that fit", 4, 100, 2, false],
  ["holes that fit only one by one", 4, 100, 3, true],
])("warns of a file system whose guests may pause: %s", (_name, free, total, holes, isLow) => {
  expect(lowSpace(free, total, holes).map(({ vms }) => vms)).toEqual(isLow ? [["a", "b"]] : []);
});

it("keeps warning until clearly more is free", () => {
  const before = lowSpace(4, 100, null);
  expect([5.5, 6.5].map((free) => lowSpace(free, 100, null, before).length)).toEqual([1, 0]);
});
