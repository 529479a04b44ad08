/**
 * The storage host is another network namespace on the switch, with one `qemu-nbd` and one TCP port per guest disk. It
 * runs for as long as the lab does. Its disks can be read from outside through /proc of its PID 1.
 */
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { ASSETS } from "../paths.ts";
import { waitForInitChild, identifyProcess, waitUntil } from "../processes.ts";
import type { LabRecord, StorageRecord } from "../record.ts";
import { bridgeOf, ipBatch, markedEnvironment, STORAGE_PORT } from "../switch.ts";
import { DISK_BYTES, type Guest, guestsOf, STORAGE_ADDRESS } from "./guests.ts";

const STORAGE_DEVICE = "eth0";

/**
 * Resolves when every disk is reachable. `prefix` is a wrapper command; without one the storage host outlives this
 * process.
 */
export async function startStorage(
  record: LabRecord,
  switchPid: number,
  runDir: string,
  prefix: readonly string[] = [],
  diskBytes = DISK_BYTES,
): Promise<StorageRecord> {
  const directory = storageDirectory(record);
  mkdirSync(directory, { recursive: true });
  const disks = guestsOf(record.guests).map(({ name, diskPort }) => `${name}:${diskPort}`);
  const argv = [...prefix, "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  argv.push("--", "sh", join(ASSETS, "storage-host.sh"), ...disks);
  const [file = "", ...rest] = argv;
  const child = spawn(file, rest, {
    detached: true,
    cwd: "/",
    stdio: ["pipe", "ignore", "ignore"],
    env: {
      ...markedEnvironment(runDir),
      LANG: "C.UTF-8",
      LAB_ASSETS: ASSETS,
      LAB_STORAGE_DIR: directory,
      LAB_STORAGE_ADDRESS: STORAGE_ADDRESS,
      LAB_STORAGE_BYTES: String(diskBytes),
    },
  });
  child.unref();
  const holder = child.pid === undefined ? null : identifyProcess(child.pid);
  const init = child.pid === undefined ? null : await waitForInitChild(child.pid);
  if (holder === null || init === null) throw storageFailed("has no PID 1");
  await ipBatch(switchPid, [
    `link add ${STORAGE_PORT} type veth peer name ${STORAGE_DEVICE} netns ${init.pid}`,
    `link set ${STORAGE_PORT} master ${bridgeOf(0)} up`,
  ]);
  await ipBatch(init.pid, [
    "link set lo up",
    `address add ${STORAGE_ADDRESS}/24 dev ${STORAGE_DEVICE}`,
    `link set ${STORAGE_DEVICE} up`,
  ]);
  child.stdin.on("error", () => {});
  child.stdin.end("plugged\n");
  const ports = guestsOf(record.guests).map(({ diskPort }) => diskPort);
  if (!(await waitUntil(() => isListening(init.pid, ports), 10_000))) {
    throw storageFailed("does not listen on all of its ports");
  }
  return { holder, init, link: "up" };
}

/** The path at which this computer can read a guest's disk while the storage host runs. */
export function diskPath(record: LabRecord, guest: Guest): string {
  if (record.storage === null) throw storageFailed("is not there");
  return join(`/proc/${record.storage.init.pid}/root`, storageDirectory(record), `${guest.name}.raw`);
}

function storageDirectory(record: LabRecord): string {
  return join(record.dataDir, "storage");
}

const LISTENING = "0A";

function isListening(pid: number, ports: readonly number[]): boolean {
  const rows = readFileSync(`/proc/${pid}/net/tcp`, "utf8").trim().split("\n").slice(1);
  const found = new Set<number>();
  for (const row of rows) {
    const [, local = "", , state] = row.trim().split(/\s+/);
    if (state === LISTENING) found.add(Number.parseInt(local.split(":")[1] ?? "", 16));
  }
  return ports.every((port) => found.has(port));
}

function storageFailed(what: string): QuorateError {
  return new QuorateError("TOOL_FAILED", `the lab's storage host ${what}`, "Run as root, not in a sandbox.");
}
