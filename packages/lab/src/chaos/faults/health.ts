/**
 * Faults that make a running host unhealthy: disk, memory or CPU. The host must report it and hand over mastership, and
 * its VMs must keep running.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { command } from "../../command.ts";
import { startLoad } from "../../load.ts";
import { limitCpu } from "../cpu-quota.ts";
import { type FaultDraft, onBoth, onMaster } from "../fault-builders.ts";
import type { Fault } from "../fault.ts";
import { GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY, HANDED_OVER, isNotOurs } from "./host.ts";
import { OWN_DISK_MARK, STATE_DIRECTORY } from "../hosts.ts";
import type { Injection } from "../injection.ts";

/**
 * Covers detection, the 3 s that a master waits to see whether other nodes have the same problem, and a margin of the
 * same length.
 */
const UNHEALTHY_MS = 10_000;

const NOTICED = [
  { value: "not_said", limit: 0 },
  { value: "role_kept", limit: 0 },
];

const UNHEALTHY = {
  hosts: "own-disk",
  group: "health",
  // Each host is tried as master only once a minute.
  samplesPerLab: 2,
  targets: [...NOTICED, HANDED_OVER, GUESTS_KEEP_RUNNING, GUESTS_KEEP_MEMORY],
} as const;

/** Records whether the victim's `quorate status` names the problem, and whether another host serves by now. */
async function recordHostState(injection: Injection, code: string): Promise<void> {
  const { bench, lab, node, values } = injection;
  values["role_kept"] = bench.observer.lastHttp?.host === node ? 1 : 0;
  const { stdout } = await lab.quorate(node, ["status", "--json"]);
  values["not_said"] = stdout.includes(`"${code}"`) ? 0 : 1;
}

/**
 * A file system with open files cannot be remounted read-only, so this uses a bind mount. Open files stay writable, but
 * votes and records are opened for each write.
 */
async function whileReadOnly(injection: Injection, then: () => Promise<void>): Promise<void> {
  await injection.shell(`mount --bind -o ro ${STATE_DIRECTORY} ${STATE_DIRECTORY}`);
  await sleep(UNHEALTHY_MS);
  await recordHostState(injection, "DISK_REFUSED");
  await then();
  await injection.shell(`umount --lazy ${STATE_DIRECTORY}`);
}

const readOnly: FaultDraft = {
  ...UNHEALTHY,
  title: "state directory read-only for 10 s",
  expectedCause: { asked: "struck", kind: /^disk-refused: / },
  inject: (injection) => whileReadOnly(injection, async () => {}),
};

/** Leaves two hosts connected, of which one is healthy. The third host is cut off together with its guest. */
const twoLeft: FaultDraft = {
  ...readOnly,
  title: "state directory read-only; then the host that did not get the role is cut off for 5 s",
  targets: [...NOTICED, HANDED_OVER],
  inject: (injection) =>
    whileReadOnly(injection, async () => {
      const newMaster = injection.bench.observer.lastHttp?.host;
      await injection.lab.partition(injection.others.filter((other) => other !== newMaster));
      await injection.healAfter(5000);
    }),
};

const STALLED_S = 15;

/**
 * A process that writes to a frozen file system cannot even be killed. This script therefore runs outside the host's
 * pid namespace, where it survives the lab's teardown and always unfreezes. The marker file ensures that it freezes
 * only the host's own file system.
 */
const STALL = `set -e; test -e ${STATE_DIRECTORY}/${OWN_DISK_MARK}
fsfreeze --freeze ${STATE_DIRECTORY}; sleep ${STALLED_S} || true; fsfreeze --unfreeze ${STATE_DIRECTORY}`;

const stalled: FaultDraft = {
  ...UNHEALTHY,
  title: `every write to the state directory hangs for ${STALLED_S} s`,
  expectedCause: { asked: "struck", kind: /^disk-slow: / },
  inject: async (injection) => {
    const initPid = String(injection.lab.host(injection.node).init?.pid ?? 0);
    await Promise.all([
      command(["nsenter", "--target", initPid, "--mount", "sh", "-c", STALL]),
      sleep(UNHEALTHY_MS).then(() => recordHostState(injection, "DISK_SLOW")),
    ]);
  },
};

/** All hosts share the computer's memory, so low memory is simulated with a fake /proc/meminfo on one host. */
const memoryLow: FaultDraft = {
  ...UNHEALTHY,
  title: "/proc/meminfo says for 10 s that 20 MB are left",
  expectedCause: { asked: "struck", kind: /^memory-low: / },
  inject: async (injection) => {
    await injection.shell("sed 's/^MemAvailable:.*/MemAvailable: 20480 kB/' /proc/meminfo > /run/meminfo");
    injection.began();
    await injection.shell("mount --bind /run/meminfo /proc/meminfo");
    await sleep(UNHEALTHY_MS);
    await recordHostState(injection, "MEMORY_LOW");
    await injection.shell("umount --lazy /proc/meminfo");
  },
};

const SHORT_MS = 20_000;
/** The quota is enough for all of a node's work, and no throttled interval is as long as a lease. */
const SHORT_QUOTA = { runUs: 100_000, periodUs: 360_000 };

const cpuShort: FaultDraft = {
  ...UNHEALTHY,
  title: `our processes wait for a CPU for up to 0.26 s at a time, for ${SHORT_MS / 1000} s`,
  // The handover itself may be delayed by throttling.
  targets: [...NOTICED, { value: "vip_gap_ms", limit: 1000 }, GUESTS_KEEP_MEMORY],
  expectedCause: { asked: "struck", kind: /^host-overloaded: .*too little CPU time/ },
  inject: async (injection) => {
    const { lab } = injection;
    const ours = injection.processes().filter((process) => !isNotOurs(process));
    // The busy loop consumes whatever Quorate's processes leave of the quota.
    using busy = startLoad(lab, "perl", ["1 while 1"]);
    injection.began();
    using _ = limitCpu(lab, [...ours.map(({ pid }) => pid), ...busy.pids], SHORT_QUOTA);
    const taken = await injection.bench.observer.waitFor(({ host }) => host !== injection.node, SHORT_MS);
    if (taken !== null) injection.askedMs = Date.now();
    await injection.waitUntilElapsed(SHORT_MS);
    await recordHostState(injection, "CPU_SHORT");
  },
};

export const HEALTH_FAULTS: readonly Fault[] = [
  ...onBoth("disk-stalled", stalled),
  ...onBoth("disk-read-only", readOnly),
  onMaster("disk-read-only-two-left", twoLeft),
  onMaster("memory-low", memoryLow),
  onMaster("cpu-short", cpuShort),
];
