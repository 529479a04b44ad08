import { readdirSync } from "node:fs";
import { SERVICES } from "@quorate/contracts";
import { namedProcess } from "./host.ts";
import { guestsOf } from "./guest/guests.ts";
import { orNull } from "./or-null.ts";
import { guestOfProcess, isAlive, processesOfHost, type ProcessId, readNamespace } from "./processes.ts";
import type { HostRecord, LabRecord } from "./record.ts";

export type LabStatus = ReturnType<typeof describeLab>;
type HostStatus = ReturnType<typeof describeHost>;

/** A node's processes, by the names of their pid files. */
export const NODE_PROCESSES = ["nats-server", ...SERVICES, "supervisor"] as const;

/** True if every host that is on runs all of a node's processes. */
export function areNodesRunning(hosts: readonly Pick<HostStatus, "power" | "services">[]): boolean {
  return hosts.every(
    ({ power, services }) => power === "off" || NODE_PROCESSES.every((name) => name in services),
  );
}

/** Describes the lab's current state by checking its record against the kernel. */
export function describeLab(record: LabRecord, runDir: string) {
  return {
    name: record.name,
    runDir,
    dataDir: record.dataDir,
    tokenMs: record.tokenMs,
    vips: record.vips,
    servicePort: record.servicePort,
    switch: describeHolder(record.switch),
    client: describeHolder(record.client),
    /** The storage host, or null in a lab without VMs. */
    storage: record.storage === null ? null : describeHolder(record.storage.init),
    guests: guestsOf(record.guests),
    rules: record.rules,
    hosts: record.hosts.map(describeHost),
  };
}

function describeHolder(holder: ProcessId | null) {
  const alive = holder !== null && isAlive(holder);
  return {
    pid: holder?.pid ?? null,
    alive,
    net: alive ? readNamespace(holder.pid, "net") : null,
    enter: alive ? `nsenter --target ${holder.pid} --net` : null,
  };
}

function describeHost(host: HostRecord) {
  const pid = host.init !== null && isAlive(host.init) ? host.init.pid : null;
  const processes = pid === null ? [] : processesOfHost(pid);
  return {
    id: host.id,
    name: host.name,
    power: pid === null ? ("off" as const) : ("on" as const),
    frozen: host.frozen,
    boots: host.boots,
    /** The pid of the host's PID 1 as seen from the computer, for nsenter. */
    pid,
    enter: pid === null ? null : `nsenter --target ${pid} --mount --uts --net --pid --time`,
    namespaces: pid === null ? null : namespacesOf(pid),
    ports: host.ports,
    /** The named processes (/run/quorate/pids), with their pids as seen from the computer. */
    services: pid === null ? {} : namedServices(host, pid),
    processes,
    /** The guests that have a QEMU process here, running or paused. */
    guests: processes.flatMap((process) => guestOfProcess(process) ?? []).sort(),
  };
}

function namespacesOf(pid: number) {
  const of = (kind: Parameters<typeof readNamespace>[1]) => readNamespace(pid, kind);
  return { net: of("net"), mnt: of("mnt"), uts: of("uts"), pid: of("pid"), time: of("time") };
}

function namedServices(host: HostRecord, initPid: number): Record<string, number> {
  const found: Record<string, number> = {};
  const files = orNull(() => readdirSync(`/proc/${initPid}/root/run/quorate/pids`)) ?? [];
  for (const file of files.filter((name) => name.endsWith(".pid")).sort()) {
    const name = file.slice(0, -".pid".length);
    const process = namedProcess(host, name);
    if (process !== null) found[name] = process.pid;
  }
  return found;
}
