import { describe, expect, it } from "vitest";
import { commandGenerators } from "../src/generators/commands.ts";
import { runSeed } from "../src/run.ts";

describe("commands through the cluster's records", () => {
  it.each(commandGenerators.map(({ name }) => name))(
    "%s: none that was acknowledged is lost or undone, and no VM runs beside its successor",
    async (generator) => {
      const { violations, faults } = await runSeed({ seed: 1, generator });
      expect(violations).toEqual([]);
      expect(faults["vm-command-committed"]).toBeGreaterThan(3);
    },
  );

  it("restarts a VM once, however often the order is repeated", async () => {
    const { violations, faults } = await runSeed({ seed: 1, generator: "restart-repeated" });
    expect(violations).toEqual([]);
    expect(faults["vm-restart-ordered"]).toBeGreaterThan(0);
  });

  it("renames the VMs of a host that is cut off", async () => {
    const { faults } = await runSeed({ seed: 1, generator: "commands-rename" });
    expect(faults["vm-rename-committed"]).toBeGreaterThan(0);
  });
});
