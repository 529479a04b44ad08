/**
 * `npm run soak`: a seeded, random administrator on real libvirt hosts, round after round, each on a new lab. A round that
 * fails is shrunk and printed as commands. Exit code 1 when any has failed. Needs root.
 * With `--storage KIND …` it draws storage faults instead, on hosts with their own kernel.
 * With `--twins` it compares VMs beside and under Quorate with one under plain libvirt.
 */
import { createHash, randomInt } from "node:crypto";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { Command, Option } from "commander";
import { reportUnlessInterrupted, takeDownOnSignal } from "./bench/bench-lab.ts";
import { DEFAULT_TOPOLOGY } from "./configuration.ts";
import { runStorageSeries, STORAGE_FAULTS } from "./emulated/series.ts";
import { BED_STORAGES } from "./emulated/storage-kinds.ts";
import { hostDir } from "./host.ts";
import type { Lab } from "./lab.ts";
import { selectByName, wholeNumber } from "./options.ts";
import { ROOT } from "./paths.ts";
import { type Release, RELEASES } from "./releases.ts";
import { GUEST_COUNT } from "./soak/actions.ts";
import { type Round, type RoundOptions, runRound } from "./soak/round.ts";
import { shrink } from "./soak/shrink.ts";
import {
  drawKinds,
  drawMode,
  drawSteps,
  HEAL,
  kindsOf,
  pick,
  type Step,
  STEP_KINDS,
  type StepKind,
} from "./soak/steps.ts";
import { runTwins } from "./soak/twins/run.ts";
import { TOOL_MODES, type ToolMode } from "./soak/world.ts";

const options = new Command("soak")
  .description("a random administrator on real libvirt hosts, checked from outside after every step")
  .option(
    "--seed <number>",
    "of the first round; each further round takes the next (default: random)",
    wholeNumber,
  )
  .option("--minutes <number>", "for how long steps are begun", wholeNumber, 30)
  .option("--steps <number>", "in a round; with --twins, in the whole run", wholeNumber, 40)
  .option("--token <ms>", "of the cluster; a slow computer needs more", wholeNumber, DEFAULT_TOPOLOGY.tokenMs)
  .option("--settle <seconds>", "how long the cluster may take to settle after a step", wholeNumber, 90)
  .option("--shrink-minutes <number>", "for how long a failed round is shrunk", wholeNumber, 10)
  .addOption(new Option("--without <kinds...>", "leave out these kinds of steps").choices(STEP_KINDS))
  .addOption(new Option("--release <version>", "run a release instead of this checkout").choices(RELEASES))
  .addOption(
    new Option("--libvirt-tools <mode>", "of the cluster (default: by each round's seed)").choices(
      TOOL_MODES,
    ),
  )
  .addOption(
    new Option("--storage <kinds...>", "storage faults in random order, with a VM on each of these kinds")
      .choices(BED_STORAGES.map(({ name }) => name))
      .conflicts(["steps", "token", "settle", "shrinkMinutes", "without", "release", "libvirtTools"]),
  )
  .addOption(
    new Option(
      "--twins",
      "compare a managed and an unmanaged VM with one under plain libvirt (default: --token 3000 --settle 20, and no time limit)",
    )
      .implies({ token: 3000, settle: 20, minutes: Infinity })
      .conflicts(["shrinkMinutes", "without", "libvirtTools", "storage", "lab"]),
  )
  .option("--lab <name>", "the lab's name", "soak")
  .parse()
  .opts<{
    seed?: number;
    minutes: number;
    steps: number;
    token: number;
    settle: number;
    shrinkMinutes: number;
    without?: StepKind[];
    release?: Release;
    libvirtTools?: ToolMode;
    storage?: string[];
    twins?: true;
    lab: string;
  }>();

function timer(minutes: number): () => boolean {
  const endMs = performance.now() + minutes * 60_000;
  return () => performance.now() < endMs;
}

