import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { readdir, readlink } from "node:fs/promises";
import { join } from "node:path";
import { isVmUser } from "../hypervisor/machine-number.ts";

/** Where libvirt's QEMU driver keeps the numbers of the processes that it has started. */
const PROCESSES_DIRECTORY = "/run/libvirt/qemu";
/** Libvirt's own number is there too, unless a machine is called that. */
const DAEMON_FILE = "driver.pid";
const DAEMONS = ["libvirtd", "virtqemud"];
/** Whose numbers these are. In a container, /proc tells of the container's alone: deploy/compose puts the host's here. */
const PROC = existsSync("/host/proc/self") ? "/host/proc" : "/proc";

/** A machine that libvirt started by itself, as the user that it has for all. */
export interface Outsider {
  readonly pid: string;
  readonly user: number;
}

/** Those that run on this host. At once: in the thread pool it would wait for what is written to disk, and gates wait for it. */
export function outsidersHere(directory = PROCESSES_DIRECTORY): readonly Outsider[] {
  return processFilesIn(directory).flatMap((file) => {
    try {
      const pid = readFileSync(join(directory, file), "utf8").trim();
      const { uid: user } = statSync(join(PROC, pid));
      return isVmUser(user) || (file === DAEMON_FILE && isDaemon(pid)) ? [] : [{ pid, user }];
    } catch {
      // It has just ended.
      return [];
    }
  });
}

function isDaemon(pid: string): boolean {
  return DAEMONS.includes(readFileSync(join(PROC, pid, "comm"), "utf8").trim());
}

function processFilesIn(directory: string): string[] {
  try {
    return readdirSync(directory).filter((name) => name.endsWith(".pid"));
  } catch {
    return [];
  }
}

/**
 * The users of those that have one of these sockets open, each given with its user. Whatever else has one, a backup of
 * root's, say, is no machine.
 */
export async function usersWith(
  sockets: ReadonlyMap<number, number>,
  outsiders: readonly Outsider[],
): Promise<readonly number[]> {
  const users = await Promise.all(
    outsiders.map(async ({ pid, user }) => {
      // Whose files a container may not see is judged by its user: a machine must not lose its disk.
      const isIts = (await hasOneOf(pid, sockets)) ?? [...sockets.values()].includes(user);
      return isIts ? [user] : [];
    }),
  );
  return [...new Set(users.flat())].sort((left, right) => left - right);
}

/** Null: we may not know. */
async function hasOneOf(pid: string, sockets: ReadonlyMap<number, number>): Promise<boolean | null> {
  const directory = join(PROC, pid, "fd");
  try {
    for (const descriptor of await readdir(directory)) {
      const target = await readlink(join(directory, descriptor)).catch(unlessHidden);
      const socket = /^socket:\[(\d+)\]$/.exec(target)?.[1];
      if (socket !== undefined && sockets.has(Number(socket))) return true;
    }
    return false;
  } catch (error) {
    return isHidden(error) ? null : false;
  }
}

/** It may have ended meanwhile, or closed that file. */
function unlessHidden(error: unknown): string {
  if (isHidden(error)) throw error;
  return "";
}

function isHidden(error: unknown): boolean {
  return ["EACCES", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "");
}
