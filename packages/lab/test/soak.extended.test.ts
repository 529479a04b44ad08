import { seriesLength } from "@quorate/testing";
import { expect, it } from "vitest";
import { runRound } from "../src/soak/round.ts";
import { drawSteps, HEAL } from "../src/soak/steps.ts";
import { testLabName } from "./stand-in-plan.ts";

const LIMIT_MS = 420_000;
/** The short series moves a disk to another VM and ends its own, defines a VM by hand, and has a power cut. */
const STEPS = seriesLength({ short: 8, long: 22 });

// The guests' kernel is Debian's for x86-64.
it.runIf(process.arch === "x64")(
  "a short, fixed round of the soak test finds nothing",
  async () => {
    const log: string[] = [];
    const { commands, violations } = await runRound([...drawSteps(897_353, STEPS), HEAL], {
      lab: testLabName("soak"),
      release: null,
      libvirtTools: "ignore",
      tokenMs: 1000,
      settleMs: 90_000,
      hasTime: () => true,
      log: (line) => log.push(line),
    });
    expect(violations, log.join("\n")).toEqual([]);
    expect(commands.length).toBeGreaterThan(STEPS * 0.7);
  },
  LIMIT_MS,
);
