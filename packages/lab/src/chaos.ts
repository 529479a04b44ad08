/**
 * `npm run chaos [-- --only FAULT … --n N]`: does every fault to a lab, takes the samples that are still missing and
 * prints the table. Exit code 1 when a reach is missed. It takes about two hours in full; it may be stopped and goes
 * on later. Needs root.
 */
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { Command } from "commander";
import { BenchLab, reportUnlessInterrupted, takeDownOnSignal } from "./bench/bench-lab.ts";
import { VmBench } from "./bench/machine-bench.ts";
import { buildDigest, Results } from "./bench/results.ts";
import { lacks, sift, stoodStillText } from "./bench/stood-still.ts";
import { chooseFaults, FAULTS, inTurns } from "./chaos/catalogue.ts";
import { CHAOS_TOKEN_MS, type ChaosSample, ChaosSampleSchema, type Fault, isLate } from "./chaos/fault.ts";
import { GUESTS } from "./chaos/guests.ts";
import { planOf } from "./chaos/hosts.ts";
import { missedBy } from "./chaos/judge.ts";
import { chaosTable, guestTable, isMet, rowOf } from "./chaos/table.ts";
import { calm, keepEvidence, takeSample } from "./chaos/take.ts";
import { INTERRUPTED } from "./failure.ts";
import { wholeNumber } from "./options.ts";
import { ROOT } from "./paths.ts";

const LAB_FAILURES = 3;

/** Told of every sample. */
const VALUES = ["vip_gap_ms", "lost_ms", "dual_ms", "failovers", "spurious", "recovery_ms", "lateness_ms"];
const GUEST_VALUES = ["guest_silence_ms", "guest_restarts", "guests_back_ms", "double_starts", "lost_writes"];

const program = new Command("chaos")
  .description("every fault, seen from outside")
  .option("--only <faults...>", "by name, or by the beginning of it, e.g. freeze")
  .option("--n <samples>", "so many samples of each, instead of the usual number", wholeNumber)
  .option("--fresh", "forget this build's samples of the chosen faults first")
  .option("--vms", "with virtual machines, one of them on whom the fault strikes; kept apart from the others")
  .option("--mixed", "different faults in turns on each lab, which takes less time; with --vms always")
  .option("--table", "print what there is, do nothing")
  .option("--json", "the table as JSON in the last line")
  .option("--no-record", "do not fetch and replay what the cores were given in each sample")
  .option("--lab <name>", "the lab's name; two with different names run side by side", "chaos")
  .parse();

type Flags = Partial<Record<"fresh" | "vms" | "mixed" | "table" | "json" | "record", boolean>>;
const options = program.opts<Flags & { only?: string[]; n?: number; lab: string }>();

const build = buildDigest();
const file = join(ROOT, ".lab", `${options.vms ? "chaos-vms" : "chaos"}-${build}.json`);
const results = Results.open(file, build, ChaosSampleSchema);
const recordings = options.record ? join(ROOT, ".lab", `chaos-recordings-${options.lab}`) : null;

