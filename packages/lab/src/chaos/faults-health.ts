/** A host that lives and is unwell: its disk, its memory, its CPU. It has to say so and give the role away; its VMs go on. */
import { setTimeout as sleep } from "node:timers/promises";
import { command } from "../command.ts";
import { startLoad } from "../load.ts";
import { limitCpu } from "./cpu-quota.ts";
import { type Draft, onBoth, onMaster } from "./draft.ts";
import type { Fault } from "./fault.ts";
import { GUESTS_GO_ON, GUESTS_KEEP_MEMORY, HANDED_OVER, isNotOurs } from "./faults-host.ts";
import { OWN_DISK_MARK, STATE_DIRECTORY } from "./hosts.ts";
import type { Injection } from "./injection.ts";

/** Time to notice, the 3 s for which a master waits whether others have the same, and as much again. */
const UNHEALTHY_MS = 10_000;

const NOTICED = [
  { value: "not_said", limit: 0 },
  { value: "role_kept", limit: 0 },
];

const UNHEALTHY = {
  hosts: "own-disk",
  group: "health",
  // Each host is tried once in a minute.
  samplesPerLab: 2,
  reach: [...NOTICED, HANDED_OVER, GUESTS_GO_ON, GUESTS_KEEP_MEMORY],
} as const;

/** Whether by now `quorate status` there names the trouble, and another host serves. */
async function lookAtHost(injection: Injection, code: string): Promise<void> {
  const { bench, lab, node, values } = injection;
  values["role_kept"] = bench.observer.lastHttp?.host === node ? 1 : 0;
  const { stdout } = await lab.quorate(node, ["status", "--json"]);
  values["not_said"] = stdout.includes(`"${code}"`) ? 0 : 1;
}

/** A file system with open files cannot be remounted so: those go on taking writes. Votes and records are opened for each. */
async function whileReadOnly(injection: Injection, then: () => Promise<void>): Promise<void> {
  await injection.shell(`mount --bind -o ro ${STATE_DIRECTORY} ${STATE_DIRECTORY}`);
  await sleep(UNHEALTHY_MS);
  await lookAtHost(injection, "DISK_REFUSED");
  await then();
  await injection.shell(`umount --lazy ${STATE_DIRECTORY}`);
}

const readOnly: Draft = {
  ...UNHEALTHY,
  title: "state folder read-only for 10 s",
  expectedCause: { asked: "struck", kind: /^disk-refused: / },
  inject: (injection) => whileReadOnly(injection, async () => {}),
};

/** Two hosts in contact, one of them healthy. The guest of the third is cut off with it. */
const twoLeft: Draft = {
  ...readOnly,
  title: "state folder read-only; then the host that did not get the role is cut off for 5 s",
  reach: [...NOTICED, HANDED_OVER],
  inject: (injection) =>
    whileReadOnly(injection, async () => {
      const heir = injection.bench.observer.lastHttp?.host;
      await injection.lab.partition(injection.others.filter((other) => other !== heir));
      await injection.healAfter(5000);
    }),
};

const STALLED_S = 15;

/**
 * Whoever writes to a frozen file system cannot even be killed. So this runs outside of the host's processes, where it outlives
 * a lab that is taken down; and it freezes nothing but the host's own.
 */
const STALL = `set -e; test -e ${STATE_DIRECTORY}/${OWN_DISK_MARK}
fsfreeze --freeze ${STATE_DIRECTORY}; sleep ${STALLED_S} || true; fsfreeze --unfreeze ${STATE_DIRECTORY}`;

const stalled: Draft = {
  ...UNHEALTHY,
  title: `every write to the state folder hangs for ${STALLED_S} s`,
  expectedCause: { asked: "struck", kind: /^disk-slow: / },
  inject: async (injection) => {
    const initPid = String(injection.lab.host(injection.node).init?.pid ?? 0);
    await Promise.all([
      command(["nsenter", "--target", initPid, "--mount", "sh", "-c", STALL]),
      sleep(UNHEALTHY_MS).then(() => lookAtHost(injection, "DISK_SLOW")),
    ]);
  },
};

/** The hosts share the machine's memory: one of them is told that it has none left. */
const memoryLow: Draft = {
  ...UNHEALTHY,
  title: "/proc/meminfo says for 10 s that 20 MB are left",
  expectedCause: { asked: "struck", kind: /^memory-low: / },
  inject: async (injection) => {
    await injection.shell("sed 's/^MemAvailable:.*/MemAvailable: 20480 kB/' /proc/meminfo > /run/meminfo");
    injection.began();
    await injection.shell("mount --bind /run/meminfo /proc/meminfo");
    await sleep(UNHEALTHY_MS);
    await lookAtHost(injection, "MEMORY_LOW");
    await injection.shell("umount --lazy /proc/meminfo");
  },
};

const SHORT_MS = 20_000;
/** Enough for all that a node has to do, and no wait is as long as a lease. */
const SHORT_QUOTA = { runUs: 100_000, periodUs: 360_000 };

const cpuShort: Draft = {
  ...UNHEALTHY,
  title: `our processes wait for a CPU for up to 0.26 s at a time, for ${SHORT_MS / 1000} s`,
  // The hand-over itself may meet such a wait.
  reach: [...NOTICED, { value: "vip_gap_ms", limit: 1000 }, GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "struck", kind: /^host-overloaded: .*too little CPU time/ },
  inject: async (injection) => {
    const { lab } = injection;
    const ours = injection.processes().filter((process) => !isNotOurs(process));
    // It uses up what they leave of the quota.
    using busy = startLoad(lab, "perl", ["1 while 1"]);
    injection.began();
    using _ = limitCpu(lab, [...ours.map(({ pid }) => pid), ...busy.pids], SHORT_QUOTA);
    const taken = await injection.bench.observer.waitFor(({ host }) => host !== injection.node, SHORT_MS);
    if (taken !== null) injection.askedMs = Date.now();
    await injection.lasted(SHORT_MS);
    await lookAtHost(injection, "CPU_SHORT");
  },
};

export const HEALTH_FAULTS: readonly Fault[] = [
  ...onBoth("disk-stalled", stalled),
  ...onBoth("disk-read-only", readOnly),
  onMaster("disk-read-only-two-left", twoLeft),
  onMaster("memory-low", memoryLow),
  onMaster("cpu-short", cpuShort),
];
