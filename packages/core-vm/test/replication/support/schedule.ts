/** One seeded run: random faults, then a period without any in which everything must recover. */
import type { DiskCopy } from "@quorate/contracts";
import { type RebuildView, whyRebuild } from "../../../src/replication/rebuild.ts";
import { reportOfCopy, usableCopies } from "../../../src/replication/reported-copies.ts";
import { CASES, Violation } from "./cases.ts";
import { COMMANDS, isAccepted } from "./commands.ts";
import { FAULTS } from "./faults.ts";
import { hasSplitBrain } from "./handshake.ts";
import { type Scenario, SCENARIOS } from "./scenarios.ts";
import { World } from "./world.ts";

const SECOND_US = 1_000_000;
const FAULTS_US = 40 * SECOND_US;
const LONGEST_FAULT_MS = 12_000;
/** A disk that has failed is attached again only after a minute. */
const RECOVERY_SECONDS = 150;
/** Longer than the interval between inspections, and than any delay of a commit. */
const QUIET_US = 12 * SECOND_US;

/** Faults that are dangerous in combination. */
const THEMES = [
  ["failDisk", "disconnectPolitely", "crash", "freeze", "restartVm"],
  ["replace", "storeOutage", "restart", "reboot", "stopVm", "disconnectPolitely"],
  ["migrate", "migrateWithFault", "resetConnection", "freeze"],
  ["isolate", "partition", "freeze", "resetConnection", "restart"],
  ["reboot", "blackout", "unlink", "stopVm", "failFlush"],
  ["shutDownHost", "shutDownCluster", "isolate", "storeOutage", "disconnectPolitely", "failDisk"],
];

export function runReplicationSchedule(seed: number, hasLog = false): World {
  const world = new World(seed, { hasLog, isDirect: seed % 5 === 0 });
  injectFaults(world);
  return finish(world);
}

/** The seed chooses the scenario and its timing. */
export function runReplicationScenario(seed: number, hasLog = false): World {
  return runOneOf(Object.values(SCENARIOS), seed, hasLog);
}

/** The seed chooses the scenario with an operator's command, and its timing. */
export function runReplicationCommand(seed: number, hasLog = false): World {
  return runOneOf(Object.values(COMMANDS), seed, hasLog);
}

function runOneOf(scenarios: readonly Scenario[], seed: number, hasLog: boolean): World {
  const world = new World(seed, { hasLog });
  const { sim, hosts, store } = world;
  sim.runFor(10 * SECOND_US);
  scenarios[seed % scenarios.length]?.(world, hosts[0], hosts[1]);
  sim.hasFaults = false;
  store.withheld = null;
  world.vm.isWanted = true;
  world.unlinked.clear();
  for (const host of hosts) {
    host.drbd.isDiskBroken = false;
    world.powerOn(host);
  }
  return finish(world);
}

/** The seed chooses the case. */
export function runReplicationCase(seed: number): Pick<World, "violations" | "nowUs"> {
  const cases = Object.values(CASES);
  try {
    cases[(seed - 1) % cases.length]?.();
    return { violations: [], nowUs: 0 };
  } catch (error) {
    if (error instanceof Violation) return { violations: [error.message], nowUs: 0 };
    throw error;
  }
}

function finish(world: World): World {
  const problem = world.violations.length === 0 ? recover(world) : null;
  if (problem !== null && world.violations.length === 0)
    world.sim.violations.push(`LIVENESS: ${problem}: ${world.describe()}`);
  return world;
}

function injectFaults(world: World): void {
  const { sim } = world;
  // A run with few kinds of faults repeats them, and so reaches states that a mix of all kinds rarely does.
  const share = sim.pick([0.2, 0.35, 0.7]) ?? 1;
  const theme = sim.chance(0.5) ? sim.pick(THEMES) : undefined;
  const kinds = Object.entries(FAULTS).filter(([name]) => theme?.includes(name) ?? sim.chance(share));
  if (sim.chance(0.8)) sim.runFor(5 * SECOND_US);
  sim.hasFaults = true;
  const endUs = sim.nowUs + FAULTS_US;
  while (sim.nowUs < endUs && world.violations.length === 0) {
    const [name, fault] = sim.pick(kinds) ?? [];
    const host = sim.pick(world.hosts.filter((each) => world.copyOf(each) !== undefined || sim.chance(0.3)));
    if (fault !== undefined && host !== undefined) {
      sim.log?.push(`${sim.time} FAULT ${name} on ${host.node}`);
      const end = fault(world, host);
      if (end !== undefined) sim.after(sim.betweenUs(100, sim.chance(0.5) ? 2000 : LONGEST_FAULT_MS), end);
    }
    sim.runFor(sim.chance(0.5) ? sim.betweenUs(1, 600) : sim.betweenUs(600, 6000));
  }
  sim.runFor(LONGEST_FAULT_MS * 1000);
  sim.hasFaults = false;
}

