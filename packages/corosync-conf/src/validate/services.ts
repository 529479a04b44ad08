import type { ClusterConfig, ClusterIp, ManagedServiceConfig } from "@quorate/contracts";
import {
  type Address,
  isLoopback,
  networkRole,
  parseAddress,
  parsePrefixLength,
} from "@quorate/contracts/addresses";
import type { Position } from "../diagnostic.ts";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import type { LocatedNode } from "./nodes.ts";
import { type OwnDestination, RouteReader } from "./routes.ts";
import { TypedSection } from "./typed-section.ts";

const NOWHERE: Position = { line: 1, column: 1 };

function typedOf(root: ConfSection, path: string, findings: Findings): TypedSection {
  return new TypedSection(path, sectionsNamed(root, path), findings, NOWHERE);
}

/** Reads every `cluster_ip` section, in file order. No route may lead to a node or to one of `destinations`. */
export function readClusterIps(
  root: ConfSection,
  nodes: readonly LocatedNode[],
  destinations: readonly OwnDestination[],
  findings: Findings,
): ClusterIp[] {
  const read: { section: ConfSection; typed: TypedSection; ip: ClusterIp }[] = [];
  const seen = new Map<string, { readonly whose: string; readonly line: number }>();
  for (const { config, addressPositions, position } of nodes) {
    for (const [ring, address] of config.addresses.entries()) {
      const { key, line } = addressPositions[ring] ?? { ...position, key: "address" };
      seen.set(address, { whose: `the ${key} of node ${config.id}`, line });
    }
  }
  const ofNodes = [...seen].map(([address, { whose }]) => ({ address, whose }));
  const sections = sectionsNamed(root, "cluster_ip");
  if (sections.length === 0) {
    const remedy =
      "for an address that moves with the role, add cluster_ip { with address:, CloudIpDev: and CloudMask:";
    findings.note(NOWHERE, "there is no cluster_ip, so the master holds no address", remedy);
  }
  for (const section of sections) {
    const typed = new TypedSection("cluster_ip", [section], findings, section);
    if (!typed.isWritten("address")) {
      findings.error(section, "the cluster_ip has no address", "add address: with the cluster address");
    }
    const given = typed.string("address");
    const address = parseAddress(given?.value ?? "");
    if (given?.position === undefined || address === undefined) continue;
    const prefixLength = readPrefixLength(typed, address.family, findings);
    if (prefixLength === undefined) continue;
    const earlier = seen.get(address.text);
    if (earlier !== undefined) {
      const remedy = ofNodes.some((each) => each.address === address.text)
        ? "use an address that no host has, because it moves between the nodes"
        : "remove one of the two";
      findings.error(
        given.position,
        `the cluster address ${address.text} is ${earlier.whose} (line ${earlier.line})`,
        remedy,
      );
    }
    seen.set(address.text, { whose: "another cluster_ip", line: given.position.line });
    if (isLoopback(address)) {
      findings.error(
        given.position,
        `the cluster address ${address.text} is a loopback address, which every host has for itself`,
        "use an address of the network that the hosts share",
      );
    }
    const role = networkRole(address, prefixLength);
    if (role !== "host") {
      const what = `the cluster address ${address.text} is the ${role === "network" ? "address of the network" : "broadcast address"} of its /${prefixLength}`;
      findings.error(given.position, what, "use an address inside the network, or correct the mask");
    }
    const device = typed.stringOrDefault("CloudIpDev").value;
    const pingTarget = readPingTarget(typed, address, [...seen.keys()], findings);
    const ip = {
      address: address.text,
      family: address.family,
      device,
      prefixLength,
      ...(pingTarget === undefined ? {} : { witness: pingTarget }),
    };
    read.push({ section, typed, ip });
  }
  const routes = new RouteReader(findings, [...ofNodes, ...destinations]);
  const clusterAddresses = new Set(seen.keys());
  return read.map(({ section, typed, ip }) => ({
    ...ip,
    ...routes.read(section, typed, ip, clusterAddresses),
  }));
}

/**
 * Reads the ping target (`cluster_ip.witness`). It must not be one of `clusterAddresses`, the addresses of the nodes
 * and the cluster.
 */
function readPingTarget(
  typed: TypedSection,
  own: Address,
  clusterAddresses: readonly string[],
  findings: Findings,
): string | undefined {
  const given = typed.string("witness");
  const pingTarget = parseAddress(given?.value ?? "");
  if (given?.position === undefined || pingTarget === undefined) return undefined;
  if (!clusterAddresses.includes(pingTarget.text) && pingTarget.family === own.family) return pingTarget.text;
  findings.error(
    given.position,
    `the witness ${pingTarget.text} cannot show which host reaches the cluster address ${own.text}`,
    `name another computer of that network by its IPv${own.family} address, the gateway for example`,
  );
  return undefined;
}

