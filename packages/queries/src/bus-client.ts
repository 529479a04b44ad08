import { accessSync, constants } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { type NodeId, QuorateError } from "@quorate/contracts";
import { Bus, createLogger, readBusCredentials } from "@quorate/runtime";

/** How long to wait when the server's port is closed. The supervisor restarts a crashed server within this time. */
const ABSENT_LIMIT_MS = 600;

/**
 * The request timeout. An absent service is detected at once, so this only catches one that hangs. It is far longer
 * than any answer takes, because on a busy host this process may wait long for the CPU to read the answer.
 */
export const ASK_LIMIT_MS = 2000;

/**
 * Throws QuorateError NOT_ROOT if the bus credentials are unreadable, so that this is not mistaken for a node that is
 * down.
 */
function requireRoot(runDir: string): void {
  const path = join(runDir, "bus.json");
  try {
    accessSync(path, constants.R_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") return;
    throw new QuorateError(
      "NOT_ROOT",
      `Only root may ask this node: ${path} cannot be read.`,
      "Run the command as root (sudo).",
    );
  }
}

/**
 * Connects a command or another client to the node's local NATS server. Throws QuorateError NOT_ROOT or
 * BUS_UNREACHABLE.
 */
export async function openBus(
  where: { nodeId: NodeId; clusterName: string; runDir: string },
  name = "command line",
): Promise<Bus> {
  requireRoot(where.runDir);
  const credentials = readBusCredentials(where.runDir);
  const bus = new Bus({
    credentials,
    clusterName: where.clusterName,
    nodeId: where.nodeId,
    name,
    logger: createLogger({ service: "cli", node: where.nodeId, level: "silent" }),
  });
  const isConnected =
    (await connectsWithin(bus, ABSENT_LIMIT_MS)) ||
    ((await listens(new URL(credentials.url))) && (await connectsWithin(bus, ASK_LIMIT_MS)));
  if (isConnected) return bus;
  await bus.close();
  throw new QuorateError(
    "BUS_UNREACHABLE",
    `The local NATS server at ${credentials.url} does not answer.`,
    "Check that the node runs: systemctl status quorate. If it does, see log/nats-server.log in its state directory.",
  );
}

function connectsWithin(bus: Bus, limitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (isConnected: boolean) => {
      clearTimeout(limit);
      subscription.unsubscribe();
      resolve(isConnected);
    };
    const limit = setTimeout(() => end(false), limitMs);
    const subscription = bus.onConnection((now) => {
      if (now) setImmediate(() => end(true));
    });
  });
}

/** Returns whether the port accepts TCP connections, even if the server behind it hangs. */
function listens({ hostname, port }: URL): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(Number(port), hostname);
    const end = (isOpen: boolean) => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.once("connect", () => end(true));
    socket.once("error", () => end(false));
  });
}
