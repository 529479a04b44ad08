/**
 * `npm run chaos [-- --only FAULT … --n N]` injects each fault into a lab, takes the missing samples and prints the
 * table. It exits with 1 if a target is missed. A full run takes about two hours and can be interrupted and resumed. It
 * requires root. With `--storage KIND …` it runs the storage faults instead, on hosts with their own kernel.
 */
import { join } from "node:path";
import { EXIT_CODES } from "@quorate/contracts";
import { Command, Option } from "commander";
import { BenchLab, reportUnlessInterrupted, takeDownOnSignal } from "./bench/bench-lab.ts";
import { VmBench } from "./bench/vm-bench.ts";
import { buildDigest, Results } from "./bench/results.ts";
import { needsMoreSamples, splitSamples, stallText } from "./bench/stalled-samples.ts";
import { chooseFaults, FAULTS, groupByHostKind } from "./chaos/catalogue.ts";
import { CHAOS_TOKEN_MS, type ChaosSample, ChaosSampleSchema, type Fault, isLate } from "./chaos/fault.ts";
import { GUESTS } from "./chaos/guests.ts";
import { planOf } from "./chaos/hosts.ts";
import { missedBy } from "./chaos/evaluate.ts";
import { chaosTable, guestTable, isMet, rowOf } from "./chaos/table.ts";
import { waitUntilQuiet, saveEvidence, takeSample } from "./chaos/sample.ts";
import { runStorageSeries, STORAGE_FAULTS } from "./emulated/series.ts";
import { BED_STORAGES } from "./emulated/storage-kinds.ts";
import { INTERRUPTED } from "./failure.ts";
import { selectByName, wholeNumber } from "./options.ts";
import { ROOT } from "./paths.ts";

const LAB_FAILURES = 3;

/** The values printed for every sample. */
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
  .addOption(
    new Option("--storage <kinds...>", "the storage faults, with a VM on each of these kinds")
      .choices(BED_STORAGES.map(({ name }) => name))
      .conflicts(["fresh", "mixed", "table", "json"]),
  )
  .parse();

type Flags = Partial<Record<"fresh" | "vms" | "mixed" | "table" | "json" | "record", boolean>>;
const options = program.opts<Flags & { only?: string[]; storage?: string[]; n?: number; lab: string }>();

const build = buildDigest();
const file = join(ROOT, ".lab", `${options.vms ? "chaos-vms" : "chaos"}-${build}.json`);
const results = Results.open(file, build, ChaosSampleSchema);
const recordings = options.record ? join(ROOT, ".lab", `chaos-recordings-${options.lab}`) : null;

async function main(): Promise<number> {
  if (options.storage !== undefined) {
    const faults = selectByName(options.only, STORAGE_FAULTS, "storage fault");
    const storages = selectByName(options.storage, BED_STORAGES, "storage");
    return await runStorageSeries(storages, Array.from({ length: options.n ?? 1 }, () => faults).flat());
  }
  const possible = chooseFaults(options.only).filter(({ needsGuests }) => options.vms || !needsGuests);
  const chosen = options.vms || options.mixed ? groupByHostKind(possible) : possible;
  const givenUp: string[] = [];
  if (!options.table) {
    takeDownOnSignal(options.lab);
    if (options.fresh) for (const fault of chosen) results.forget(fault.name);
    for (const [name, group] of Map.groupBy(chosen, (fault) => `${fault.hosts} ${fault.group}`)) {
      if (!(await runGroup(group))) givenUp.push(name);
    }
  }
  return printTable(chosen, givenUp) ? EXIT_CODES.ok : EXIT_CODES.error;
}

/**
 * Takes a group's missing samples, replacing any lab that fails. Returns false if it gives up after repeated failures.
 */
async function runGroup(group: readonly Fault[]): Promise<boolean> {
  for (let failures = 0; failures < LAB_FAILURES; failures += 1) {
    try {
      while (next(group) !== undefined) await runOnOneLab(group);
      return true;
    } catch (error) {
      if (reportUnlessInterrupted(error) === INTERRUPTED) throw error;
    }
  }
  return false;
}

/**
 * Of the faults that need more samples, returns the one with the fewest counted samples, so that the faults alternate.
 */
function next(group: readonly Fault[]): Fault | undefined {
  const taken = (fault: Fault) => splitSamples(results.of(fault.name), CHAOS_TOKEN_MS).counted.length;
  const lacking = group.filter(({ name, n }) =>
    needsMoreSamples(results.of(name), options.n ?? n, CHAOS_TOKEN_MS),
  );
  return lacking.toSorted((left, right) => taken(left) - taken(right))[0];
}

/** Takes samples of one group on one lab, until the lab reaches its sample limit or no longer converges. */
async function runOnOneLab(group: readonly Fault[]): Promise<void> {
  const [first] = group;
  if (first === undefined) return;
  const plan = planOf(first.hosts, ROOT, options.lab, options.vms ? GUESTS : 0);
  await (options.vms ? VmBench : BenchLab).with(options.lab, plan, async (bench: BenchLab) => {
    await waitUntilQuiet(bench);
    for (let served = 0; served < first.samplesPerLab; served += 1) {
      const fault = next(group);
      if (fault === undefined) return;
      const round = results.of(fault.name).length;
      const sample = await takeSample(bench, fault, round, recordings);
      results.add(fault.name, sample);
      reportSample(bench, fault, sample, round);
      if (sample.after === null || sample.values["guests_not_back"] === 1) return;
    }
  });
}

function reportSample(bench: BenchLab, fault: Fault, sample: ChaosSample, round: number): void {
  const { cause, replay, values } = sample;
  const missed = missedBy(fault, sample);
  if (missed.length > 0 || cause?.isRight === false) {
    const directory = join(ROOT, ".lab", "chaos-evidence", build, `${fault.name}-${round + 1}`);
    saveEvidence(bench.lab, sample, directory, missed, recordings);
  }
  const own = fault.targets.map(({ value }) => value).filter((name) => name in values);
  const names = [...new Set([...VALUES, ...(options.vms ? GUEST_VALUES : []), ...own])];
  const notes = [names.map((name) => `${name} ${Math.round(values[name] ?? -1)}`).join(", ")];
  notes.push(...missed.map((text) => `MISSED ${text}`));
  const stallNote = stallText(sample, CHAOS_TOKEN_MS);
  if (stallNote !== "") notes.push(`SET ASIDE: ${stallNote}`);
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

/** Prints the chosen faults and all others that have samples. Returns true if every target is met. */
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
