/** The measurements of one case. Each figure has one value for each window or repetition. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceName } from "../../packages/contracts/src/index.ts";
import { sum } from "../../packages/lab/src/bench/statistics.ts";
import { waitUntil } from "../../packages/lab/src/processes.ts";
import { DecisionLog } from "../../packages/lab/src/watch/decision-log.ts";
import { isReal, stoppedVmsOf, vmsOf } from "./cluster.ts";
import { childrenCpuMsOf, memoryMibOf, PARTS, readCost } from "./host-cost.ts";
import { defineVms, quorate, type ScaleLab } from "./scale-lab.ts";

export class Figures extends Map<string, number[]> {
  add(name: string, value: number): void {
    this.set(name, [...(this.get(name) ?? []), value]);
  }
}

export interface Windows {
  readonly windows: number;
  readonly seconds: number;
}

const LEASE_SERVICES: readonly ServiceName[] = ["membership", "quorum-evaluator", "failover-actuator"];
/** The question about VMs is itself a load on a large cluster. */
const POLL_MS = 2000;
/** A stall or a renewal that had to be repeated. If a lease or a gate lapses as a result, that has a code of its own. */
const DELAYS = /^(PROCESS_.*|GATE_LATE|TOOL_FAILED)$/;
const COMMAND_REPETITIONS = 5;

async function quorumFault({ probe, cluster }: ScaleLab): Promise<string | null> {
  const { role, members } = await probe.call("quorum");
  if (role !== (cluster.role === "master" ? "master" : "slave")) return `its role is ${role}`;
  return members === cluster.hosts ? null : `its view has ${members} of ${cluster.hosts} hosts`;
}

async function vmFault({ probe, cluster }: ScaleLab): Promise<string | null> {
  const { running, unchecked, problems } = await probe.call("vms");
  const { length } = vmsOf(cluster);
  if (running !== length) return `it knows ${running} of ${length} VMs to run. ${problems[0] ?? ""}`.trim();
  return unchecked === 0 ? null : `it has not checked the definitions of ${unchecked} VMs`;
}

/** Says why the measured host is not in the state that the case describes. Returns null if it is. */
export async function faultOf(scale: ScaleLab): Promise<string | null> {
  try {
    return (await quorumFault(scale)) ?? (await vmFault(scale));
  } catch (error) {
    return (error as Error).message;
  }
}

/** Waits until the host has its role and all VMs run. Returns the last fault if that takes longer than `limitMs`. */
export async function settle(scale: ScaleLab, limitMs: number): Promise<string | null> {
  if (scale.cluster.allReal) {
    const isFormed = async () => (await quorumFault(scale).catch(String)) === null;
    if (await waitUntil(isFormed, limitMs, POLL_MS)) await defineVms(scale, vmsOf(scale.cluster));
  }
  let fault: string | null = null;
  await waitUntil(async () => (fault = await faultOf(scale)) === null, limitMs, POLL_MS);
  return fault;
}

/** Raises the number of the measured host's stopped VMs, and waits until its libvirt has those that it should. */
export async function addStoppedVms(scale: ScaleLab, from: number, to: number, limitMs: number) {
  const { lab, node, cluster } = scale;
  await defineVms(scale, stoppedVmsOf(cluster, to).slice(from), "--stopped");
  const fault = async () => {
    const { stdout } = await lab.exec(node, ["ls", "/etc/libvirt/qemu"]);
    const defined = stdout.match(/^stopped-/gm)?.length ?? 0;
    return cluster.followsTools && defined < to
      ? `libvirt has ${defined} of ${to} VMs`
      : await faultOf(scale);
  };
  await waitUntil(async () => (await fault()) === null, limitMs, POLL_MS);
  return await fault();
}

/**
 * Runs `measure`, and returns what disturbed the host meanwhile, or null. At rest it decides nothing, whereas it logs
 * every lapse of a lease, change of the view and pause of a VM.
 */
export async function disturbanceDuring(
  scale: ScaleLab,
  measure: () => Promise<void>,
): Promise<string | null> {
  const log = new DecisionLog(scale.lab);
  const messages = new Map<string, string>();
  log.listen(({ host, code, message }) => {
    if (host === scale.node && !DELAYS.test(code)) messages.set(code, message);
  });
  await measure().finally(() => log.stop());
  const [first] = messages.values();
  return first === undefined ? null : `it logged ${[...messages.keys()].join(", ")}: ${first}`;
}

export async function measureCost(scale: ScaleLab, { windows, seconds }: Windows, figures: Figures) {
  const { lab, node, generator } = scale;
  for (let window = 0; window < windows; window += 1) {
    const before = readCost(lab, node, generator?.pid);
    await sleep(seconds * 1000);
    const after = readCost(lab, node, generator?.pid);
    const ms = after.atMs - before.atMs;
    const percents = PARTS.map((part) => ((after.cpuMs[part] - before.cpuMs[part]) / ms) * 100);
    figures.add("CPU, % of a core", sum(percents));
    for (const [index, part] of PARTS.entries()) figures.add(`  ${part}`, percents[index] ?? 0);
    figures.add("memory (PSS), MiB", memoryMibOf(lab, node));
    figures.add("  of the failover-actuator", memoryMibOf(lab, node, "failover-actuator"));
    figures.add("received, kB/s", (after.receivedBytes - before.receivedBytes) / ms);
    figures.add("sent, kB/s", (after.sentBytes - before.sentBytes) / ms);
    figures.add("generator's CPU, %", ((after.generatorCpuMs - before.generatorCpuMs) / ms) * 100);
  }
}

/** This has windows of its own, because answering the probe costs CPU time. */
export async function measureStalls({ probe }: ScaleLab, { windows, seconds }: Windows, figures: Figures) {
  const stalls = (forMs: number) =>
    Promise.all(LEASE_SERVICES.map((service) => probe.call("longestStallMs", { service, forMs })));
  // The first answers include the compilation of the HTTP server.
  await stalls(200);
  for (let window = 0; window < windows; window += 1) {
    for (const [index, ms] of (await stalls(seconds * 500)).entries())
      figures.add(`longest stall of ${LEASE_SERVICES[index]}, ms`, ms);
  }
}

/** Times commands for a played host's VM, so that they do not include the start of QEMU. */
export async function measureCommands({ lab, node, cluster }: ScaleLab, figures: Figures) {
  const vm = vmsOf(cluster).find((each) => !isReal(cluster, each.node))?.name;
  if (vm === undefined) return;
  const timed = async (verb: string, ...flags: string[]) => {
    const [fromMs, fromCpuMs] = [performance.now(), childrenCpuMsOf(process.pid)];
    await quorate(lab, node, ["vm", verb, vm, ...flags]);
    figures.add(`vm ${verb}, ms`, performance.now() - fromMs);
    figures.add(`  CPU of vm ${verb} itself, ms`, childrenCpuMsOf(process.pid) - fromCpuMs);
  };
  for (let round = 1; round <= COMMAND_REPETITIONS; round += 1) {
    await timed("show");
    await timed("policy", "--prio", String(round));
    await quorate(lab, node, ["vm", "stop", vm]);
    await timed("start");
  }
}

/** Lets played hosts die one after the other, as long as a quorum remains. */
export async function measureDeaths({ generator, cluster }: ScaleLab, count: number, figures: Figures) {
  if (generator === null) return;
  for (let death = 0; death < Math.min(count, Math.floor((cluster.hosts - 1) / 2)); death += 1)
    figures.add("end of relocate_after to last start order, ms", await generator.call("killHost"));
}
