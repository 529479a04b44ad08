import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { command, inNamespaces } from "../command.ts";
import { namedProcess } from "../host.ts";
import { isManagedService, processesOfHost } from "../processes.ts";
import type { BenchLab } from "./bench-lab.ts";
import type { Sample } from "./results.ts";

const WATCH_MS = 30_000;
const TICKS_PER_SECOND = 100;
const IDLER_WAKES_PER_S = 10;
/** The services that grant and renew leases. */
const LEASED_BY = ["membership", "quorum-evaluator"];

/**
 * Measures the cost of an idle node: the CPU time of its host's processes and their reaped children in percent of one
 * core, their proportional set size, and the traffic on its switch port. The lab's managed service is excluded and the
 * observer is paused, because neither belongs to the product.
 *
 * Most of the CPU time goes to wake-ups, whose cost differs tenfold between computers. The sample therefore also
 * records how often the node's processes were scheduled, and the cost of a process that does nothing but wake up.
 */
export async function idleCost(bench: BenchLab, round: number): Promise<Sample> {
  await bench.waitForFullView();
  const id = bench.ids[round % bench.ids.length] ?? 0;
  const resume = bench.observer.pause();
  const idler = spawn(process.execPath, ["-e", `setInterval(() => {}, ${1000 / IDLER_WAKES_PER_S})`]);
  // Let the probes' last connections finish and close.
  await sleep(1000);
  const snapshot = async () => ({
    ticks: ticksOf(ownProcesses(bench, id)),
    leaseTicks: ticksOf(LEASED_BY.map((name) => namedProcess(bench.lab.host(id), name)?.pid ?? 0)),
    runs: new Map(ownProcesses(bench, id).map((pid) => [pid, scheduled(pid).runs])),
    idlerUs: scheduled(idler.pid ?? 0).us,
    port: await portCounters(bench, id),
  });
  const before = await snapshot();
  const atMs = performance.now();
  await sleep(WATCH_MS);
  const seconds = (performance.now() - atMs) / 1000;
  const { ticks, leaseTicks, runs, idlerUs, port } = await snapshot();
  idler.kill();
  const pssKb = ownProcesses(bench, id).reduce((sum, pid) => sum + pssOf(pid), 0);
  // If a helper process was replaced during the sample, only the replacement is counted.
  const ran = [...runs].reduce((sum, [pid, count]) => sum + count - (before.runs.get(pid) ?? 0), 0);
  resume();
  return bench.sample(`node-${id}`, {
    cpu_percent: ((ticks - before.ticks) / TICKS_PER_SECOND / seconds) * 100,
    leases_cpu_percent: ((leaseTicks - before.leaseTicks) / TICKS_PER_SECOND / seconds) * 100,
    runs_per_s: ran / seconds,
    bare_wake_us: (idlerUs - before.idlerUs) / seconds / IDLER_WAKES_PER_S,
    pss_mb: pssKb / 1024,
    packets_per_s: (port.packets - before.port.packets) / seconds,
    bytes_per_s: (port.bytes - before.port.bytes) / seconds,
  });
}

function ownProcesses(bench: BenchLab, id: number): number[] {
  const processes = processesOfHost(bench.lab.host(id).init?.pid ?? 0);
  return processes.filter((process) => !isManagedService(process)).map(({ pid }) => pid);
}

/** The user and system time of these processes and of the children they have reaped. */
function ticksOf(pids: readonly number[]): number {
  let sum = 0;
  for (const pid of pids) {
    try {
      const text = readFileSync(`/proc/${pid}/stat`, "utf8");
      const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
      sum += fields.slice(11, 15).reduce((ticks, field) => ticks + Number(field), 0);
    } catch {
      // The process has exited, so its time is now counted in its parent's.
    }
  }
  return sum;
}

/** How often the process's threads have been scheduled, and their total run time. */
function scheduled(pid: number): { runs: number; us: number } {
  const total = { runs: 0, us: 0 };
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const [ranNs, , runs] = readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8")
        .split(" ")
        .map(Number);
      total.runs += runs ?? 0;
      total.us += (ranNs ?? 0) / 1000;
    }
  } catch {
    // The process has exited.
  }
  return total;
}

function pssOf(pid: number): number {
  try {
    const text = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
    return Number(/^Pss:\s+(\d+) kB/m.exec(text)?.[1] ?? 0);
  } catch {
    return 0;
  }
}

const CountersSchema = z.array(
  z.object({
    stats64: z.object({
      rx: z.object({ bytes: z.number(), packets: z.number() }),
      tx: z.object({ bytes: z.number(), packets: z.number() }),
    }),
  }),
);

/** The counters of the host's switch port, summed over both directions. */
async function portCounters(bench: BenchLab, id: number): Promise<{ packets: number; bytes: number }> {
  const port = bench.lab.host(id).ports[0]?.name ?? "";
  const argv = ["ip", "-json", "-statistics", "link", "show", "dev", port];
  const text = await command(inNamespaces(bench.lab.switchPid(), "network", argv));
  const [link] = CountersSchema.parse(JSON.parse(text));
  if (link === undefined) return { packets: 0, bytes: 0 };
  const { rx, tx } = link.stats64;
  return { packets: rx.packets + tx.packets, bytes: rx.bytes + tx.bytes };
}
