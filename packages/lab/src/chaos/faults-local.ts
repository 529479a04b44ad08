/** Faults inside one host's kernel, disk and clock, and of a machine that has no time or memory for us. */
import { setTimeout as sleep } from "node:timers/promises";
import { VIP } from "../configuration.ts";
import { startLoad } from "../load.ts";
import { NODE_PROCESSES } from "../status.ts";
import { limitCpu } from "./cpu-quota.ts";
import { type Draft, onAll, onBoth, onMaster } from "./draft.ts";
import type { Fault } from "./fault.ts";
import { GUESTS_GO_ON, NOT_A_GAP } from "./faults-host.ts";
import { FAKETIME_FILE } from "./hosts.ts";

const rulesetFlushed: Draft = {
  title: "ruleset flushed",
  expectedCause: { asked: "struck", kind: /^ruleset-flushed: / },
  inject: (injection) => injection.shell("nft flush ruleset"),
};

const addressRemoved: Draft = {
  title: "cluster address removed by hand",
  reach: [GUESTS_GO_ON],
  expectedCause: { asked: "struck", kind: /^(address-missing|changed-by-others): / },
  inject: (injection) => injection.shell(`ip address delete ${VIP}/24 dev vmbr0`),
};

const CLOCK_MS = 4000;
const TRUE_TIME = `echo '+0' > ${FAKETIME_FILE}`;

/** Back again at the end: both directions are stepped in each sample. */
function clockStep(offset: string): Draft {
  return {
    title: `wall clock stepped by ${offset === "+1h" ? "an hour forward" : "an hour back"}, and back again`,
    hosts: "faketime",
    group: "clock",
    samplesPerLab: 40,
    reach: [NOT_A_GAP, GUESTS_GO_ON],
    expectedCause: { asked: "struck", kind: /^clock-stepped: / },
    inject: (injection) => injection.shellFor(CLOCK_MS, `echo '${offset}' > ${FAKETIME_FILE}`, TRUE_TIME),
  };
}

const clockStopped: Draft = {
  ...clockStep("+0"),
  title: "wall clock stands still for 10 s",
  expectedCause: { asked: "struck", kind: /^clock-stepped: .*stands still/ },
  // A date without a sign is one that stays.
  inject: (injection) => injection.shellFor(10_000, `date '+%F %T' > ${FAKETIME_FILE}`, TRUE_TIME),
};

const FULL_MS = 5000;
const FILLER = "/var/lib/quorate/filler";
/** It ends with "no space left". */
const FILL = `dd if=/dev/zero of=${FILLER} bs=64k 2>/dev/null || true`;

const diskFull: Draft = {
  title: "state folder full for 5 s",
  hosts: "small-disk",
  group: "disk",
  reach: [NOT_A_GAP, GUESTS_GO_ON],
  // The role goes to a host with room, by the clean way.
  expectedCause: { asked: "struck", kind: /^disk-(full|refused): / },
  inject: (injection) => injection.shellFor(FULL_MS, FILL, `rm ${FILLER}`),
};

/**
 * Who comes back finds no room: for a lock, a log line, a promise. An evaluator that cannot write says nothing (INV-6),
 * so its node may be taken for dead: two faults at once, and more is excused.
 */
const diskFullKill: Draft = {
  ...diskFull,
  reach: [],
  title: "state folder full for 5 s, one process killed meanwhile",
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

/** The one whose vote is needed cannot write it down: no vote, no master, until there is room again. */
const diskFullElection: Draft = {
  ...diskFull,
  title: "state folder of a slave full while the master is cut off for 4 s",
  expectedCause: { asked: "struck", kind: /^(disk-refused|peer-silent): / },
  reach: [],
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

/** Runs these beside the hosts for a minute. */
function pressure(title: string, scripts: readonly string[]): Draft {
  return {
    title,
    n: 3,
    group: "pressure",
    samplesPerLab: 6,
    reach: [NOT_A_GAP],
    expectedCause: null,
    inject: async (injection) => {
      using _ = startLoad(injection.lab, "perl", scripts);
      await sleep(PRESSURE_MS);
    },
  };
}

const BUSY = "1 while 1";
/** 1 GB, touched page by page and given back, over and over. */
const GREEDY = 'while (1) { my $block = "\\0" x (1 << 30); undef $block }';

const STARVED_MS = 12_000;
/** Of each second. A node needs twice as much: it stands still for most of the rest. */
const RUN_US = 24_000;

/** A host that is sold too often, or whose hypervisor is busy: everything on it stands still again and again. */
const starved: Draft = {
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
  onAll("memory-pressure", pressure("both cores allocating for 60 s", [GREEDY, GREEDY]), "nothing"),
];
