/** One host: boot, power cut, freeze, and what runs inside. The lab (lab.ts) keeps the record. */
import { randomUUID } from "node:crypto";
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { invariant, QuorateError } from "@quorate/contracts";
import { LIBVIRTD_COMMAND, writeGuestFiles } from "./guest/libvirt-host.ts";
import { ASSETS } from "./paths.ts";
import {
  firstChildApart,
  type HostProcess,
  isFrozen,
  nameProcess,
  processesOfHost,
  type ProcessName,
  readProc,
  signalPid,
  signalProcess,
  untilGone,
  waitUntil,
} from "./processes.ts";
import type { HostRecord, LabRecord } from "./record.ts";
import { LAB_MARK } from "./switch.ts";

const TICKS_PER_SECOND = 100;

/** The state folder of a host on the machine; it survives the host's power cuts and goes with the lab. */
export function hostDir(record: LabRecord, id: number): string {
  return join(record.dataDir, String(id));
}

/** What the lab's guests boot; goes with the lab. */
export function guestImageDirectory(record: LabRecord): string {
  return join(record.dataDir, "guest-image");
}

/**
 * How far this boot's CLOCK_MONOTONIC is from the machine's. It differs between the hosts and jumps both ways
 * from boot to boot, as on real hosts: code that compares clocks of two hosts, or of two boots, fails here too.
 */
export function clockOffsetS(id: number, boot: number): number {
  return 1000 + ((id * 7919 + boot * 15_073) % 50_000);
}

/** Where commands are found in a host: our own Node and the product's commands first. */
export function hostPath(root: string): string {
  const directories = [".toolchain/node_modules/.bin", "node_modules/.bin"].map((directory) =>
    join(root, directory),
  );
  return [...directories, process.env["PATH"]].join(delimiter);
}

export type BootedHost = {
  holder: ProcessName;
  init: ProcessName;
  /** Plug the network before, prepare the host after. */
  mount: () => Promise<void>;
  run: () => void;
};

/** Switches a host on: new namespaces, new boot id, PID 1 waiting for `mount` and then for `run`. */
export async function bootHost(record: LabRecord, host: HostRecord, runDir: string): Promise<BootedHost> {
  const directory = hostDir(record, host.id);
  for (const name of ["etc", "state", "log"]) mkdirSync(join(directory, name), { recursive: true });
  writeFileSync(join(directory, "boot_id"), `${randomUUID()}\n`);
  if (record.guests > 0) {
    writeGuestFiles(directory, { id: host.id, address: host.ports[0]?.address ?? "" }, record.guests);
  }
  const kept = [host.run, ...(record.guests > 0 ? [LIBVIRTD_COMMAND] : [])];
  const offset = String(host.clockOffsetS);
  const log = openSync(join(directory, "log", "host.log"), "a");
  const child = spawn(
    "unshare",
    [
      ...["--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"],
      ...["--time", "--monotonic", offset, "--boottime", offset],
      ...["--", "sh", join(ASSETS, "init.sh"), ...kept.flatMap((command) => ["--keep", ...command])],
    ],
    {
      detached: true,
      cwd: "/",
      stdio: ["pipe", log, log, "pipe"],
      env: {
        PATH: hostPath(record.root),
        LANG: "C.UTF-8",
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
  const init = await firstChildApart(holderPid);
  const holder = nameProcess(holderPid);
  const failure = () =>
    new QuorateError("TOOL_FAILED", `host ${host.name} did not boot`, `See ${directory}/log/host.log`);
  if (holder === null || init === null) throw failure();
  return { holder, init, mount: () => tellAndWait(child, failure), run: () => child.stdin?.end("run\n") };
}

/** Says "mount" to PID 1 and resolves at its "ready". */
function tellAndWait(child: ChildProcess, failure: () => QuorateError): Promise<void> {
  return new Promise((resolve, reject) => {
    const answer = child.stdio[3];
    invariant(answer !== null && answer !== undefined, "PID 1 has an answer pipe");
    answer.once("data", () => {
      answer.destroy();
      resolve();
    });
    // The holder ends with its child: the pipe alone would stay open in it.
    child.once("exit", () => reject(failure()));
    child.stdin?.on("error", () => {});
    child.stdin?.write("mount\n");
  });
}

/** The host's process `name` by its pid file (`PID STARTTIME` in the host's own numbers); null if none runs. */
export function namedProcess(host: HostRecord, name: string): HostProcess | null {
  if (host.init === null) return null;
  const text = readProc(host.init.pid, `root/run/quorate/pids/${name}.pid`);
  if (text === null) return null;
  const [pidInHost, startTime] = text.trim().split(/\s+/);
  const found = processesOfHost(host.init.pid).find((candidate) => candidate.pidInHost === Number(pidInHost));
  if (found === undefined) return null;
  // The host counts start times from its own boot: its clock is ahead of ours by the offset.
  const outside = Number(nameProcess(found.pid)?.startTime);
  const inside = outside + host.clockOffsetS * TICKS_PER_SECOND;
  return startTime === undefined || Math.abs(inside - Number(startTime)) <= 1 ? found : null;
}

/** Picks the processes of a host that a fault leaves alone, beside its PID 1. */
export type Spared = (process: HostProcess) => boolean;

/** SIGSTOP to everything in the host, until nothing new appears: the kernel goes on, and so does what is spared. */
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

/** SIGKILL to everything in the host, until none of it is left. */
export async function killProcesses(initPid: number, spared: Spared): Promise<void> {
  const named = othersOf(initPid, spared).flatMap((pid) => nameProcess(pid) ?? []);
  for (const process of named) signalProcess(process, "SIGKILL");
  await untilGone(named, 5000, "the host's processes would not die");
}

function othersOf(initPid: number, spared: Spared = () => false): number[] {
  const others = processesOfHost(initPid).filter((process) => process.pid !== initPid && !spared(process));
  return others.map(({ pid }) => pid);
}
