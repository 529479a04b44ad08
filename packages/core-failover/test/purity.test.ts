import { describe, expect, it } from "vitest";
import { grantOf, World } from "./world.ts";

describe("purity", () => {
  it("does not change the state it is given", () => {
    const world = new World();
    const before = () => structuredClone(world.state);
    let given = world.state;
    let clone = before();
    for (let round = 0; round < 200; round++) {
      if (round === 100) world.interface.clear();
      if (round === 120) world.foreign = true;
      const role = round > 150 ? "slave" : "master";
      world.input({ kind: "grant", grant: grantOf(world.nowUs, { role, term: round > 150 ? 2 : 1 }) });
      expect(given).toEqual(clone);
      given = world.state;
      clone = before();
      world.run(50_000);
      expect(given).toEqual(clone);
      given = world.state;
      clone = before();
    }
  });
});