function readPrefixLength(typed: TypedSection, family: 4 | 6, findings: Findings): number | undefined {
  const full = family === 4 ? 32 : 128;
  const mask = typed.string("CloudMask");
  if (mask?.position === undefined) return full;
  const length = parsePrefixLength(mask.value, family);
  if (length !== undefined && length > 0) return length;
  const example = family === 4 ? "24 or 255.255.255.0" : "64";
  findings.error(
    mask.position,
    `"${mask.value}" is not a valid mask for an IPv${family} address`,
    `write a length from 1 to ${full}, as ${example}`,
  );
  return undefined;
}

/** Reads `port0` to `portN-1` from the `ihttpd` section. */
export function readPorts(root: ConfSection, findings: Findings): number[] {
  const typed = typedOf(root, "ihttpd", findings);
  const written = typed.keys().filter((key) => key.startsWith("port"));
  const count = typed.integer("count");
  const wanted = count?.value ?? written.length;
  const ports: number[] = [];
  for (let index = 0; index < wanted; index += 1) {
    const key = `port${index}`;
    const port = typed.integer(key);
    if (port?.position === undefined) {
      if (typed.isWritten(key)) continue;
      const what =
        count === undefined
          ? `"${key}" is missing before a higher one`
          : `"count" is ${wanted}, but there is no ${key}`;
      findings.error(
        count?.position ?? typed.position,
        what,
        `add ${key}: with a port, or correct ${count === undefined ? "the numbers" : "count"}`,
      );
      continue;
    }
    if (ports.includes(port.value)) {
      findings.error(
        port.position,
        `the port ${port.value} is there twice`,
        "give each port once, and count them again",
      );
    }
    ports.push(port.value);
  }
  for (const key of written) {
    if (Number(key.slice("port".length)) < wanted || count === undefined) continue;
    findings.warning(
      typed.positionOf(key),
      `"${key}" has no effect: "count" is ${wanted}`,
      "raise count, or delete the port",
    );
  }
  return ports;
}

/** Reads the `managed_service` section. There may be only one, with either `unit` or `command`. */
export function readManagedService(root: ConfSection, findings: Findings): ManagedServiceConfig {
  const [section, ...others] = sectionsNamed(root, "managed_service");
  if (section === undefined) return { kind: "none" };
  for (const other of others) {
    const what = `there is already a managed_service, in line ${section.line}`;
    findings.error(other, what, "use one unit or command that starts everything together");
  }
  const typed = new TypedSection("managed_service", [section], findings, section);
  const unit = typed.string("unit");
  const command = typed.string("command");
  const startTimeoutMs = typed.integerOrDefault("start_timeout").value;
  const stopTimeoutMs = typed.integerOrDefault("stop_timeout").value;
  if (typed.isWritten("unit") && typed.isWritten("command")) {
    findings.error(
      typed.positionOf("command"),
      "the managed_service has both a unit and a command",
      "delete one of them",
    );
  }
  if (!typed.isWritten("unit") && !typed.isWritten("command")) {
    findings.error(
      section,
      "the managed_service has neither a unit nor a command",
      "add unit: or command:, or delete the section",
    );
  }
  if (unit !== undefined) return { kind: "unit", unit: unit.value, startTimeoutMs, stopTimeoutMs };
  if (command !== undefined)
    return { kind: "command", command: command.value, startTimeoutMs, stopTimeoutMs };
  return { kind: "none" };
}

export type MiscSettings = Pick<
  ClusterConfig,
  "routePort" | "lockFile" | "relocatedMarker" | "disarmedUntil"
>;

/** Reads the small sections `bus`, `paths` and `automation`. */
export function readMiscSettings(
  root: ConfSection,
  ihttpdPorts: readonly number[],
  findings: Findings,
): MiscSettings {
  const bus = typedOf(root, "bus", findings);
  const paths = typedOf(root, "paths", findings);
  const automation = typedOf(root, "automation", findings);
  const routePort = bus.integerOrDefault("route_port");
  if (ihttpdPorts.includes(routePort.value)) {
    const position = routePort.position ?? sectionsNamed(root, "ihttpd")[0] ?? NOWHERE;
    findings.error(
      position,
      `the managed service and the connection between the nodes have the same port ${routePort.value}`,
      "set route_port in the section bus to another port",
    );
  }
  const lockFile = paths.string("lock_file");
  const relocatedMarker = paths.string("relocated_marker");
  if (relocatedMarker?.position !== undefined && lockFile?.value === relocatedMarker.value) {
    findings.error(
      relocatedMarker.position,
      "the lock file and the marker are the same file",
      "give each its own path",
    );
  }
  const disarmedUntil = automation.string("disarmed_until");
  return {
    routePort: routePort.value,
    ...(lockFile === undefined ? {} : { lockFile: lockFile.value }),
    ...(relocatedMarker === undefined ? {} : { relocatedMarker: relocatedMarker.value }),
    ...(disarmedUntil === undefined ? {} : { disarmedUntil: disarmedUntil.value }),
  };
}
