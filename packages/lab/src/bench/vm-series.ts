/** The VM benchmark series. table.ts prints their results. */
import { setTimeout as sleep } from "node:timers/promises";
import { DEFAULT_TOPOLOGY, type LabTopology } from "../configuration.ts";
import { guestsOn } from "../guest/managed-vms.ts";
import { PortWatch } from "../watch/port-watch.ts";
import { max, p99, type Series } from "./series-types.ts";
import { latenessOf } from "./stalled-samples.ts";
import type { VmBench } from "./vm-bench.ts";
import { EDGE_RELOCATE_AFTER_MS, takeLeaseEdge } from "./lease-edge.ts";
import { takeMove } from "./migration.ts";
import { takeRecovery } from "./recovery.ts";
import type { Sample } from "./results.ts";

const TOKEN_MS = 1000;
const STORAGE_SETTLE_MS = 500;
const ORDER_TARGET_MS = 1.5 * TOKEN_MS + STORAGE_SETTLE_MS;
/** A guest boots in seconds, but takes much longer without KVM while other guests run. */
const ANSWER_LIMIT_MS = 90_000;
const PAUSE_LIMIT_MS = 20_000;

const TOPOLOGY: LabTopology = { ...DEFAULT_TOPOLOGY, tokenMs: TOKEN_MS, guests: 3 };
const NO_SAFETY_VIOLATIONS = [max("double_starts", 0), max("lost_writes", 0)];

/** Picks the host to fail, which must have guests. In every second round it is the master's host if possible. */
async function victimOf(bench: VmBench, round: number) {
  const { master, vms } = await bench.serving();
  const hosts = bench.ids.filter((id) => guestsOn(vms, id).length > 0);
  const other = hosts.find((id) => id !== master) ?? master;
  const host = hosts.includes(master) && round % 2 === 0 ? master : other;
  return { host, isMaster: host === master, lost: guestsOn(vms, host) };
}

/**
 * Starts observing the guests and the cluster address. The returned function stops and returns the values common to all
 * samples.
 */
function watchAll(bench: VmBench): () => Record<string, number> {
  const [window, view] = [bench.watchers.observe(), bench.observer.observe()];
  return () => ({ ...latenessOf(bench.finish(view)), ...bench.countViolations(window) });
}

/** Cuts the power of a host with guests, and restores it after the sample. */
async function takeDeath(bench: VmBench, round: number): Promise<Sample> {
  const { host, isMaster, lost } = await victimOf(bench, round);
  const finish = watchAll(bench);
  const { relocation, end } = bench.watchers.relocation(host, lost);
  relocation.begin(await bench.lab.kill(host));
  const isDone = await relocation.done(ANSWER_LIMIT_MS).finally(end);
  if (!isDone) throw bench.error(`guests of node-${host}: ${relocation.missing()}`);
  const values = { ...relocation.figures(), ...finish() };
  await bench.lab.start(host);
  return bench.sample(`${isMaster ? "master" : "slave"} node-${host} with ${lost.join(" ")}`, values);
}

/** Partitions a host with guests from all others. Its guests must first stop sending and then be paused. */
async function takeQuorumLoss(bench: VmBench, round: number): Promise<Sample> {
  const { host, lost } = await victimOf(bench, round);
  const finish = watchAll(bench);
  await using port = await PortWatch.start(bench.lab, host);
  const { relocation, end } = bench.watchers.relocation(host, lost);
  // The clock starts before the partition, so that the measured times err on the long side.
  const fromMs = Date.now();
  const pausedMs = await bench.pauseByPartition(host, lost, PAUSE_LIMIT_MS);
  const isDone = await relocation.done(ANSWER_LIMIT_MS).finally(end);
  if (pausedMs === null) throw bench.error(`not all guests of node-${host} were paused`);
  if (!isDone) throw bench.error(`guests of node-${host}: ${relocation.missing()}`);
  if (port.failure !== null) throw bench.error(port.failure);
  const { networkMs, storageMs } = port.last;
  await bench.lab.heal();
  await bench.serving();
  // If an old instance were resumed too early, its frames would appear during this wait.
  await sleep(TOKEN_MS);
  return bench.sample(`node-${host} with ${lost.join(" ")}`, {
    network_last_ms: networkMs - fromMs,
    storage_last_ms: storageMs - fromMs,
    paused_ms: pausedMs - fromMs,
    ...finish(),
  });
}

export const VM_SERIES: readonly Series<VmBench>[] = [
  {
    name: "vm-death",
    title: "host death, token 1000",
    topology: TOPOLOGY,
    n: 10,
    shown: [
      p99("vm_start_ordered_ms", ORDER_TARGET_MS),
      p99("vm_running_ms", ORDER_TARGET_MS + 1000),
      p99("vm_answer_ms"),
      ...NO_SAFETY_VIOLATIONS,
    ],
    take: takeDeath,
  },
  {
    name: "vm-quorum-loss",
    title: "host cut off alone, token 1000",
    topology: TOPOLOGY,
    n: 5,
    shown: [
      max("network_last_ms", TOKEN_MS),
      max("storage_last_ms", TOKEN_MS),
      max("paused_ms", 2 * TOKEN_MS),
      ...NO_SAFETY_VIOLATIONS,
    ],
    take: takeQuorumLoss,
  },
  {
    name: "vm-lease-edge",
    title: "host cut off until about the end of its lease grace",
    topology: { ...TOPOLOGY, guests: 1, relocateAfterMs: EDGE_RELOCATE_AFTER_MS },
    n: 100,
    shown: [max("paused"), max("restarts"), max("late_writes", 0), ...NO_SAFETY_VIOLATIONS],
    take: takeLeaseEdge,
  },
  ...[512, 8192].map((memoryMib) => ({
    name: memoryMib === 512 ? "vm-move" : "vm-move-large",
    title: `live migration of a guest of ${memoryMib} MiB`,
    topology: { ...TOPOLOGY, guests: 1 },
    n: 9,
    shown: [
      p99("gap_ms"),
      p99("bare_ms"),
      { value: "percent_of_bare", statistic: "median" as const, target: 100 },
    ],
    take: takeMove(memoryMib),
  })),
  {
    name: "vm-recovery-50",
    title: "recovery of 50 VMs at once",
    // Fifty QEMUs start on two cores. The wait for the host covers that for its storage.
    topology: { ...TOPOLOGY, guests: 1, tokenMs: 3000, relocateAfterMs: 5000 },
    n: 5,
    // Both times vary by a fifth between samples, so the worst ratio would measure the computer.
    shown: [
      p99("recovery_ms"),
      p99("bare_ms"),
      { value: "percent_of_bare", statistic: "median" as const, target: 110 },
    ],
    take: takeRecovery(50),
  },
];
