/** Boots, freezes and inspects one lab host. lab.ts maintains the lab record. */
import { randomUUID } from "node:crypto";
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { invariant, QuorateError } from "@quorate/contracts";
import { LIBVIRTD_COMMAND, writeGuestFiles } from "./guest/libvirt-host.ts";
import { ASSETS } from "./paths.ts";
import {
  waitForInitChild,
  type HostProcess,
  isFrozen,
  identifyProcess,
  processesOfHost,
  type ProcessId,
  readProc,
  signalPid,
  signalProcess,
  untilGone,
  waitUntil,
} from "./processes.ts";
import type { HostRecord, LabRecord } from "./record.ts";
import { LAB_MARK } from "./switch.ts";

const TICKS_PER_SECOND = 100;

/** The directory on the computer that holds a host's disk. It survives power cuts and is removed with the lab. */
export function hostDir(record: LabRecord, id: number): string {
  return join(record.dataDir, String(id));
}

/** The directory with the guests' kernel and initramfs. It is removed with the lab. */
export function guestImageDirectory(record: LabRecord): string {
  return join(record.dataDir, "guest-image");
}

/**
 * The offset of this boot's CLOCK_MONOTONIC from the computer's. It differs between hosts and jumps in both directions
 * between boots, as on real hosts, so code that compares the clocks of two hosts or two boots fails here too.
 */
export function clockOffsetS(id: number, boot: number): number {
  return 1000 + ((id * 7919 + boot * 15_073) % 50_000);
}

/** The PATH on a host, with the product's commands first. */
export function hostPath(root: string): string {
  return [join(root, "node_modules/.bin"), process.env["PATH"]].join(delimiter);
}

export type BootedHost = {
  holder: ProcessId;
  init: ProcessId;
  /** Connect the network before calling this, and prepare the host afterwards. */
  mount: () => Promise<void>;
  run: () => void;
};

/** Powers a host on with new namespaces and a new boot id. Its PID 1 waits for `mount` and then for `run`. */
export async function bootHost(record: LabRecord, host: HostRecord, runDir: string): Promise<BootedHost> {
  const directory = hostDir(record, host.id);
  for (const name of ["etc", "state", "log"]) mkdirSync(join(directory, name), { recursive: true });
  writeFileSync(join(directory, "boot_id"), `${randomUUID()}\n`);
  if (record.guests > 0) {
    writeGuestFiles(directory, { id: host.id, address: host.ports[0]?.address ?? "" }, record.guests);
  }
  const supervised = [host.run, ...(record.guests > 0 ? [LIBVIRTD_COMMAND] : [])];
  const offset = String(host.clockOffsetS);
  const log = openSync(join(directory, "log", "host.log"), "a");
  const child = spawn(
    "unshare",
    [
      ...["--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"],
      ...["--time", "--monotonic", offset, "--boottime", offset],
      ...["--", "sh", join(ASSETS, "init.sh"), ...supervised.flatMap((command) => ["--keep", ...command])],
    ],
    {
      detached: true,
      cwd: "/",
      stdio: ["pipe", log, log, "pipe"],
      env: {
        PATH: hostPath(record.root),
        LANG: "C.UTF-8",
        // Several nodes with real-time priority could starve the computer that they share.
        QUORATE_REAL_TIME: process.env["QUORATE_LAB_REAL_TIME"] ?? "no",
        LAB_HOST_DIR: directory,
        LAB_HOST_NAME: host.name,
        LAB_ROOT: record.root,
        LAB_ASSETS: ASSETS,
        ...(record.guests > 0 ? { LAB_GUEST_IMAGE: guestImageDirectory(record) } : {}),
        [LAB_MARK]: runDir,
      },
    },
  );
  child.unref();
  closeSync(log);
  const holderPid = child.pid ?? 0;
  const init = await waitForInitChild(holderPid);
  const holder = identifyProcess(holderPid);
  const failure = () =>
    new QuorateError("TOOL_FAILED", `host ${host.name} did not boot`, `See ${directory}/log/host.log`);
  if (holder === null || init === null) throw failure();
  return { holder, init, mount: () => requestMount(child, failure), run: () => child.stdin?.end("run\n") };
}

/** Sends "mount" to PID 1, and resolves when it replies "ready". */
function requestMount(child: ChildProcess, failure: () => QuorateError): Promise<void> {
  return new Promise((resolve, reject) => {
    const answer = child.stdio[3];
    invariant(answer !== null && answer !== undefined, "PID 1 has an answer pipe");
    answer.once("data", () => {
      answer.destroy();
      resolve();
    });
    // A failure is detected by the holder's exit, because the holder would keep the pipe open.
    child.once("exit", () => reject(failure()));
    child.stdin?.on("error", () => {});
    child.stdin?.write("mount\n");
  });
}

/**
 * Finds a process of the host by its pid file, which holds `PID STARTTIME` as seen on the host. Returns null if it does
 * not run.
 */
export function namedProcess(host: HostRecord, name: string): HostProcess | null {
  if (host.init === null) return null;
  const text = readProc(host.init.pid, `root/run/quorate/pids/${name}.pid`);
  if (text === null) return null;
  const [pidInNamespace, startTime] = text.trim().split(/\s+/);
  const found = processesOfHost(host.init.pid).find(
    (candidate) => candidate.pidInNamespace === Number(pidInNamespace),
  );
  if (found === undefined) return null;
  // The host counts start times on its own clock, which is ahead of the computer's by the offset.
  const outside = Number(identifyProcess(found.pid)?.startTime);
  const inside = outside + host.clockOffsetS * TICKS_PER_SECOND;
  return startTime === undefined || Math.abs(inside - Number(startTime)) <= 1 ? found : null;
}

/** Selects the processes that a fault leaves alone, in addition to PID 1. */
export type Spared = (process: HostProcess) => boolean;

/**
 * Sends SIGSTOP to the host's processes until no running one remains. The kernel, PID 1 and spared processes keep
 * running.
 */
export async function freezeHost(initPid: number, spared?: Spared): Promise<void> {
  const stopAll = () => {
    const running = othersOf(initPid, spared).filter((pid) => !isFrozen(pid));
    for (const pid of running) signalPid(pid, "SIGSTOP");
    return running.length === 0;
  };
  if (!(await waitUntil(stopAll, 5000, 1))) {
    throw new QuorateError("TOOL_FAILED", "the host would not freeze", "Try again.");
  }
}

export function thawHost(initPid: number): void {
  for (const pid of othersOf(initPid)) signalPid(pid, "SIGCONT");
}

/** Sends SIGKILL to the host's processes, except PID 1 and spared ones, and waits until they are gone. */
export async function killProcesses(initPid: number, spared: Spared): Promise<void> {
  const named = othersOf(initPid, spared).flatMap((pid) => identifyProcess(pid) ?? []);
  for (const process of named) signalProcess(process, "SIGKILL");
  await untilGone(named, 5000, "the host's processes would not die");
}

function othersOf(initPid: number, spared: Spared = () => false): number[] {
  const others = processesOfHost(initPid).filter((process) => process.pid !== initPid && !spared(process));
  return others.map(({ pid }) => pid);
}
