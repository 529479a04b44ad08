/** `npm run soak -- --twins`: rounds on one bed, until the steps are taken or the time is over. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { ROOT } from "../../paths.ts";
import type { Release } from "../../releases.ts";
import { startTwinBed } from "./bed.ts";
import { drawRound } from "./draw.ts";
import { runTwinRound } from "./round.ts";

const ROUND_STEPS = 25;
const EVIDENCE = join(ROOT, ".lab", "soak-evidence");

type TwinRun = {
  seed: number;
  steps: number;
  release: Release | null;
  tokenMs: number;
  settleMs: number;
  hasTime: () => boolean;
};

export async function runTwins(run: TwinRun): Promise<number> {
  const log = (line: string) => void process.stderr.write(`${line}\n`);
  const bed = await startTwinBed(run.release, run.tokenMs);
  const totals = { steps: 0, rounds: 0, failed: 0 };
  try {
    for (let seed = run.seed; totals.steps < run.steps && run.hasTime(); seed += 1) {
      const plan = drawRound(seed, Math.min(ROUND_STEPS, run.steps - totals.steps));
      log(`# --twins --seed ${seed}: disks on ${plan.storage}`);
      const { steps, differences, transcript, evidence } = await runTwinRound(bed, plan, {
        settleMs: run.settleMs,
        log,
      });
      totals.steps += steps;
      totals.rounds += 1;
      if (differences.length === 0) continue;
      totals.failed += 1;
      const file = join(EVIDENCE, `twins-${seed}.txt`);
      mkdirSync(EVIDENCE, { recursive: true });
      writeFileSync(file, [...transcript, evidence].join("\n"));
      const heading = `# FAILED: --twins --seed ${seed} --steps ${Math.max(steps, 1)}; the hosts' logs are in ${file}`;
      process.stdout.write(`${[heading, ...transcript].join("\n")}\n\n`);
      // The VMs could not even be started, so the run would never reach its steps.
      if (steps === 0) break;
    }
  } finally {
    await bed.hosts.stop();
  }
  process.stdout.write(`${totals.steps} steps in ${totals.rounds} rounds, ${totals.failed} failed\n`);
  return totals.failed === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}
