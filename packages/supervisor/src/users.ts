/** Decides whether the processes that read from the network can give up root, and prepares their directories (ADR 99). */
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, statSync } from "node:fs";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import {
  type Account,
  findUsers,
  NO_NEW_PRIVILEGES,
  UNNAMED_IDS,
  USER_DIRECTORIES,
  type Users,
  userDirectory,
} from "@quorate/runtime";

const FIRST_UNPRIVILEGED_PORT = 1024;

/** The prefix that runs a program as this user. */
export function asUser({ uid, gid }: Account): string[] {
  return [...NO_NEW_PRIVILEGES, `--reuid=${uid}`, `--regid=${gid}`, "--clear-groups", "--inh-caps=-all"];
}

/** The running nats-server may have been started under any of these. */
export function serverUsers(): number[] {
  return [...new Set([0, findUsers().bus.uid, UNNAMED_IDS.bus])];
}

/** A node that has run as root under an older version must go on working, so an obstacle is returned and not thrown. */
export function chooseUsers(
  { runDir, busPort, healthBase }: { runDir: string; busPort: number; healthBase: number },
  config: Pick<ClusterConfig, "routePort" | "rings">,
  natsServer: string,
): { users: Users } | { obstacle: string } {
  const ports = [busPort, healthBase, config.routePort, ...config.rings.map(({ mcastport }) => mcastport)];
  const low = ports.find((port) => port > 0 && port < FIRST_UNPRIVILEGED_PORT);
  if (low !== undefined) return { obstacle: `only root may listen on port ${low}` };
  const users = findUsers();
  try {
    makeUserDirectories(runDir, users);
  } catch (error) {
    return { obstacle: ((error as Error).cause as Error).message };
  }
  const [command = "", ...args] = asUser(users.bus);
  for (const path of [userDirectory(runDir, "bus"), natsServer]) {
    const { status, error, stderr } = spawnSync(command, [...args, "test", "-x", path], { encoding: "utf8" });
    if (status !== 0) return { obstacle: error?.message ?? (stderr.trim() || `only root can reach ${path}`) };
  }
  return { users };
}

/** It is idempotent. Without users, the directories are root's alone. Throws QuorateError DISK_FULL. */
export function makeUserDirectories(runDir: string, users: Users | undefined): void {
  try {
    for (const user of USER_DIRECTORIES) {
      const path = userDirectory(runDir, user);
      mkdirSync(path, { recursive: true, mode: 0o700 });
      chownSync(path, 0, users?.[user].gid ?? 0);
      chmodSync(path, users === undefined ? 0o700 : 0o750);
    }
    if (users !== undefined) chmodSync(runDir, statSync(runDir).mode | 0o011);
  } catch (error) {
    const message = `Cannot prepare the directories in ${runDir}: ${(error as Error).message}.`;
    const hint = `Is its file system full, or mounted read-only? df -h ${runDir}; findmnt -T ${runDir}`;
    throw new QuorateError("DISK_FULL", message, hint, { cause: error });
  }
}