/** Returns what is wrong in the end, or null. */
function recover(world: World): string | null {
  const { sim, vm, data, store, hosts } = world;
  const count = (key: "steps" | "inspections") => hosts.reduce((sum, host) => sum + host.counts[key], 0);
  const isQuiet = () => {
    sim.runFor(QUIET_US);
    const [steps, inspections] = [count("steps"), count("inspections")];
    sim.runFor(QUIET_US);
    return count("steps") === steps && count("inspections") <= inspections + 2 * hosts.length;
  };
  sim.runFor(QUIET_US);
  if (sim.chance(0.3)) {
    vm.isWanted = false;
    vm.stop();
    sim.runFor(RECOVERY_SECONDS * SECOND_US);
    if (!isQuiet() && !isUndecided(world)) return "the cores do not go quiet while the VM is stopped";
    vm.isWanted = true;
  }
  for (let second = 0; !world.isHealthy() && world.violations.length === 0; second += 1) {
    if (second === RECOVERY_SECONDS) return "it does not recover";
    // An instance that has not been switched must end, and so must one whose replication has ended.
    if (vm.placed?.directFiles !== undefined || store.latest.end === "ended") vm.stop();
    // A replacement waits while the VM runs on the copy that is to be replaced.
    const { replacement } = store.latest;
    if (replacement !== undefined && vm.owner?.drbd.meta?.copy !== replacement.keep) vm.migrate();
    if (second % 10 === 0 && store.latest.end === undefined) {
      rebuild(world);
      chooseIfStuck(world);
    }
    sim.runFor(SECOND_US);
  }
  if (!isQuiet()) return "the cores do not go quiet";
  vm.isWriting = false;
  sim.runFor(SECOND_US);
  if (!world.isHealthy()) return "it does not stay healthy";
  if (store.latest.end === "ended") return null;
  if (data.lastAcknowledgedUs < sim.nowUs - QUIET_US) return "no write is acknowledged";
  const contents = store.latest.copies.map(({ paths }) =>
    data
      .filesOf(paths)
      .map((file) => file.content)
      .join(),
  );
  if (new Set(contents).size > 1)
    sim.violations.push(`INV-8: two current copies differ: ${world.describe()}`);
  return null;
}

/**
 * Both ends of a live migration were demoted while suspended, so each began a generation, and the record lists both.
 * DRBD refuses every connection until a start of the VM decides.
 */
function isUndecided(world: World): boolean {
  const [a, b] = world.hosts.filter((host) => world.copyOf(host)?.isCurrent === true);
  return a !== undefined && b !== undefined && hasSplitBrain(a.drbd, b.drbd);
}

/** The upkeep of each host that has a copy. Any other host may get the new one. */
function rebuild(world: World): void {
  const { hosts, store, sim, reports, counts } = world;
  const view: RebuildView = {
    nodes: hosts.map(({ node }) => node),
    rebuildAfterMs: Infinity,
    awayMs: () => 0,
    stateOf: (copy) => reportOfCopy(reports, copy)?.state,
  };
  const keep = store.latest.copies.find((own) => whyRebuild(store.latest, own, view) !== null);
  if (keep === undefined) return;
  counts.rebuilds += 1;
  world.replace(keep, sim.pick(hosts.filter(({ node }) => node !== keep.node)) ?? null);
}

/** An operator acts only if no copy is usable, and one is lost, both disks have failed or the two are undecided. */
function chooseIfStuck(world: World): void {
  const { hosts, store, data, counts } = world;
  const { copies } = store.latest;
  if (usableCopies(world.reports, store.latest).length > 0) return;
  const isLost = copies.some(
    ({ id, stage }) => stage === "created" && hosts.every(({ drbd }) => drbd.meta?.copy !== id),
  );
  const areBothSuspect = hosts.filter((host) => world.copyOf(host) && host.drbd.isSuspect).length === 2;
  if (!isLost && !isUndecided(world) && !areBothSuspect) return;
  const isComplete = ({ paths }: DiskCopy) => data.filesOf(paths).every((file) => data.isComplete(file));
  counts[isLost ? "choices" : areBothSuspect ? "doubleFailures" : "splitBrains"] += 1;
  world.vm.stop();
  for (const copy of [...copies.filter(isComplete), ...copies])
    if (isAccepted(() => world.chooseAndAcceptLoss(copy))) return;
}
