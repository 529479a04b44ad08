/** `npm run bench:scale` measures what one host costs as the cluster grows. docs/testing.md has the method. */
import { loadavg } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { QuorateError, SERVICES } from "../../packages/contracts/src/index.ts";
import { aligned } from "../../packages/lab/src/bench/align-columns.ts";
import { summarize } from "../../packages/lab/src/bench/statistics.ts";
import { MAX_NODES } from "../../packages/lab/src/configuration.ts";
import { hostLogTails, INTERRUPTED, reportFailure } from "../../packages/lab/src/failure.ts";
import { onInterruption } from "../../packages/lab/src/interruption.ts";
import { Lab } from "../../packages/lab/src/lab.ts";
import { ROOT } from "../../packages/lab/src/paths.ts";
import { RELEASES } from "../../packages/lab/src/releases.ts";
import { type Case, vmsOf } from "./cluster.ts";
import {
  addStoppedVms,
  disturbanceDuring,
  Figures,
  faultOf,
  measureCommands,
  measureCost,
  measureDeaths,
  measureStalls,
  settle,
} from "./measure.ts";
import { profileService } from "./profile.ts";
import { type ScaleLab, startScaleLab } from "./scale-lab.ts";

const USAGE = `npm run bench:scale -- [options]
  --hosts 3,16,50        the sizes of the cluster
  --role master,member   the roles of the real host
  --vms 40               the VMs of each host
  --own-vms N            those of a real host, if they differ; each is a QEMU process
  --stopped 10,1000      with --all-real, measures the cost with each number of stopped VMs on the host
  --follow               sets libvirt_tools to follow
  --storages 4           storage endpoints
  --token 1000           totem.token
  --release VERSION      runs a release: ${RELEASES.join(", ")}
  --windows 4            how often each figure is taken
  --seconds 5            the length of a window
  --warm-up 10           seconds between the start of the last VM and the first window
  --limit 300            seconds after which a cluster that has not formed is given up
  --commands             as master, also times vm show, vm policy and vm start
  --deaths N             as master, also times the relocation of the VMs of N played hosts
  --all-real             plays no host, to check the generator against a real lab
  --tmpfs                keeps the state of real hosts in memory, for a computer whose disk is busy
  --profile SERVICE      also writes a CPU profile of one service into .lab
  --run COMMAND          also runs a shell command on the real host
  --verbose              prints the hosts' logs and the figures of a case that has failed
  --lab bench-scale      the name of the lab
`;

function usageError(message: string): QuorateError {
  return new QuorateError("USAGE", message, "See: npm run bench:scale -- --help");
}

function numberOf(text: string, minimum: number, maximum = 10_000): number {
  if (/^\d+$/.test(text) && Number(text) >= minimum && Number(text) <= maximum) return Number(text);
  throw usageError(`"${text}" is not a whole number from ${minimum} to ${maximum}`);
}

function oneOf<Choice extends string>(text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((each) => each === text);
  if (choice === undefined) throw usageError(`"${text}" is none of ${choices.join(", ")}`);
  return choice;
}

function readOptions() {
  const text = (value: string) => ({ type: "string", default: value }) as const;
  const flag = { type: "boolean", default: false } as const;
  const { values } = parseArgs({
    options: {
      hosts: text("3,16,50"),
      role: text("master,member"),
      vms: text("40"),
      "own-vms": { type: "string" },
      stopped: { type: "string" },
      follow: flag,
      storages: text("4"),
      token: text("1000"),
      release: { type: "string" },
      windows: text("4"),
      seconds: text("5"),
      "warm-up": text("10"),
      limit: text("300"),
      commands: flag,
      deaths: text("0"),
      "all-real": flag,
      tmpfs: flag,
      profile: { type: "string" },
      run: { type: "string" },
      verbose: flag,
      lab: text("bench-scale"),
      help: flag,
    },
  });
  if (values.stopped !== undefined && !values["all-real"]) throw usageError("--stopped needs --all-real");
  const cases = values.hosts.split(",").flatMap((hosts) =>
    values.role.split(",").map(
      (role): Case => ({
        hosts: numberOf(hosts, values["all-real"] && hosts === "1" ? 1 : 3, MAX_NODES),
        role: oneOf(role, ["master", "member"]),
        vms: numberOf(values.vms, 0, 200),
        ownVms: numberOf(values["own-vms"] ?? values.vms, 0, 200),
        storages: values["all-real"] ? 1 : numberOf(values.storages, 1),
        tokenMs: numberOf(values.token, 300, 60_000),
        followsTools: values.follow,
        allReal: values["all-real"],
        tmpfs: values.tmpfs,
      }),
    ),
  );
  return {
    ...values,
    cases,
    stopped: values.stopped
      ?.split(",")
      .map((count) => numberOf(count, 1))
      .sort((left, right) => left - right),
    release: values.release === undefined ? undefined : oneOf(values.release, RELEASES),
    profile: values.profile === undefined ? undefined : oneOf(values.profile, SERVICES),
    windows: numberOf(values.windows, 1),
    seconds: numberOf(values.seconds, 1),
    warmUpMs: numberOf(values["warm-up"], 0) * 1000,
    limitMs: numberOf(values.limit, 1) * 1000,
    deaths: numberOf(values.deaths, 0),
  };
}
type Options = ReturnType<typeof readOptions>;

