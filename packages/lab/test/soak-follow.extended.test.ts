import { expect, it } from "vitest";
import { runRound } from "../src/soak/round.ts";
import { HEAL, type Step } from "../src/soak/steps.ts";
import { testLabName } from "./stand-in-plan.ts";

const LIMIT_MS = 420_000;

/** Every step is about vm2 and the host on which it begins. Each has a part of a command that it must lead to. */
const SCRIPT: [Step["kind"], variant: number, command: string][] = [
  ["tool-edit", 0, "virsh setmem vm2"],
  ["tool-power", 0, "virsh shutdown vm2"],
  ["tool-edit", 3, "virsh undefine vm2"],
  ["tool-edit", 5, "<description>"],
  ["partition", 0, "partition 2"],
  ["tool-edit", 0, "exec 2 virsh setmaxmem vm2 136M"],
  ["tool-power", 0, "exec 2 virsh destroy vm2"],
  ["heal", 0, "heal"],
  ["power-command", 1, "node reboot 2"],
  ["power-command", 0, "quorate shutdown"],
];

// The guests' kernel is Debian's for x86-64.
it.runIf(process.arch === "x64")(
  "a short, fixed round of the soak test finds nothing with libvirt_tools: follow",
  async () => {
    const log: string[] = [];
    const steps = SCRIPT.map(([kind, variant]) => ({ ...HEAL, kind, variant }));
    const { commands, violations } = await runRound(steps, {
      lab: testLabName("soak-follow"),
      release: null,
      libvirtTools: "follow",
      tokenMs: 3000,
      settleMs: 60_000,
      hasTime: () => true,
      log: (line) => log.push(line),
    });
    expect(violations, log.join("\n")).toEqual([]);
    expect(log.join("\n")).toMatch(/node reboot .* exit 0/);
    for (const [, , command] of SCRIPT) expect(commands.join("\n")).toContain(command);
  },
  LIMIT_MS,
);
