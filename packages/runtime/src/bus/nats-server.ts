import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  BUS_CLIENT_PORT,
  type ClusterConfig,
  internalSubjects,
  membershipSubjects,
  type NodeId,
  QuorateError,
  subjectToken,
} from "@quorate/contracts";
import { writeFileDurably } from "../storage/durable-file.ts";
import { readTextOrEmpty } from "../storage/read-text.ts";
import { KEY_FILES } from "../pki/key-files.ts";
import { type MessageIdentity, messageIdentity } from "../pki/bus-identity.ts";
import { pidFilePath, readPidFile } from "../process/pid-file.ts";
import { membershipLogin, readBusCredentials } from "./credentials.ts";
import { serverConfPath } from "./server-files.ts";

interface UserPassword {
  user: string;
  password: string;
}

export interface NatsServerCredentials {
  /** The login of the processes that are root, which has all permissions. */
  service: UserPassword;
  /** The account for integrations. It may subscribe to events only, and may not publish. */
  reader: UserPassword;
  /** The account for the routes between the cluster's nats-servers. It is the same on all nodes. */
  route: UserPassword;
}

/** Quotes a string for nats-server's configuration, with escapes so that no quote can end it early. */
function quoted(text: string): string {
  return JSON.stringify(text);
}

function hostPort(address: string, port: number): string {
  return `${address.includes(":") ? `[${address}]` : address}:${port}`;
}

/**
 * Returns the address on which the server listens for routes. A nats-server has only one such listener, so a host with
 * several rings uses the wildcard address.
 */
function routeListenAddress(addresses: readonly string[]): string {
  const [only = ""] = addresses;
  if (addresses.length < 2) return only;
  return addresses.some((address) => address.includes(":")) ? "::" : "0.0.0.0";
}

/**
 * Renders the local nats-server's configuration. Clients connect on loopback only. There is a route to every other
 * node, over the ring that `ringTo` selects, protected by mutual TLS and the route password. The output is
 * deterministic. Throws QuorateError NODE_UNKNOWN.
 */
