import { mkdirSync, readdirSync, statSync } from "node:fs";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { QuorateError } from "@quorate/contracts";
import { createLogger, lockDirectory } from "@quorate/runtime";
import { clusterHashOf } from "../wire/envelope.ts";
import { WitnessOfCluster } from "./cluster.ts";
import { WitnessStore } from "./store.ts";

/**
 * How often the state directory is scanned, because `quorate witness join` may add a cluster while the witness runs.
 */
const SCAN_MS = 1000;
/** The offset of the cluster name's hash in a datagram. */
const HASH_AT = 8;

const { values } = parseArgs({
  options: { "state-dir": { type: "string" }, port: { type: "string" }, address: { type: "string" } },
});
const stateDir = values["state-dir"] ?? "/var/lib/quorate-witness";
const port = Number(values.port ?? 5409);
const logger = createLogger({ service: "witness", node: 0 });

try {
  await run();
} catch (error) {
  const hint = error instanceof QuorateError ? error.hint : undefined;
  logger.fatal({ hint }, error instanceof Error ? error.message : String(error));
  process.exit(1);
}

async function bind(address: string): Promise<Socket> {
  const socket = createSocket({ type: address.includes(":") ? "udp6" : "udp4", ipv6Only: false });
  socket.bind({ port, address, exclusive: true });
  await once(socket, "listening");
  return socket;
}

/** Listens on IPv6 and IPv4, or on IPv4 alone where the kernel has no IPv6 (`ipv6.disable=1`). */
async function bindAll(): Promise<Socket> {
  try {
    return await bind("::");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EAFNOSUPPORT") throw error;
    return await bind("0.0.0.0");
  }
}

/**
 * Whether the directory holds a cluster's state. A directory that cannot be entered is logged once, and added to
 * `reported`.
 */
function hasState(directory: string, reported: Set<string>): boolean {
  try {
    return statSync(join(directory, "witness.state")).isFile();
  } catch (error) {
    const isDenied = (error as NodeJS.ErrnoException).code === "EACCES";
    if (isDenied && !reported.has(directory) && !directory.endsWith("/lost+found")) {
      reported.add(directory);
      logger.error(
        { folder: directory, hint: `As root: chown -R --reference=${stateDir}/. ${directory}` },
        "The witness may not enter this directory, so it does not vote in the cluster that is stored there.",
      );
    }
    return false;
  }
}

/** Serves all clusters on one socket. */
async function run(): Promise<void> {
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  lockDirectory(stateDir);
  const socket = values.address === undefined ? await bindAll() : await bind(values.address);
  /**
   * The witnesses by the hash of the cluster's name. Two clusters may share a name, and their keys then distinguish
   * them.
   */
  const clusters = new Map<string, WitnessOfCluster[]>();
  const directories = new Set<string>();
  const reported = new Set<string>();
  const scan = () => {
    for (const name of readdirSync(stateDir)) {
      const directory = join(stateDir, name);
      // A hidden directory is one that `quorate witness join` is still writing.
      if (directories.has(name) || name.startsWith(".") || !hasState(directory, reported)) continue;
      directories.add(name);
      const store = new WitnessStore(directory);
      const known = store.open(logger);
      if (known === null) continue;
      const own = logger.child({ cluster: known.config.clusterName, node: known.node });
      const send = (datagram: Buffer, toPort: number, to: string) =>
        socket.send(datagram, toPort, to, () => {});
      const witness = new WitnessOfCluster(store, known, send, own);
      const hash = clusterHashOf(known.config.clusterName).toString("hex");
      clusters.getOrInsert(hash, []).push(witness);
      witness.start();
      own.info({ folder: directory }, "This witness has a vote in the cluster, or waits for it.");
    }
  };
  socket.on("message", (datagram, from) => {
    const hash = datagram.subarray(HASH_AT, HASH_AT + 8).toString("hex");
    for (const witness of clusters.get(hash) ?? []) witness.take(datagram, from);
  });
  scan();
  const scanTimer = setInterval(scan, SCAN_MS);
  const end = () => {
    clearInterval(scanTimer);
    for (const witness of [...clusters.values()].flat()) witness.stop();
    socket.close();
    process.exit(0);
  };
  process.on("SIGTERM", end);
  process.on("SIGINT", end);
  logger.info({ port, stateDir }, "The witness listens.");
}
