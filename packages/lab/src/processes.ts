import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { orNull } from "./or-null.ts";

/** Identifies a process uniquely. Pids are reused, but a pid together with its start time (in clock ticks) is not. */
export const ProcessIdSchema = z.object({ pid: z.int().min(1), startTime: z.string() });
export type ProcessId = z.infer<typeof ProcessIdSchema>;

/** Reads a file of /proc/PID. Returns null if the process has exited or is a kernel thread without that file. */
export function readProc(pid: number, file: string): string | null {
  return orNull(() => readFileSync(`/proc/${pid}/${file}`, "utf8"));
}

/** Reads state, parent and start time from /proc/PID/stat. Returns null if there is no such process. */
function readStat(pid: number): { state: string; parent: number; startTime: string } | null {
  const text = readProc(pid, "stat");
  if (text === null) return null;
  // The command name is in parentheses and may itself contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return { state: fields[0] ?? "", parent: Number(fields[1]), startTime: fields[19] ?? "" };
}

/** Identifies the process that has this pid now. Returns null if there is none or it is a zombie. */
export function identifyProcess(pid: number): ProcessId | null {
  const stat = readStat(pid);
  return stat === null || stat.state === "Z" ? null : { pid, startTime: stat.startTime };
}

export function isAlive(process: ProcessId): boolean {
  return identifyProcess(process.pid)?.startTime === process.startTime;
}

/**
 * Whether the process cannot run until it gets SIGCONT. Usually its state is then T (stopped). Two cases never reach T
 * and count as frozen too: a zombie (Z) that its stopped parent cannot reap, and a parent that waits in vfork (D) for a
 * stopped child while its own SIGSTOP is pending.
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

/** Sends a signal, and ignores a process that has already exited. */
export function signalPid(pid: number, signal: NodeJS.Signals): void {
  orNull(() => process.kill(pid, signal));
}

/** Sends the signal only if the pid still belongs to the same process. */
export function signalProcess(target: ProcessId, signal: NodeJS.Signals): void {
  if (isAlive(target)) signalPid(target.pid, signal);
}

/** Waits until all of the processes have exited. Throws with `errorMessage` on timeout. */
export async function untilGone(processes: readonly ProcessId[], limitMs: number, errorMessage: string) {
  if (await waitUntil(() => !processes.some(isAlive), limitMs, 2)) return;
  throw new QuorateError("TOOL_FAILED", errorMessage, "Look at its processes in /proc.");
}

export function allPids(): number[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry))
    .map(Number)
    .sort((left, right) => left - right);
}

export type HostProcess = { pid: number; pidInNamespace: number; command: string };

/** Every process of the pid namespace that `initPid` is PID 1 of, PID 1 itself included. */
export function processesOfHost(initPid: number): HostProcess[] {
  const namespace = readNamespace(initPid, "pid");
  if (namespace === null) return [];
  return allPids().flatMap((pid) => {
    if (readNamespace(pid, "pid") !== namespace) return [];
    const [status, line] = [readProc(pid, "status"), readProc(pid, "cmdline")];
    if (status === null || line === null) return [];
    const pids = /^NSpid:\s*(.*)$/m.exec(status)?.[1]?.split(/\s+/) ?? [];
    return { pid, pidInNamespace: Number(pids.at(-1)), command: line.split("\0").filter(Boolean).join(" ") };
  });
}

/** True for the lab's managed service (assets/service.mjs), which runs on a host but is not part of Quorate. */
export function isManagedService(process: { command: string }): boolean {
  return process.command.includes("assets/service.mjs");
}

/** True for libvirtd and QEMU, which keep running when all of Quorate stalls. */
export function isHypervisor(process: { command: string }): boolean {
  return /^(\S*\/)?(libvirtd|qemu-system-\S+)( |$)/.test(process.command);
}

/** The processes that a crash or a freeze of the node's systemd unit does not reach. */
export function isOutsideNode(process: { command: string }): boolean {
  return isHypervisor(process) || process.command.startsWith("quorate-gate-monitor");
}

/** Returns the guest's name if the process is a QEMU instance. */
export function guestOfProcess(process: { command: string }): string | null {
  return /^(?:\S*\/)?qemu-system-\S+ -name guest=([^, ]+)/.exec(process.command)?.[1] ?? null;
}

/** The namespace's name as the kernel writes it, e.g. `net:[4026532000]`. */
export function readNamespace(pid: number, kind: "net" | "mnt" | "uts" | "pid" | "time"): string | null {
  return orNull(() => readlinkSync(`/proc/${pid}/ns/${kind}`));
}

/** Waits until the process is in a different namespace of this kind than the caller. Returns null on timeout. */
export async function waitForNewNamespace(kind: "net" | "pid", pidOf: () => number | undefined) {
  const own = readNamespace(process.pid, kind);
  const check = () => {
    const pid = pidOf() ?? 0;
    return (readNamespace(pid, kind) ?? own) === own ? null : identifyProcess(pid);
  };
  return await poll(check, 5000, 2);
}

/** Waits until the child of `unshare` is PID 1 of a new pid namespace. */
export function waitForInitChild(holderPid: number): Promise<ProcessId | null> {
  return waitForNewNamespace("pid", () => childrenOf(holderPid)[0]);
}

/** Every process that was started with `NAME=value` in its environment. */
export function processesWithEnvironment(name: string, value: string): ProcessId[] {
  return allPids()
    .filter((pid) => readProc(pid, "environ")?.split("\0").includes(`${name}=${value}`))
    .flatMap((pid) => identifyProcess(pid) ?? []);
}

/** Calls `check` every `everyMs` until it returns a non-null value. Returns null after `timeoutMs`. */
export async function poll<Found>(
  check: () => Found | null | Promise<Found | null>,
  timeoutMs: number,
  everyMs = 10,
): Promise<Found | null> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    const found = await check();
    if (found !== null || performance.now() > end) return found;
    await sleep(everyMs);
  }
}

/** Polls until the condition holds. Returns false on timeout. */
export async function waitUntil(holds: () => boolean | Promise<boolean>, timeoutMs: number, everyMs = 10) {
  return (await poll(async () => ((await holds()) ? true : null), timeoutMs, everyMs)) !== null;
}
