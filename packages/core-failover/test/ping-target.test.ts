import { describe, expect, it } from "vitest";
import { CONFIG, granting, VIP, World } from "./world.ts";

/** Returns a host that has polled its ping target, the gateway, for two tokens. */
function asking(role: "master" | "slave"): World {
  const world = new World();
  world.config = { ...CONFIG, clusterIps: [{ ...VIP, witness: "10.0.0.1" }] };
  world.input({ kind: "config", config: world.config });
  granting(world, 2_000_000, { role });
  expect(world.report?.able.ok).toBe(true);
  return world;
}

/** Silences the ping target, and returns how long the host takes to report itself ineligible. */
function noticedMs(world: World, role: "master" | "slave"): number {
  world.pingTargetAnswers = false;
  const fromUs = world.nowUs;
  while (world.report?.able.ok === true && world.nowUs - fromUs < 5_000_000)
    granting(world, 10_000, { role });
  return (world.nowUs - fromUs) / 1000;
}

describe("a host whose ping target is silent", () => {
  it.each([
    { role: "slave", least: 700, most: 1100 },
    { role: "master", least: 1200, most: 1600 },
  ] as const)(
    "is ineligible as a $role after $least to $most ms, and eligible again with the next answer",
    ({ role, least, most }) => {
      const world = asking(role);
      const tookMs = noticedMs(world, role);
      expect(tookMs).toBeGreaterThan(least);
      expect(tookMs).toBeLessThan(most);
      expect(world.report?.able).toEqual({
        ok: false,
        code: "WITNESS_SILENT",
        message: expect.stringMatching(/10\.0\.0\.1\b.*vmbr0/),
      });
      expect(world.report?.problems.map(({ code }) => code)).toContain("WITNESS_SILENT");
      world.pingTargetAnswers = true;
      granting(world, 400_000, { role });
      expect(world.report?.able.ok).toBe(true);
    },
  );

  it("polls four times per token, and not at all if no target is configured", () => {
    const asked = (world: World) => world.log.filter(({ kind }) => kind === "ask-witness").length;
    const world = asking("slave");
    const before = asked(world);
    granting(world, 4_000_000, { role: "slave" });
    expect(asked(world) - before).toBeGreaterThanOrEqual(14);
    expect(asked(world) - before).toBeLessThanOrEqual(17);
    const other = new World();
    granting(other, 2_000_000);
    expect(asked(other)).toBe(0);
  });

  it("keeps serving when the request itself cannot be sent", () => {
    const world = asking("master");
    world.broken.add("ask-witness");
    granting(world, 5_000_000);
    expect(world.report?.able.ok).toBe(true);
  });
});