/** The time counts from the first fault, because the hosts take long to boot. */
function* drawStorageFaults(seed: number) {
  process.stderr.write(`# seed ${seed}\n`);
  const hasTime = timer(options.minutes);
  for (let index = 0; hasTime(); index += 1) {
    const drawn = createHash("sha256").update(`${seed} ${index}`).digest().readUInt16BE();
    yield pick(STORAGE_FAULTS, drawn);
  }
}

async function main(): Promise<number> {
  if (options.storage !== undefined) {
    const storages = selectByName(options.storage, BED_STORAGES, "storage");
    return await runStorageSeries(storages, drawStorageFaults(options.seed ?? randomInt(1e9)));
  }
  const hasTime = timer(options.minutes);
  if (options.twins === true) {
    const { seed = randomInt(1e9), steps, release = null, token, settle } = options;
    return await runTwins({ seed, steps, release, tokenMs: token, settleMs: settle * 1000, hasTime });
  }
  takeDownOnSignal(options.lab);
  const common = {
    lab: options.lab,
    release: options.release ?? null,
    tokenMs: options.token,
    settleMs: options.settle * 1000,
    log: (line: string) => void process.stderr.write(`${line}\n`),
  };
  const totals = { rounds: 0, failed: 0, actions: 0 };
  for (let seed = options.seed ?? randomInt(1e9); hasTime(); seed += 1) {
    const libvirtTools = options.libvirtTools ?? drawMode(seed);
    const allowed = kindsOf(libvirtTools).filter((kind) => options.without?.includes(kind) !== true);
    const name = `--seed ${seed} --libvirt-tools ${libvirtTools}`;
    const kinds = drawKinds(seed, allowed);
    common.log(`# ${name}: ${kinds.join(" ")}`);
    const logs = join(ROOT, ".lab", "soak-evidence", String(seed));
    const steps = [...drawSteps(seed, options.steps, kinds), HEAL];
    const round = await runRound(steps, {
      ...common,
      libvirtTools,
      hasTime,
      onFailure: (lab) => keepLogs(lab, logs),
    });
    totals.rounds += 1;
    totals.actions += round.commands.length;
    if (round.violations.length === 0) continue;
    totals.failed += 1;
    for (const violation of round.violations) common.log(violationLine(violation));
    const { commands, violations } = await shortest(round, { ...common, libvirtTools, hasTime: () => true });
    const found = violations.map(violationLine);
    const lines = [
      `# FAILED: ${name}; the hosts' logs are in ${logs}`,
      `npx quorate-lab up --vms ${GUEST_COUNT} --token ${options.token}`,
      ...commands,
      ...found,
    ];
    process.stdout.write(`${lines.join("\n")}\n\n`);
  }
  process.stdout.write(`${totals.actions} actions in ${totals.rounds} rounds, ${totals.failed} failed\n`);
  return totals.failed === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}

function violationLine({ check, message }: Round["violations"][number]): string {
  return `# ${check}: ${message}`;
}

/** The shortest round found that fails the same check. */
async function shortest(failed: Round, roundOptions: RoundOptions): Promise<Round> {
  let best = failed;
  const fails = async (steps: readonly Step[]) => {
    roundOptions.log(`# shrinking: ${steps.length} steps`);
    const round = await runRound(steps, roundOptions);
    if (!round.violations.some(({ check }) => check === failed.violations[0]?.check)) return null;
    best = round;
    return round.steps;
  };
  await shrink(failed.steps, fails, timer(options.shrinkMinutes));
  return best;
}

async function keepLogs(lab: Lab, directory: string): Promise<void> {
  rmSync(directory, { recursive: true, force: true });
  const record = lab.record();
  for (const { id, init } of record.hosts) {
    for (const part of ["log", "state/log"])
      cpSync(join(hostDir(record, id), part), join(directory, String(id), part), { recursive: true });
    if (init === null) continue;
    const said = await Promise.all(
      [
        ["status", "--verbose"],
        ["vm", "list"],
      ].map((args) => lab.quorate(id, args)),
    );
    writeFileSync(
      join(directory, String(id), "status.txt"),
      said.map(({ stdout, stderr }) => stdout + stderr).join("\n"),
    );
  }
}

process.exitCode = await main().catch(reportUnlessInterrupted);