async function main(): Promise<number> {
  const possible = chooseFaults(options.only).filter(({ needsGuests }) => options.vms || !needsGuests);
  const chosen = options.vms || options.mixed ? inTurns(possible) : possible;
  const givenUp: string[] = [];
  if (!options.table) {
    takeDownOnSignal(options.lab);
    if (options.fresh) for (const fault of chosen) results.forget(fault.name);
    for (const [name, group] of Map.groupBy(chosen, (fault) => `${fault.hosts} ${fault.group}`)) {
      if (!(await wholeGroup(group))) givenUp.push(name);
    }
  }
  return printTable(chosen, givenUp) ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** A lab that failed is replaced; a group whose labs fail again and again is left (false), and said in the end. */
async function wholeGroup(group: readonly Fault[]): Promise<boolean> {
  for (let failures = 0; failures < LAB_FAILURES; failures += 1) {
    try {
      while (next(group) !== undefined) await oneLab(group);
      return true;
    } catch (error) {
      if (reportUnlessInterrupted(error) === INTERRUPTED) throw error;
    }
  }
  return false;
}

/** Of the group, the fault with the fewest samples that count, of those that lack some: they take turns. */
function next(group: readonly Fault[]): Fault | undefined {
  const taken = (fault: Fault) => sift(results.of(fault.name), CHAOS_TOKEN_MS).counted.length;
  const lacking = group.filter(({ name, n }) => lacks(results.of(name), options.n ?? n, CHAOS_TOKEN_MS));
  return lacking.toSorted((left, right) => taken(left) - taken(right))[0];
}

/** Samples of one group on one lab, until it has served long enough or does not converge any more. */
async function oneLab(group: readonly Fault[]): Promise<void> {
  const [first] = group;
  if (first === undefined) return;
  const plan = planOf(first.hosts, ROOT, options.lab, options.vms ? GUESTS : 0);
  await (options.vms ? VmBench : BenchLab).with(options.lab, plan, async (bench: BenchLab) => {
    await calm(bench);
    for (let served = 0; served < first.samplesPerLab; served += 1) {
      const fault = next(group);
      if (fault === undefined) return;
      const round = results.of(fault.name).length;
      const sample = await takeSample(bench, fault, round, recordings);
      results.add(fault.name, sample);
      tell(bench, fault, sample, round);
      if (sample.after === null || sample.values["guests_not_back"] === 1) return;
    }
  });
}

function tell(bench: BenchLab, fault: Fault, sample: ChaosSample, round: number): void {
  const { cause, replay, values } = sample;
  const missed = missedBy(fault, sample);
  if (missed.length > 0 || cause?.isRight === false) {
    const directory = join(ROOT, ".lab", "chaos-evidence", build, `${fault.name}-${round + 1}`);
    keepEvidence(bench.lab, sample, directory, missed, recordings);
  }
  const own = fault.reach.map(({ value }) => value).filter((name) => name in values);
  const names = [...new Set([...VALUES, ...(options.vms ? GUEST_VALUES : []), ...own])];
  const notes = [names.map((name) => `${name} ${Math.round(values[name] ?? -1)}`).join(", ")];
  notes.push(...missed.map((text) => `MISSED ${text}`));
  const still = stoodStillText(sample, CHAOS_TOKEN_MS);
  if (still !== "") notes.push(`SET ASIDE: ${still}`);
  if (isLate(sample)) notes.push("observer late");
  if (cause !== null) notes.push(cause.isRight ? "cause named" : `CAUSE NOT NAMED: ${cause.printed}`);
  if (replay !== null) {
    notes.push(
      `recordings of ${replay.equal}/${replay.nodes} nodes replayed equal, ${replay.steps} steps`,
      ...replay.differences.map((text) => `REPLAY DIFFERS ${text}`),
      ...replay.failures.map((text) => `NOT REPLAYED ${text}`),
      ...replay.crashes.map((text) => `CRASHED ${text}`),
    );
  }
  const at = new Date(sample.injected.fromMs).toISOString();
  process.stderr.write(`${at} ${fault.name} ${round + 1} ${sample.label}: ${notes.join("; ")}\n`);
}

/** Of the chosen faults and of all that have samples. True when all is met. */
function printTable(chosen: readonly Fault[], givenUp: readonly string[]): boolean {
  const names = new Set(chosen.map(({ name }) => name));
  const shown = FAULTS.filter(({ name }) => names.has(name) || results.of(name).length > 0);
  const rows = shown.map((fault) => rowOf(fault, results.of(fault.name)));
  process.stdout.write(`build ${build}\n${chaosTable(rows)}`);
  if (options.vms) process.stdout.write(`\n${guestTable(shown, (fault) => results.of(fault.name))}`);
  for (const name of givenUp) process.stdout.write(`GIVEN UP after ${LAB_FAILURES} failures: ${name}\n`);
  const met = rows.every(isMet) && givenUp.length === 0;
  if (options.json) process.stdout.write(`${JSON.stringify({ build, met, rows })}\n`);
  return met;
}

process.exitCode = await main().catch(reportUnlessInterrupted);
