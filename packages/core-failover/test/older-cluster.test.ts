import { describe, expect, it } from "vitest";
import { granting, VIP, World } from "./world.ts";

describe("a close that this host stored in an older cluster", () => {
  it("blocks master grants of lower terms, but not slave grants", () => {
    const world = new World();
    world.closedOnDisk = { term: 8, generation: 3 };
    world.restart();
    granting(world, 500_000, { term: 1, role: "slave" });
    expect(world.report).toMatchObject({ term: 8, heard: { term: 1 }, cleanUnderTerm: 1, problems: [] });
    granting(world, 500_000, { term: 2 });
    expect(world.answers(VIP.address)).toBe(false);
    expect(world.report).toMatchObject({ term: 8, gate: "shut" });
    granting(world, 500_000, { term: 9 });
    expect(world.answers(VIP.address)).toBe(true);
    expect(world.report?.heard).toBeUndefined();
    expect(world.violations).toEqual([]);
  });
});
