import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import {
  BusCredentialsSchema,
  type NodeFile,
  readRunFile,
  serverConfPath,
  type Users,
  writeMembershipFiles,
  writeRunFileSync,
} from "@quorate/runtime";
import { makeUserDirectories, serverUsers } from "./users.ts";

interface NodePaths
  extends Pick<
    NodeFile,
    "nodeId" | "stateDir" | "runDir" | "keysDir" | "busPort" | "healthBase" | "newAddress"
  > {
  config: string;
}

/** Holds only a copy of the reader's credentials, so that a container can mount them without the others. */
const READER_DIRECTORY = "reader";

/** A file in the run directory, and the content that it must have. */
interface RunFile {
  path: string;
  content: object;
  mode: number;
}

/** Returns the files from which services and tools find the bus. Existing passwords are reused. */
export function runFiles(options: NodePaths, config: ClusterConfig, users: Users | undefined): RunFile[] {
  const node: NodeFile = {
    nodeId: options.nodeId,
    clusterName: config.clusterName,
    stateDir: options.stateDir,
    runDir: options.runDir,
    keysDir: options.keysDir,
    configFile: options.config,
    busPort: options.busPort,
    healthBase: options.healthBase,
    users,
    newAddress: options.newAddress,
  };
  const url = `nats://127.0.0.1:${options.busPort}`;
  const credentials = (["service", "reader"] as const).flatMap((user) => {
    const path = join(options.runDir, user === "service" ? "bus.json" : "reader.json");
    const password =
      knownPassword(path) ?? servedPassword(options.runDir, user) ?? randomBytes(24).toString("base64url");
    const paths = user === "service" ? [path] : [path, join(options.runDir, READER_DIRECTORY, "reader.json")];
    const content = { url, user, password, ...(user === "service" && { serverUsers: serverUsers() }) };
    return paths.map((each) => ({ path: each, content, mode: 0o600 }));
  });
  return [{ path: join(options.runDir, "node.json"), content: node, mode: 0o644 }, ...credentials];
}

/** Rewrites the files whose content differs, and leaves the others alone. Throws QuorateError DISK_FULL. */
export function writeRunFiles(options: NodePaths, files: readonly RunFile[], users: Users | undefined): void {
  makeDirectory(join(options.stateDir, "log"), 0o750);
  makeDirectory(join(options.runDir, READER_DIRECTORY), 0o755);
  makeUserDirectories(options.runDir, users);
  for (const { path, content, mode } of files) writeRunFileSync(path, content, mode);
  writeMembershipFiles(options.runDir);
}

export function makeDirectory(path: string, mode: number): void {
  try {
    mkdirSync(path, { recursive: true, mode });
  } catch (error) {
    throw new QuorateError(
      "DISK_FULL",
      `Cannot make the directory ${path}: ${(error as Error).message}.`,
      `Is its file system full, or mounted read-only? df -h ${dirname(path)}; findmnt -T ${dirname(path)}`,
      { cause: error },
    );
  }
}

function knownPassword(path: string): string | undefined {
  try {
    return readRunFile(path, BusCredentialsSchema).password;
  } catch {
    return undefined;
  }
}

/** Recovers a password from nats-server's configuration, because the processes that are still running know no other. */
function servedPassword(runDir: string, user: string): string | undefined {
  try {
    const text = readFileSync(serverConfPath(runDir), "utf8");
    return new RegExp(`user: "${user}", password: "([A-Za-z0-9_-]{32})"`).exec(text)?.[1];
  } catch {
    return undefined;
  }
}