function print(text: string): void {
  process.stdout.write(text);
}

function printFigures(figures: Figures): void {
  const rounded = (value = Number.NaN) => value.toFixed(value < 100 ? 1 : 0);
  const rows = [...figures].map(([name, values]) => {
    const range = `${rounded(Math.min(...values))} to ${rounded(Math.max(...values))}`;
    return [`  ${name}`, rounded(summarize(values)?.median), range];
  });
  if (rows.length > 0) print(aligned([["", "median", "range"], ...rows], [0]));
}

/** Measures the host at rest. Returns why the figures do not count, or null. */
async function measureAtRest(scale: ScaleLab, options: Options, figures: Figures): Promise<string | null> {
  const unsettled = await settle(scale, options.limitMs);
  if (unsettled !== null) return `after ${options.limitMs / 1000} s, ${unsettled}`;
  if (options.stopped !== undefined) return await measureStopped(scale, options, options.stopped);
  await sleep(options.warmUpMs);
  const disturbance = await disturbanceDuring(scale, async () => {
    await measureCost(scale, options, figures);
    await measureStalls(scale, options, figures);
  });
  const unplayed = (await scale.generator?.call("unplayedRequests")) ?? [];
  if (unplayed.length > 0) return `it sent requests that the generator does not play: ${unplayed.join(", ")}`;
  return disturbance ?? (await faultOf(scale));
}

/** Prints the cost of the same processes with each number of stopped VMs. Returns why it has ended early, or null. */
async function measureStopped(scale: ScaleLab, options: Options, counts: number[]): Promise<string | null> {
  for (const [index, count] of counts.entries()) {
    const unsettled = await addStoppedVms(scale, counts[index - 1] ?? 0, count, options.limitMs);
    if (unsettled !== null) return unsettled;
    await sleep(options.warmUpMs);
    const figures = new Figures();
    const disturbance = await disturbanceDuring(scale, () => measureCost(scale, options, figures));
    print(`  With ${count} stopped VMs:\n`);
    if (disturbance === null || options.verbose) printFigures(figures);
    if (disturbance !== null) return disturbance;
  }
  return null;
}

/** Returns whether the case gave figures. */
async function runCase(cluster: Case, options: Options): Promise<boolean> {
  const hosts = `${cluster.hosts} hosts (${cluster.allReal ? "all" : "one"} real)`;
  print(`\n${options.release ?? "checkout"}, ${cluster.role}, ${hosts}, ${vmsOf(cluster).length} VMs\n`);
  const scale = await startScaleLab(options.lab, cluster, options.release);
  const atRest = new Figures();
  const fault = await measureAtRest(scale, options, atRest);
  print(`  The computer's load average is ${loadavg()[0]?.toFixed(1)}.\n`);
  if (fault !== null) print(`  No figures count for this host: ${fault}\n`);
  if (fault !== null && options.verbose) print(`${hostLogTails(scale.lab)}\n`);
  if (fault === null || options.verbose) printFigures(atRest);
  if (options.profile !== undefined) {
    const file = join(ROOT, ".lab", `${options.profile}-${cluster.role}-${cluster.hosts}.cpuprofile`);
    print(await profileService(scale, options.profile, file, options.windows * options.seconds * 1000));
  }
  if (options.run !== undefined) {
    const { stdout, stderr } = await scale.lab.exec(scale.node, ["sh", "-c", options.run], 600_000);
    print(stdout + stderr);
  }
  if (fault !== null || cluster.role !== "master") return fault === null;
  const inAction = new Figures();
  try {
    if (options.commands) await measureCommands(scale, inAction);
    await measureDeaths(scale, options.deaths, inAction);
  } finally {
    printFigures(inAction);
  }
  return true;
}

async function main(): Promise<number> {
  const options = readOptions();
  if (options.help) {
    print(USAGE);
    return 0;
  }
  await Lab.clearAbandoned(options.lab);
  onInterruption(() => void Lab.down(options.lab).finally(() => process.exit(INTERRUPTED)));
  let exitCode = 0;
  for (const cluster of options.cases) {
    const hasFigures = await runCase(cluster, options).catch((error: unknown) => void reportFailure(error));
    await Lab.down(options.lab);
    if (hasFigures !== true) exitCode = 1;
  }
  return exitCode;
}

process.exitCode = await main().catch(reportFailure);
