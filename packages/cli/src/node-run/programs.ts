import { accessSync, constants, existsSync, readdirSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { type NodeId, QuorateError, SERVICES, type ServiceName } from "@quorate/contracts";

/** One process of a node. `args` are exact: a process without pid file is known again by them. */
export interface Program {
  name: string;
  command: string;
  args: string[];
  environment: Record<string, string>;
  /** Leases and gates wait for it: before others when the cores are busy. */
  urgent: boolean;
  /** The kernel may wake it so much later than it asked for; what comes in wakes it at once. */
  timerSlackUs?: number;
  /** A service of ours: its successor loads while it still works. */
  hasSuccessors: boolean;
  /** Beside command, arguments and environment, what makes it another program than one that runs. */
  content(): readonly (string | Buffer)[];
}

/** Nobody's lease waits for a stored document or for the journal. */
const UNHURRIED: readonly ServiceName[] = ["config-distributor", "journal"];

/** V8's flags for every service. ADR 45 has what they save and cost. */
const SMALL_NURSERY = [
  // Little is kept alive: this saves 20 MB in every process.
  "--max-semi-space-size=1",
  // For so small a heap, other threads and turns of its own cost the collector more than they save.
  "--single-threaded-gc",
  "--no-minor-gc-task",
];

const UNHURRIED_FLAGS = [
  // No machine code: 10 MB less, and a tenth more time. There is no WebAssembly then, and so no fetch().
  "--lite-mode",
  "--memory-saver-mode",
  "--incremental-marking-soft-trigger=15",
];

const URGENT_FLAGS = [
  // What a failover needs was compiled in a rehearsal, and stays so.
  "--no-flush-bytecode",
  // Of V8's three compilers only the middle one.
  "--no-sparkplug",
  "--max-opt=2",
  // Or garbage piles up among the old objects until it is as much as what lives.
  "--incremental-marking-soft-trigger=10",
];

/** For malloc, in the environment of our processes. `deploy/setup/launch` says the same to the supervisor. */
export const SMALL_HEAPS = {
  // Each of V8's threads would keep a heap of its own for what it has freed, 5 MB of a process.
  MALLOC_ARENA_MAX: "1",
  // Pieces of this size go back to the kernel when they are freed: V8 takes such for what it compiles, 2 MB in all.
  MALLOC_MMAP_THRESHOLD_: "32768",
};

export interface NodePaths {
  nodeId: NodeId;
  stateDir: string;
  runDir: string;
}

/** Found like a shell finds it, and in the folders that a shell of root searches. */
export function findTool(name: string): string {
  const directories = [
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
      // Not here.
    }
  }
  throw new QuorateError(
    "TOOL_MISSING",
    `${name} is not installed: none of the folders in PATH has it.`,
    `Install it: apt-get install ${name}`,
  );
}

/** The bundle of a service, beside the one that runs now; its source in a checkout that is not built. */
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

function servicesRoot(from: string): string {
  for (let directory = from; ; directory = dirname(directory)) {
    if (existsSync(join(directory, "services", "membership"))) return join(directory, "services");
    if (directory === dirname(directory)) return join(from, "services");
  }
}

/** nats-server and the services, in the order in which they are started. */
export function nodePrograms(places: NodePaths): Program[] {
  const { nodeId, stateDir, runDir } = places;
  const nats: Program = {
    name: "nats-server",
    command: findTool("nats-server"),
    args: ["-c", join(runDir, "nats-server.conf")],
    // With its default, Go lets 4 MB of garbage pile up, and with this one 1 MB.
    environment: { GOMAXPROCS: "1", GOGC: "25", GOMEMLIMIT: "64MiB" },
    urgent: true,
    // After each message Go's monitor thread looks around every 20 us: that was half of the server's wakes.
    timerSlackUs: 5000,
    hasSuccessors: false,
    // All else it takes over while it runs.
    content: () => [listenLines(join(runDir, "nats-server.conf"))],
  };
  const services = SERVICES.map((service): Program => {
    const entry = serviceEntry(service);
    return {
      name: service,
      command: process.execPath,
      args: [
        "--disable-warning=ExperimentalWarning",
        ...SMALL_NURSERY,
        ...(UNHURRIED.includes(service) ? UNHURRIED_FLAGS : URGENT_FLAGS),
        entry,
        "--node-id",
        String(nodeId),
        "--state-dir",
        stateDir,
        "--run-dir",
        runDir,
      ],
      environment: {
        NODE_COMPILE_CACHE: join(stateDir, "compile-cache"),
        // A disk that hangs holds one thread for the log and one for a record.
        UV_THREADPOOL_SIZE: "3",
        ...SMALL_HEAPS,
      },
      urgent: !UNHURRIED.includes(service),
      hasSuccessors: true,
      content: () => [process.env["QUORATE_LOG_LEVEL"] ?? "", ...programFiles(entry)],
    };
  });
  return [nats, ...services];
}

/** With what it may load later, from beside it. As they are: a process that has died is not started before they are read. */
function programFiles(entry: string): Buffer[] {
  const directory = dirname(entry);
  const files = readdirSync(directory).filter((name) => /\.[jt]s$/.test(name));
  return files.sort().map((name) => readFileSync(join(directory, name)));
}

function listenLines(path: string): string {
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line.trim().startsWith("listen:")).join("\n");
}
