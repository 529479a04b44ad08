import { groupWarnings, vmLines } from "../src/index.ts";
import { describe, expect, it } from "vitest";
import { known } from "./vm-fixture.ts";

/** Returns the VMs that have a note. web runs on node 2, disk and raw on node 4; old is stopped and db has no host. */
function notes(together: string[][], apart: string[][]) {
  const own = known({ groups: { together, apart } });
  return vmLines(own, own).flatMap(({ vm, troubles }) => (troubles.length === 0 ? [] : vm));
}

describe("a group rule", () => {
  it("is noted for the VMs that break it, and for no others", () => {
    expect(notes([], [["disk", "raw", "web"]])).toEqual(["disk", "raw"]);
    expect(notes([["raw", "web", "old"]], [])).toEqual(["raw", "web"]);
  });

  it("is not broken by VMs that are stopped, down or unknown to Quorate", () => {
    expect(notes([["disk", "raw", "old", "db", "none"]], [["web", "old", "raw"]])).toEqual([]);
  });

  it("gets a warning for a move that would break it, and none for one that repairs it", () => {
    const lines = vmLines(known(), known());
    const apart = { together: [], apart: [["raw", "web"]] };
    const together = { together: [["raw", "web"]], apart: [] };
    expect(groupWarnings(apart, lines, "web", 4)).toEqual([expect.stringContaining("raw")]);
    expect(groupWarnings(apart, lines, "web", 8)).toEqual([]);
    expect(groupWarnings(together, lines, "web", 8)).toEqual([expect.stringContaining("raw is on node 4")]);
    expect(groupWarnings(together, lines, "web", 4)).toEqual([]);
  });
});
