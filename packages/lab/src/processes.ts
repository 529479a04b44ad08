import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { orNull } from "./or-null.ts";

/** A process named for good: pids are used again, a pid with its start time (clock ticks) is not. */
export const ProcessNameSchema = z.object({ pid: z.int().min(1), startTime: z.string() });
export type ProcessName = z.infer<typeof ProcessNameSchema>;

/** A file of /proc/PID; null when the process ended while we looked, or is a kernel thread without it. */
export function readProc(pid: number, file: string): string | null {
  return orNull(() => readFileSync(`/proc/${pid}/${file}`, "utf8"));
}

/** Field 22 and friends of /proc/PID/stat; null when there is no such process. */
function readStat(pid: number): { state: string; parent: number; startTime: string } | null {
  const text = readProc(pid, "stat");
  if (text === null) return null;
  // The program's name stands in brackets and may hold blanks and brackets itself.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return { state: fields[0] ?? "", parent: Number(fields[1]), startTime: fields[19] ?? "" };
}

/** Names the process that has this pid now; null when there is none, or only its zombie. */
export function nameProcess(pid: number): ProcessName | null {
  const stat = readStat(pid);
  return stat === null || stat.state === "Z" ? null : { pid, startTime: stat.startTime };
}

export function isAlive(process: ProcessName): boolean {
  return nameProcess(process.pid)?.startTime === process.startTime;
}

/**
 * True when the process runs none of its code before a SIGCONT. Two kinds never show as stopped: a zombie whose parent
 * was stopped first, and a parent that waits in vfork for a stopped child, with its own SIGSTOP pending.
 */
export function isFrozen(pid: number): boolean {
  const state = readStat(pid)?.state;
  if (state === "D") return hasPendingStop(pid);
  return state === undefined || state === "T" || state === "Z";
}

function hasPendingStop(pid: number): boolean {
  const mask = /^ShdPnd:\s*(\w+)$/m.exec(readProc(pid, "status") ?? "")?.[1] ?? "0";
  return ((BigInt(`0x${mask}`) >> BigInt(constants.signals.SIGSTOP - 1)) & 1n) === 1n;
}

export function childrenOf(pid: number): number[] {
  return allPids().filter((candidate) => readStat(candidate)?.parent === pid);
}

/** One that has ended by itself needs no signal. */
export function signalPid(pid: number, signal: NodeJS.Signals): void {
  orNull(() => process.kill(pid, signal));
}

/** Sends the signal if that very process still lives. */
export function signalProcess(target: ProcessName, signal: NodeJS.Signals): void {
  if (isAlive(target)) signalPid(target.pid, signal);
}

/** Resolves when all of them have ended; `complaint` is the error when they have not in time. */
export async function untilGone(processes: readonly ProcessName[], limitMs: number, complaint: string) {
  if (await waitUntil(() => !processes.some(isAlive), limitMs, 2)) return;
  throw new QuorateError("TOOL_FAILED", complaint, "Look at its processes in /proc.");
}

export function allPids(): number[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry))
    .map(Number)
    .sort((left, right) => left - right);
}

export type HostProcess = { pid: number; pidInHost: number; command: string };

/** Every process of the pid namespace that `initPid` is PID 1 of, PID 1 itself included. */
export function processesOfHost(initPid: number): HostProcess[] {
  const namespace = readNamespace(initPid, "pid");
  if (namespace === null) return [];
  return allPids().flatMap((pid) => {
    if (readNamespace(pid, "pid") !== namespace) return [];
    const [status, line] = [readProc(pid, "status"), readProc(pid, "cmdline")];
    if (status === null || line === null) return [];
    const pids = /^NSpid:\s*(.*)$/m.exec(status)?.[1]?.split(/\s+/) ?? [];
    return { pid, pidInHost: Number(pids.at(-1)), command: line.split("\0").filter(Boolean).join(" ") };
  });
}

/** The lab's managed service (assets/service.mjs): a process of the host, and none of the product's. */
export function isManagedService(process: { command: string }): boolean {
  return process.command.includes("assets/service.mjs");
}

/** Libvirt's daemon and the guests themselves: what goes on when everything of ours stands still. */
export function isHypervisor(process: { command: string }): boolean {
  return /^(\S*\/)?(libvirtd|qemu-system-\S+)( |$)/.test(process.command);
}

/** The guest's name when the process is one's QEMU. */
export function guestOfProcess(process: { command: string }): string | null {
  return /^(?:\S*\/)?qemu-system-\S+ -name guest=([^, ]+)/.exec(process.command)?.[1] ?? null;
}

/** The namespace's name as the kernel writes it, e.g. `net:[4026532000]`. */
export function readNamespace(pid: number, kind: "net" | "mnt" | "uts" | "pid" | "time"): string | null {
  return orNull(() => readlinkSync(`/proc/${pid}/ns/${kind}`));
}

/** The process, as soon as it lives in another namespace of this kind than ours. Null when it never does. */
export async function whenApart(kind: "net" | "pid", pidOf: () => number | undefined) {
  const own = readNamespace(process.pid, kind);
  const look = () => {
    const pid = pidOf() ?? 0;
    return (readNamespace(pid, kind) ?? own) === own ? null : nameProcess(pid);
  };
  return await poll(look, 5000, 2);
}

/** The child of `unshare`, once it is a PID 1. */
export function firstChildApart(holderPid: number): Promise<ProcessName | null> {
  return whenApart("pid", () => childrenOf(holderPid)[0]);
}

/** Every process that was started with `NAME=value` in its environment. */
export function processesWithEnvironment(name: string, value: string): ProcessName[] {
  return allPids()
    .filter((pid) => readProc(pid, "environ")?.split("\0").includes(`${name}=${value}`))
    .flatMap((pid) => nameProcess(pid) ?? []);
}

/** Looks every `everyMs` until something is found; null when `timeoutMs` passed first. */
export async function poll<Found>(
  look: () => Found | null | Promise<Found | null>,
  timeoutMs: number,
  everyMs = 10,
): Promise<Found | null> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    const found = await look();
    if (found !== null || performance.now() > end) return found;
    await sleep(everyMs);
  }
}

/** The same for a condition; false when it did not come to hold. */
export async function waitUntil(holds: () => boolean | Promise<boolean>, timeoutMs: number, everyMs = 10) {
  return (await poll(async () => ((await holds()) ? true : null), timeoutMs, everyMs)) !== null;
}
