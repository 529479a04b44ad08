import { accessSync, constants, existsSync, readdirSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import {
  type NodeId,
  QuorateError,
  REAL_TIME_PRIORITIES,
  SERVICES,
  type ServiceName,
} from "@quorate/contracts";
import { installedVersion, NO_NEW_PRIVILEGES, serverConfPath, type Users } from "@quorate/runtime";
import { type NodeSettings, readNodeSettings } from "./node-flags.ts";
import { asUser } from "./users.ts";

/** One process of a node. A process without a pid file is recognised by its exact `args`. */
export interface Program {
  name: string;
  /** A command that lowers the privileges, and then becomes the program. */
  prefix?: readonly string[];
  /** The user that the process becomes, if it gives up root. */
  uid?: number | undefined;
  command: string;
  args: string[];
  environment: Record<string, string>;
  /** Whether leases and gates depend on the process. It then gets priority when the CPUs are busy. */
  urgent: boolean;
  /** The priority of an urgent process, if real-time scheduling is on. */
  realTimePriority?: number;
  /** How much the kernel may delay the process's timers. Incoming I/O still wakes it at once. */
  timerSlackUs?: number;
  /** True for Quorate's own services, whose successor can load while the old process still works. */
  hasSuccessors: boolean;
  /** Returns the data that identifies the program's build, in addition to its command, arguments and environment. */
  content(): readonly (string | Buffer)[];
}

/** The processes on which every renewal of a VM's gates depends, the slowest to start first. */
export const RENEWING_SERVICES: readonly ServiceName[] = [
  "failover-actuator",
  "quorum-evaluator",
  "membership",
];

/** No lease depends on the config store or the journal. */
const BACKGROUND_SERVICES: readonly ServiceName[] = ["config-distributor", "journal"];

export interface ProgramPaths {
  nodeId: NodeId;
  stateDir: string;
  runDir: string;
}

/** Finds an executable in this installation (the RPM has nats-server), in PATH or in the sbin directories. Throws QuorateError TOOL_MISSING. */
export function findTool(name: string): string {
  const directories = [
    join(dirname(servicesRoot(import.meta.dirname)), "bin"),
    ...(process.env["PATH"] ?? "").split(delimiter),
    "/usr/local/sbin",
    "/usr/sbin",
    "/sbin",
  ];
  for (const directory of directories) {
    const path = join(directory, name);
    try {
      accessSync(path, constants.X_OK);
      return path;
    } catch {
      // The tool is not in this directory.
    }
  }
  throw new QuorateError(
    "TOOL_MISSING",
    `${name} is not installed: none of the directories in PATH has it.`,
    `Install the package ${name}, or Quorate's package again.`,
  );
}

/**
 * Returns a service's bundle from the same installation as this program, or its source in a checkout that is not built.
 */
export function serviceEntry(service: ServiceName, from: string = import.meta.dirname): string {
  const directory = serviceDirectory(service, from);
  const entries = [join(directory, "dist", "main.js"), join(directory, "src", "main.ts")];
  const entry = entries.find((path) => existsSync(path));
  if (entry !== undefined) return entry;
  throw new QuorateError(
    "TOOL_MISSING",
    `The program of ${service} is missing: ${entries[0]} does not exist.`,
    "Install the package again; in a checkout: npm run setup",
  );
}

export function serviceDirectory(service: ServiceName, from: string = import.meta.dirname): string {
  return join(servicesRoot(from), service);
}

/** Returns the settings for a process of this installation. An urgent process is one on which leases depend. */
export function nodeSettings({ urgent }: { urgent: boolean }): NodeSettings {
  return readNodeSettings(dirname(servicesRoot(import.meta.dirname)), urgent ? "LEASE" : "BACKGROUND");
}

function servicesRoot(from: string): string {
  for (let directory = from; ; directory = dirname(directory)) {
    if (existsSync(join(directory, "services", "membership"))) return join(directory, "services");
    if (directory === dirname(directory)) return join(from, "services");
  }
}

/** nats-server and the services, in the order in which they are started. */
export function nodePrograms(paths: ProgramPaths, users?: Users): Program[] {
  const { nodeId, stateDir, runDir } = paths;
  const nats: Program = {
    name: "nats-server",
    prefix: users === undefined ? [] : asUser(users.bus),
    uid: users?.bus.uid,
    command: findTool("nats-server"),
    args: ["-c", serverConfPath(runDir)],
    // By default Go lets 4 MB of garbage accumulate. With this GOGC it is 1 MB.
    environment: { GOMAXPROCS: "1", GOGC: "25", GOMEMLIMIT: "64MiB" },
    urgent: true,
    realTimePriority: REAL_TIME_PRIORITIES.leases,
    // After each message Go's monitor thread polls every 20 us, which caused half of the server's wake-ups.
    timerSlackUs: 5000,
    hasSuccessors: false,
    // The server reloads all other settings while it runs.
    content: () => [listenLines(serverConfPath(runDir))],
  };
  const services = SERVICES.map((service): Program => {
    const entry = serviceEntry(service);
    const urgent = !BACKGROUND_SERVICES.includes(service);
    const { flags, environment } = nodeSettings({ urgent });
    const realTimePriority = REAL_TIME_PRIORITIES[service === "failover-actuator" ? "gates" : "leases"];
    return {
      name: service,
      // Membership gives up root itself, once it has read its keys.
      prefix: service === "membership" && users !== undefined ? NO_NEW_PRIVILEGES : [],
      uid: service === "membership" ? users?.membership.uid : undefined,
      command: process.execPath,
      args: [...flags, entry, "--node-id", String(nodeId), "--state-dir", stateDir, "--run-dir", runDir],
      environment: {
        NODE_COMPILE_CACHE: join(stateDir, "compile-cache"),
        // A hung disk blocks one thread for the log and one for a record, so a third is needed.
        UV_THREADPOOL_SIZE: "3",
        ...environment,
      },
      urgent,
      ...(urgent ? { realTimePriority } : {}),
      hasSuccessors: true,
      // A service whose bundle is unchanged is replaced too, because it would keep reporting the previous version.
      content: () => [installedVersion(), process.env["QUORATE_LOG_LEVEL"] ?? "", ...programFiles(entry)],
    };
  });
  return [nats, ...services];
}

/**
 * Reads the entry file and the files beside it, which it may load later. They are not decoded, because the restart of a
 * crashed process waits for this.
 */
function programFiles(entry: string): Buffer[] {
  const directory = dirname(entry);
  const files = readdirSync(directory).filter((name) => /\.[jt]s$/.test(name));
  return files.sort().map((name) => readFileSync(join(directory, name)));
}

function listenLines(path: string): string {
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line.trim().startsWith("listen:")).join("\n");
}
