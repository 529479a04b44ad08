import { describe, expect, it } from "vitest";
import { granting, VIP, World } from "./world.ts";

describe("a candidate for master", () => {
  const stand = (world: World) => granting(world, 30_000, { term: 2, role: "slave", standing: true });
  const probes = (world: World) => world.log.filter(({ kind }) => kind === "probe-address").length;

  it("probes for the addresses once during the election, and takes them without another probe", () => {
    const world = new World();
    granting(world, 50_000, { role: "slave" });
    stand(world);
    expect(probes(world)).toBe(2);
    expect(world.interface.size).toBe(0);
    granting(world, 100_000, { term: 2 });
    expect(probes(world)).toBe(2);
    expect(world.answers(VIP.address)).toBe(true);
  });

  it("prepares one permit per candidacy", () => {
    const world = new World();
    granting(world, 50_000, { role: "slave" });
    stand(world);
    stand(world);
    expect(world.log.filter(({ kind }) => kind === "prepare-gate").length).toBe(1);
    granting(world, 50_000, { term: 2, role: "slave" });
    stand(world);
    expect(world.log.filter(({ kind }) => kind === "prepare-gate").length).toBe(2);
  });

  it("stops reporting a failed permit when it loses the election", () => {
    const world = new World();
    granting(world, 50_000, { role: "slave" });
    world.broken.add("prepare-gate");
    stand(world);
    expect(world.report?.problems.map(({ code }) => code)).toEqual(["TOOL_FAILED"]);
    granting(world, 100_000, { term: 2, role: "slave" });
    expect(world.report?.problems).toEqual([]);
  });

  it("does not report an answer to its probe during the election, and probes again once elected", () => {
    const world = new World();
    granting(world, 50_000, { role: "slave" });
    world.foreign = true;
    stand(world);
    expect(world.events).not.toContain("foreign_claim_seen");
    world.foreign = false;
    granting(world, 100_000, { term: 2 });
    expect(probes(world)).toBe(4);
    expect(world.answers(VIP.address)).toBe(true);
  });

  it("discards its probe results when it loses the election", () => {
    const world = new World();
    granting(world, 50_000, { role: "slave" });
    stand(world);
    granting(world, 100_000, { term: 2, role: "slave" });
    world.foreign = true;
    granting(world, 500_000, { term: 3 });
    expect(world.interface.size).toBe(0);
  });
});
