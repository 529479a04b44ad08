/** Reads from /proc what a lab host's processes and its cable have used. */
import { readdirSync } from "node:fs";
import { SERVICES } from "../../packages/contracts/src/index.ts";
import { sum } from "../../packages/lab/src/bench/statistics.ts";
import type { Lab } from "../../packages/lab/src/lab.ts";
import { orNull } from "../../packages/lab/src/or-null.ts";
import {
  type HostProcess,
  isHypervisor,
  isManagedService,
  readProc,
} from "../../packages/lab/src/processes.ts";

/** `tools` are the programs that the services start, such as nft, ip and virsh. */
export const PARTS = [...SERVICES, "nats-server", "supervisor", "tools"] as const;
export type Part = (typeof PARTS)[number];

export interface Reading {
  readonly atMs: number;
  readonly cpuMs: Record<Part, number>;
  readonly generatorCpuMs: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

const TICK_MS = 10;

function partOf({ command }: HostProcess): Part {
  if (command.includes("node-run.js")) return "supervisor";
  if (/^\S*nats-server /.test(command)) return "nats-server";
  return SERVICES.find((service) => command.includes(`services/${service}/`)) ?? "tools";
}

function quorateProcesses(lab: Lab, node: number): HostProcess[] {
  return lab.processes(node).filter((each) => !isHypervisor(each) && !isManagedService(each));
}

/** The scheduler counts in nanoseconds, whereas the times in `stat` are whole ticks. */
function cpuMsOf(pid: number): number {
  const threads = orNull(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  return sum(threads.map((id) => Number.parseInt(readProc(pid, `task/${id}/schedstat`) ?? "0", 10))) / 1e6;
}

/** The CPU time of the children that a process has waited for. */
export function childrenCpuMsOf(pid: number): number {
  const text = readProc(pid, "stat") ?? "";
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return sum(fields.slice(13, 15).map(Number)) * TICK_MS;
}

export function readCost(lab: Lab, node: number, generatorPid: number | undefined): Reading {
  const cpuMs = Object.fromEntries(PARTS.map((part) => [part, 0])) as Record<Part, number>;
  for (const each of quorateProcesses(lab, node)) {
    cpuMs[partOf(each)] += cpuMsOf(each.pid);
    cpuMs.tools += childrenCpuMsOf(each.pid);
  }
  const devices = readProc(lab.host(node).init?.pid ?? 0, "net/dev") ?? "";
  const counters = /^\s*eth0:\s*(.*)$/m.exec(devices)?.[1]?.split(/\s+/).map(Number) ?? [];
  return {
    atMs: performance.now(),
    cpuMs,
    generatorCpuMs: generatorPid === undefined ? 0 : cpuMsOf(generatorPid),
    receivedBytes: counters[0] ?? Number.NaN,
    sentBytes: counters[8] ?? Number.NaN,
  };
}

/** The proportional set size of the host's Quorate processes, or of one part of them. */
export function memoryMibOf(lab: Lab, node: number, part?: Part): number {
  const processes = quorateProcesses(lab, node).filter((each) => part === undefined || partOf(each) === part);
  const kib = processes.map(
    ({ pid }) => /^Pss:\s+(\d+)/m.exec(readProc(pid, "smaps_rollup") ?? "")?.[1] ?? 0,
  );
  return sum(kib.map(Number)) / 1024;
}
