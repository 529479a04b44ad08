import type { GrantMessage } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { CONFIG, World } from "./world.ts";

const SECOND_US = 1_000_000;

function paired(): World {
  const world = new World();
  world.input({ kind: "config", config: { ...CONFIG, otherHost: 2 } });
  world.run(SECOND_US);
  return world;
}

/** Repeats a grant with this request for proof, as the quorum-evaluator does. */
function wanting(world: World, proveOff: GrantMessage["proveOff"], seconds: number): void {
  for (let sent = 0; sent < seconds * 4; sent += 1) {
    world.input({
      kind: "grant",
      grant: {
        ...{ stampUs: world.nowUs, term: 3, generation: 1, role: "suspended", close: false, disarmed: false },
        ...{ masterLeaseEndUs: 0, nodeLeaseEndUs: 0, view: { term: 3, number: 1 } },
        ...(proveOff === undefined ? {} : { proveOff }),
        reason: { code: "NO_QUORUM", message: "Alone." },
      },
    });
    world.run(SECOND_US / 4);
  }
}

function isInForce(world: World): boolean | undefined {
  return world.report?.guarantees.find(({ name }) => name === "fence agents")?.inForce;
}

function steps(world: World, kind: string): number {
  return world.log.filter((step) => step.kind === kind).length;
}

describe("the other host's power in a two-node cluster", () => {
  it("is polled about every five minutes, and sooner when its device fails, which is reported", () => {
    const world = paired();
    wanting(world, undefined, 290);
    expect(steps(world, "ask-power")).toBe(1);
    expect(isInForce(world)).toBe(true);
    world.broken.add("ask-power");
    wanting(world, undefined, 50);
    expect(steps(world, "ask-power")).toBe(3);
    expect(isInForce(world)).toBe(false);
    expect(world.report?.problems.map(({ code }) => code)).toContain("TOOL_FAILED");
    expect(steps(world, "cut-power")).toBe(0);
  });

  it("is cut only on request, and the proof carries the time of the poll", () => {
    const world = paired();
    wanting(world, { node: 2, cut: false }, 5);
    expect([steps(world, "cut-power"), world.report?.provedOff]).toEqual([0, undefined]);
    const cutAtUs = world.nowUs;
    wanting(world, { node: 2, cut: true }, 2);
    expect(steps(world, "cut-power")).toBe(1);
    expect(world.report?.provedOff).toEqual({ node: 2, askedAtUs: expect.any(Number) });
    expect(world.report?.provedOff?.askedAtUs).toBeGreaterThan(cutAtUs);
  });

  it("is left alone when the quorum-evaluator goes silent", () => {
    const world = paired();
    world.broken.add("cut-power");
    wanting(world, { node: 2, cut: true }, 1);
    const tried = steps(world, "cut-power");
    world.run(SECOND_US);
    const last = steps(world, "cut-power");
    world.run(20 * SECOND_US);
    expect([tried > 0, steps(world, "cut-power")]).toEqual([true, last]);
  });
});
