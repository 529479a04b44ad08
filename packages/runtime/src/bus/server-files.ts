import { readFileSync } from "node:fs";
import { join } from "node:path";
import { userDirectory } from "../process/node-file.ts";
import { pidFilePath, readPidFile } from "../process/pid-file.ts";

const CONF = "nats-server.conf";

export function serverConfPath(runDir: string): string {
  return join(userDirectory(runDir, "bus"), CONF);
}

/** Older versions keep their own file, so neither version overwrites the other's during an upgrade. */
export function runningServerConfPath(runDir: string): string {
  return isOlderServerRunning(runDir) ? join(runDir, CONF) : serverConfPath(runDir);
}

export function isOlderServerRunning(runDir: string): boolean {
  const server = readPidFile(pidFilePath(runDir, "nats-server"));
  if (server === null) return false;
  try {
    return readFileSync(`/proc/${server.pid}/cmdline`, "utf8").split("\0").includes(join(runDir, CONF));
  } catch {
    // It has just exited.
    return false;
  }
}
