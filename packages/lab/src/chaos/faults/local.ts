/** Faults in one host's kernel, disk or clock, and shortages of CPU time or memory on the computer. */
import { setTimeout as sleep } from "node:timers/promises";
import { VIP } from "../../configuration.ts";
import { startLoad } from "../../load.ts";
import { NODE_PROCESSES } from "../../status.ts";
import { limitCpu } from "../cpu-quota.ts";
import { type FaultDraft, onAll, onBoth, onMaster } from "../fault-builders.ts";
import type { Fault } from "../fault.ts";
import { GUESTS_KEEP_RUNNING, NO_OUTAGE } from "./host.ts";
import { FAKETIME_FILE } from "../hosts.ts";

const rulesetFlushed: FaultDraft = {
  title: "ruleset flushed",
  expectedCause: { asked: "struck", kind: /^ruleset-flushed: / },
  inject: (injection) => injection.shell("nft flush ruleset"),
};

const addressRemoved: FaultDraft = {
  title: "cluster address removed by hand",
  targets: [GUESTS_KEEP_RUNNING],
  expectedCause: { asked: "struck", kind: /^(address-missing|changed-by-others): / },
  inject: (injection) => injection.shell(`ip address delete ${VIP}/24 dev vmbr0`),
};

const CLOCK_MS = 4000;
const RESET_CLOCK = `echo '+0' > ${FAKETIME_FILE}`;

/** The clock is stepped back at the end, so each sample covers both directions. */
function clockStep(offset: string): FaultDraft {
  return {
    title: `wall clock stepped by ${offset === "+1h" ? "an hour forward" : "an hour back"}, and back again`,
    hosts: "faketime",
    group: "clock",
    samplesPerLab: 40,
    targets: [NO_OUTAGE, GUESTS_KEEP_RUNNING],
    expectedCause: { asked: "struck", kind: /^clock-stepped: / },
    inject: (injection) => injection.shellFor(CLOCK_MS, `echo '${offset}' > ${FAKETIME_FILE}`, RESET_CLOCK),
  };
}

const clockStopped: FaultDraft = {
  ...clockStep("+0"),
  title: "wall clock stalls for 10 s",
  expectedCause: { asked: "struck", kind: /^clock-stepped: .*has stalled/ },
  // libfaketime holds the clock still when given a date without a sign.
  inject: (injection) => injection.shellFor(10_000, `date '+%F %T' > ${FAKETIME_FILE}`, RESET_CLOCK),
};

const FULL_MS = 5000;
const FILLER = "/var/lib/quorate/filler";
/** Fills the disk. `dd` is expected to fail with "no space left". */
const FILL = `dd if=/dev/zero of=${FILLER} bs=64k 2>/dev/null || true`;

const diskFull: FaultDraft = {
  title: "state directory full for 5 s",
  hosts: "small-disk",
  group: "disk",
  targets: [NO_OUTAGE, GUESTS_KEEP_RUNNING],
  // Mastership is handed over to a host that has free space.
  expectedCause: { asked: "struck", kind: /^disk-(full|refused): / },
  inject: (injection) => injection.shellFor(FULL_MS, FILL, `rm ${FILLER}`),
};

/**
 * The restarted process has no space for a lock, a log line or a promise. An evaluator that cannot write sends nothing
 * (INV-6), so its node may be declared failed. This is a double fault, and so it has looser targets.
 */
const diskFullKill: FaultDraft = {
  ...diskFull,
  targets: [],
  title: "state directory full for 5 s, one process killed meanwhile",
  expectedCause: { asked: "struck", kind: /^(process-killed|disk-refused|disk-full): / },
  inject: async (injection) => {
    const name = NODE_PROCESSES[injection.round % NODE_PROCESSES.length] ?? "";
    injection.details.push(`killed: ${name}`);
    await injection.shell(FILL);
    await injection.lab.signalNamed(injection.node, name, "SIGKILL");
    await sleep(FULL_MS);
    await injection.shell(`rm ${FILLER}`);
  },
};

const NO_QUORUM_MS = 4000;

/** The node whose vote is needed cannot store it, so there is no master until space is freed. */
const diskFullElection: FaultDraft = {
  ...diskFull,
  title: "state directory of a slave full while the master is cut off for 4 s",
  expectedCause: { asked: "struck", kind: /^(disk-refused|peer-silent): / },
  targets: [],
  inject: async (injection) => {
    const { lab, before, someSlave: full } = injection;
    injection.details.push(`the full one: node-${full}`);
    injection.askedNode = full;
    await injection.shell(FILL, full);
    await lab.cut(before.master);
    await sleep(NO_QUORUM_MS);
    await injection.shell(`rm ${FILLER}`, full);
    await injection.healAfter(NO_QUORUM_MS);
  },
};

const PRESSURE_MS = 60_000;

/** Runs these Perl scripts alongside the hosts for a minute. */
function pressure(title: string, scripts: readonly string[]): FaultDraft {
  return {
    title,
    n: 3,
    group: "pressure",
    samplesPerLab: 6,
    targets: [NO_OUTAGE],
    expectedCause: null,
    inject: async (injection) => {
      using _ = startLoad(injection.lab, "perl", scripts);
      await sleep(PRESSURE_MS);
    },
  };
}

const BUSY = "1 while 1";
/** Repeatedly allocates 1 GB, touches every page and frees it. */
const MEMORY_HOG = 'while (1) { my $block = "\\0" x (1 << 30); undef $block }';

const STARVED_MS = 12_000;
/** The CPU time granted per second. A node needs twice as much, so it is throttled for most of each second. */
const RUN_US = 24_000;

/** Simulates an overcommitted host or a busy hypervisor, on which every process stalls repeatedly. */
const starved: FaultDraft = {
  title: `the host's processes have a CPU for ${RUN_US / 1000} ms of each second, for ${STARVED_MS / 1000} s`,
  expectedCause: { asked: "struck", kind: /^host-overloaded: / },
  inject: async (injection) => {
    const pids = injection.processes().map(({ pid }) => pid);
    injection.began();
    using _ = limitCpu(injection.lab, pids, { runUs: RUN_US, periodUs: 1_000_000 });
    await sleep(STARVED_MS);
  },
};

export const LOCAL_FAULTS: readonly Fault[] = [
  ...onBoth("ruleset-flushed", rulesetFlushed, "nothing"),
  onMaster("address-removed", addressRemoved, "nothing"),
  ...onBoth("clock-forward", clockStep("+1h"), "nothing"),
  ...onBoth("clock-back", clockStep("-1h"), "nothing"),
  onMaster("clock-stopped", clockStopped, "nothing"),
  ...onBoth("disk-full", diskFull),
  ...onBoth("disk-full-kill", diskFullKill),
  onAll("disk-full-election", diskFullElection, "failover"),
  onMaster("cpu-starved", starved),
  onAll("cpu-pressure", pressure("both cores busy for 60 s", [BUSY, BUSY]), "nothing"),
  onAll("memory-pressure", pressure("both cores allocating for 60 s", [MEMORY_HOG, MEMORY_HOG]), "nothing"),
];
