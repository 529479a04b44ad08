import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { readdir, readlink } from "node:fs/promises";
import { join } from "node:path";
import { isVmUser } from "../definition/vm-number.ts";

/** The directory in which libvirt's QEMU driver stores the pid files of its VMs. */
const PROCESSES_DIRECTORY = "/run/libvirt/qemu";
/** The daemon's own pid file is in the same directory. It may also be the file of a VM that is named "driver". */
const DAEMON_FILE = "driver.pid";
const DAEMONS = ["libvirtd", "virtqemud"];
/** In a container, /proc shows only the container's processes, so deploy/compose mounts the host's at /host/proc. */
export const PROC = existsSync("/host/proc/self") ? "/host/proc" : "/proc";

/** An unmanaged VM: one that was started outside Quorate, as libvirt's shared user. */
export interface UnmanagedVm {
  readonly pid: string;
  readonly user: number;
}

/**
 * Lists the unmanaged VMs on this host. It is synchronous, because the gates wait for it and the thread pool may be
 * busy with disk writes.
 */
export function listUnmanagedVms(directory = PROCESSES_DIRECTORY): readonly UnmanagedVm[] {
  return processFilesIn(directory).flatMap((file) => {
    try {
      const pid = readFileSync(join(directory, file), "utf8").trim();
      const { uid: user } = statSync(join(PROC, pid));
      return isVmUser(user) || (file === DAEMON_FILE && isDaemon(pid)) ? [] : [{ pid, user }];
    } catch {
      // The process has just exited.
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
 * Returns the users of the unmanaged VMs that have one of these sockets open. `sockets` maps inodes to users. Sockets
 * of other processes, such as a backup run by root, do not count.
 */
export async function usersWith(
  sockets: ReadonlyMap<number, number>,
  unmanagedVms: readonly UnmanagedVm[],
): Promise<readonly number[]> {
  const users = await Promise.all(
    unmanagedVms.map(async ({ pid, user }) => {
      // If a container may not read the process's descriptors, the user alone decides, because a VM must not lose its
      // disk.
      const ownsSocket = (await hasOneOf(pid, sockets)) ?? [...sockets.values()].includes(user);
      return ownsSocket ? [user] : [];
    }),
  );
  return [...new Set(users.flat())].sort((left, right) => left - right);
}

/** Returns null if permission to read the process's descriptors is denied. */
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

/** Ignores errors other than a denied permission: the process may have exited or closed the file in the meantime. */
function unlessHidden(error: unknown): string {
  if (isHidden(error)) throw error;
  return "";
}

function isHidden(error: unknown): boolean {
  return ["EACCES", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "");
}