export function renderNatsServerConf(
  config: ClusterConfig,
  nodeId: NodeId,
  credentials: NatsServerCredentials,
  identity: MessageIdentity,
  clientPort: number = BUS_CLIENT_PORT,
  ringTo: (node: NodeId) => number = () => 0,
): string {
  const self = config.nodes.find((node) => node.id === nodeId);
  if (self === undefined) {
    throw new QuorateError(
      "NODE_UNKNOWN",
      `Node ${nodeId} is not in the node list.`,
      "Add the node to the nodelist, or start with the --node-id of one that is in it.",
    );
  }
  const route = `${encodeURIComponent(credentials.route.user)}:${encodeURIComponent(credentials.route.password)}`;
  const routes = config.nodes
    .filter((node) => node.id !== nodeId)
    .map(
      (node) =>
        `    ${quoted(`nats-route://${route}@${hostPort(node.addresses[ringTo(node.id)] ?? node.addresses[0] ?? "", config.routePort)}`)}`,
    );
  const denied = internalSubjects(
    config.clusterName,
    config.nodes.map(({ id }) => id),
  );
  const membership = {
    ...membershipLogin(credentials.service.password),
    ...membershipSubjects(config.clusterName, nodeId),
  };
  return `# Written by quorate; changes are overwritten.
server_name: ${quoted(`${subjectToken(config.clusterName)}-${nodeId}`)}
listen: "127.0.0.1:${clientPort}"
max_payload: 8MB
max_connections: 256
ping_interval: "2s"
ping_max: 2
write_deadline: "2s"

authorization {
  users = [
    {
      user: ${quoted(credentials.service.user)}, password: ${quoted(credentials.service.password)}
    }
    {
      user: ${quoted(membership.user)}, password: ${quoted(membership.password)}
      permissions {
        publish: [${membership.publishes.map(quoted).join(", ")}]
        subscribe: [${membership.subscribes.map(quoted).join(", ")}]
        allow_responses: true
      }
    }
    {
      user: ${quoted(credentials.reader.user)}, password: ${quoted(credentials.reader.password)}
      permissions {
        publish { deny: [">"] }
        subscribe {
          allow: ["quorate.v1.>"]
          deny: [${denied.map(quoted).join(", ")}]
        }
      }
    }
  ]
}

cluster {
  name: ${quoted(subjectToken(config.clusterName))}
  listen: ${quoted(hostPort(routeListenAddress(self.addresses), config.routePort))}
  no_advertise: true
  authorization {
    user: ${quoted(credentials.route.user)}, password: ${quoted(credentials.route.password)}, timeout: 5
  }
  tls {
    ${identity.until === null ? "# The certificate that all hosts have." : `# The own certificate, which ends ${identity.until}.`}
    cert_file: ${quoted(identity.certificateFile)}
    key_file: ${quoted(identity.keyFile)}
    ca_file: ${quoted(identity.caFile)}
    ${identity.pins === null ? "# Whoever has a certificate is let in." : `pinned_certs: [${identity.pins.map(quoted).join(", ")}]`}
    verify: true
    timeout: 5
  }
  routes = [
    # Not dialled (it is this server): peers dialled by address are checked against this name.
    "nats-route://localhost:${config.routePort}"
${routes.join("\n")}
  ]
}
`;
}

/** Throws QuorateError KEY_INVALID if the route password that `quorate init` creates is missing or malformed. */
export function readRoutePassword(keysDir: string): string {
  const path = join(keysDir, KEY_FILES.routePassword);
  let text = "";
  try {
    text = readFileSync(path, "utf8").trim();
  } catch (error) {
    throw new QuorateError(
      "KEY_INVALID",
      `Cannot read ${path}: ${(error as Error).message}.`,
      "Copy the whole keys directory from another node, with mode 0600. Only the very first node creates keys: `quorate init`.",
      { cause: error },
    );
  }
  if (!/^[A-Za-z0-9_-]{32,}$/.test(text)) {
    throw new QuorateError(
      "KEY_INVALID",
      `${path} does not hold a route password.`,
      "Copy the file of another node, or remove it everywhere and run `quorate init` again.",
    );
  }
  return text;
}

const ROUTES_LISTEN = /^ {2}listen: .*$/m;

/**
 * Writes the nats-server's configuration and makes the running server reload it. It is idempotent, and returns true if the
 * file changed. A caller that passes `ringTo` is updating a running server. Such a server rejects the whole reload if
 * its listen address changes, so that line is left as it is until the next start.
 */
export async function applyNatsServerConf(
  where: { runDir: string; keysDir: string; nodeId: NodeId },
  config: ClusterConfig,
  ringTo?: (node: NodeId) => number,
  announced?: ReadonlyMap<NodeId, string>,
): Promise<boolean> {
  const routePassword = readRoutePassword(where.keysDir);
  const service = readBusCredentials(where.runDir);
  const path = serverConfPath(where.runDir);
  const current = readTextOrEmpty(path);
  let text = renderNatsServerConf(
    config,
    where.nodeId,
    {
      service,
      reader: readBusCredentials(where.runDir, "reader.json"),
      route: { user: "route", password: routePassword },
    },
    messageIdentity(where, config, routePassword, announced),
    Number(new URL(service.url).port),
    ringTo ?? ((node) => ringDialled(config, node, current)),
  );
  const listens = ROUTES_LISTEN.exec(current)?.[0];
  if (ringTo !== undefined && listens !== undefined) text = text.replace(ROUTES_LISTEN, () => listens);
  if (current === text) return false;
  await writeFileDurably(path, text, { mode: 0o644 });
  reloadNatsServer(where.runDir);
  return true;
}

/**
 * Finds the ring that the existing file uses for a node. A new supervisor does not know the rings' state yet, so it
 * keeps the routes.
 */
function ringDialled(config: ClusterConfig, node: NodeId, conf: string): number {
  const addresses = config.nodes.find(({ id }) => id === node)?.addresses ?? [];
  return Math.max(
    0,
    addresses.findIndex((address) => conf.includes(`@${hostPort(address, config.routePort)}"`)),
  );
}

/**
 * Sends SIGHUP to the nats-server in the pid file. Returns false if none is running; a server reads the file when it
 * starts.
 */
export function reloadNatsServer(runDir: string): boolean {
  const server = readPidFile(pidFilePath(runDir, "nats-server"));
  if (server === null) return false;
  try {
    process.kill(server.pid, "SIGHUP");
    return true;
  } catch {
    return false;
  }
}
