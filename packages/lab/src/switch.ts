/**
 * The switch is a network namespace with one bridge per ring. The client has a namespace of its own. Both are unnamed
 * and held by a process, so they vanish with it and a lab cannot leak a namespace.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { QuorateError } from "@quorate/contracts";
import { z } from "zod";
import { commandAt, commandSync, inNamespaces, tryCommand } from "./command.ts";
import { type ProcessId, signalProcess, waitUntil, waitForNewNamespace } from "./processes.ts";
import type { HostRecord, LabRecord, PortRecord, Rule } from "./record.ts";

/**
 * The marker variable in the environment of every lab process. `down` uses it to find processes missing from the
 * record.
 */
export const LAB_MARK = "QUORATE_LAB_RUN";

/** The minimal environment for a lab process. */
export function markedEnvironment(runDir: string): NodeJS.ProcessEnv {
  return { PATH: process.env["PATH"], [LAB_MARK]: runDir };
}

const CLIENT_PORT = "client";
const CLIENT_DEVICE = "vip0";
/** The switch's end of the storage host's cable. */
export const STORAGE_PORT = "storage";

export function bridgeOf(ring: number): string {
  return `br${ring}`;
}

/** Starts a process that does nothing but hold a new network namespace. */
export async function holdNetwork(runDir: string): Promise<ProcessId> {
  const env = markedEnvironment(runDir);
  const child = spawn("unshare", ["--net", "--", "sleep", "infinity"], {
    detached: true,
    stdio: "ignore",
    env,
  });
  child.unref();
  const holder = await waitForNewNamespace("net", () => child.pid);
  if (holder !== null) return holder;
  throw new QuorateError(
    "TOOL_FAILED",
    "no network namespace could be made",
    "Run as root, not in a sandbox.",
  );
}

/** Runs `ip` commands, one per line, in the network namespace of `pid`. */
export async function ipBatch(pid: number, lines: readonly string[]): Promise<void> {
  await commandAt(pid, ["ip", "-batch", "-"], `${lines.join("\n")}\n`);
}

export async function buildSwitch(record: LabRecord, switchPid: number, clientPid: number): Promise<void> {
  // IPv6 is disabled so that the ports send no router solicitations or neighbour discovery of their own.
  const noIpv6 = "for ports in default all; do echo 1 > /proc/sys/net/ipv6/conf/$ports/disable_ipv6; done";
  await commandAt(switchPid, ["sh", "-c", noIpv6]);
  await ipBatch(switchPid, [
    "link set lo up",
    ...Array.from({ length: record.rings }, (_, ring) => bridgeLines(bridgeOf(ring))).flat(),
    `address add ${record.observerAddress}/24 dev ${bridgeOf(0)}`,
    `link add ${CLIENT_PORT} type veth peer name ${CLIENT_DEVICE} netns ${clientPid}`,
    `link set ${CLIENT_PORT} master ${bridgeOf(0)} up`,
  ]);
  // The client retries ARP after 100 ms instead of 1 s, so that its retry delay is not measured as the cluster's
  // outage.
  const fastArpRetry = `echo 100 > /proc/sys/net/ipv4/neigh/${CLIENT_DEVICE}/retrans_time_ms`;
  await commandAt(clientPid, ["sh", "-c", fastArpRetry]);
  await ipBatch(clientPid, [
    "link set lo up",
    `link set ${CLIENT_DEVICE} up`,
    ...record.clientAddresses.map((address) => addressLine(address, CLIENT_DEVICE)),
    // The client's ticks are the capture's clock. A permanent entry lets them go out even while the switch forwards
    // nothing.
    `neighbour replace ${record.observerAddress} lladdr ${bridgeMac(bridgeOf(0))} dev ${CLIENT_DEVICE} nud permanent`,
  ]);
}

/** IPv6 addresses skip duplicate address detection, which would make them unusable for over a second. */
export function addressLine(address: string, device: string): string {
  return `address add ${address} dev ${device}${address.includes(":") ? " nodad" : ""}`;
}

function bridgeLines(name: string, mac = bridgeMac(name)): string[] {
  // The bridge acts as a plain switch: no spanning-tree delays, and no multicast snooping, which would need a querier.
  // Its MAC address is fixed, because it would otherwise follow the lowest port address.
  return [
    `link add ${name} address ${mac} type bridge stp_state 0 forward_delay 0 mcast_snooping 0`,
    `link set ${name} up`,
  ];
}

function bridgeMac(name: string): string {
  const digest = createHash("sha256").update(name).digest("hex");
  return ["06", ...(digest.slice(0, 10).match(/../g) ?? [])].join(":");
}

/** Connects a booting host to the switch. A port that was cut or partitioned stays so. */
export async function plugHost(switchPid: number, host: HostRecord, hostPid: number): Promise<void> {
  const lines: string[] = [];
  const inside = ["link set lo up"];
  for (const port of host.ports) {
    const end = port.uplink ?? port.device;
    lines.push(
      `link add ${port.name} type veth peer name ${end} address ${port.mac} netns ${hostPid}`,
      `link set ${port.name} master ${port.bridge}`,
      `link set ${port.name} ${port.link === "cut" ? "down" : "up"}`,
    );
    if (port.uplink !== null) {
      // As on a real VM host, the guests' taps and the uplink share a bridge that has the host's address.
      inside.push(
        ...bridgeLines(port.device, port.mac),
        `link set ${port.uplink} master ${port.device}`,
        `link set ${port.uplink} up`,
      );
    }
    inside.push(
      `link set ${port.device} up`,
      addressLine(`${port.address}/${port.prefixLength}`, port.device),
    );
  }
  await ipBatch(switchPid, lines);
  await ipBatch(hostPid, inside);
}

/** Sets ports or bridges up or down in one batch. */
export function setLinks(switchPid: number, names: readonly string[], state: "up" | "down"): Promise<void> {
  const lines = names.map((name) => `link set ${name} ${state}`);
  return ipBatch(switchPid, lines);
}

/**
 * Cuts a host's power: removes its ports from the switch, and immediately kills its PID 1 and thus all its processes.
 * The ports go first, because the kernel would keep answering while it tears the namespace down.
 */
export function cutPower(switchPid: number, ports: readonly PortRecord[], init: ProcessId): void {
  // A single netlink message per port both detaches it and takes it down.
  for (const port of ports) {
    commandSync(inNamespaces(switchPid, "network", ["ip", "link", "set", port.name, "nomaster", "down"]));
  }
  // The holder reaps its child and then exits.
  signalProcess(init, "SIGKILL");
}

/** Moves ports to a bridge without changing their carrier, and creates the bridge if needed. */
export async function moveToBridge(
  switchPid: number,
  ports: readonly PortRecord[],
  bridge: string,
): Promise<void> {
  const links = await readLinks(switchPid);
  const lines = links.some((link) => link.ifname === bridge) ? [] : bridgeLines(bridge);
  lines.push(...ports.map((port) => `link set ${port.name} master ${bridge}`));
  await ipBatch(switchPid, lines);
}

/** Removes those of the links that exist. The teardown of a dying host's namespace may remove them concurrently. */
export async function removeLinks(switchPid: number, names: readonly string[]): Promise<void> {
  const gone = await waitUntil(async () => {
    const present = new Set((await readLinks(switchPid)).map((link) => link.ifname));
    const left = names.filter((name) => present.has(name));
    for (const name of left) {
      await tryCommand(inNamespaces(switchPid, "network", ["ip", "link", "delete", name]));
    }
    return left.length === 0;
  }, 10_000);
  if (!gone) {
    throw new QuorateError("TOOL_FAILED", `${names.join(", ")} cannot be removed`, "Take the lab down.");
  }
}

const LinkSchema = z.object({ ifindex: z.int(), ifname: z.string(), address: z.string().optional() });

export async function readLinks(pid: number): Promise<z.infer<typeof LinkSchema>[]> {
  const text = await commandAt(pid, ["ip", "-json", "link", "show"]);
  return z.array(LinkSchema).parse(JSON.parse(text));
}

/**
 * Replaces the switch's rules with these. They act in the forward chain, which each packet passes once, so a loss of 30
 * % drops 30 of 100 packets and not 51.
 */
export async function applyRules(
  record: LabRecord,
  switchPid: number,
  rules: readonly Rule[],
): Promise<void> {
  const statements = rules.flatMap((rule) => ruleStatements(record, rule));
  const text = `table bridge quorate_lab
delete table bridge quorate_lab
table bridge quorate_lab {
  chain forward {
    type filter hook forward priority 0; policy accept;
${statements.map((statement) => `    ${statement}`).join("\n")}
  }
}
`;
  await commandAt(switchPid, ["nft", "-f", "-"], text);
}

function ruleStatements(record: LabRecord, rule: Rule): string[] {
  const portsOf = (id: number) => record.hosts.find((host) => host.id === id)?.ports ?? [];
  switch (rule.kind) {
    case "oneway":
      return portsOf(rule.from).flatMap((from) =>
        portsOf(rule.to)
          .filter((to) => to.ring === from.ring)
          .map((to) => `iifname "${from.name}" oifname "${to.name}" drop`),
      );
    case "storage-cut":
    case "storage-only": {
      const other = `${rule.kind === "storage-only" ? "!= " : ""}"${STORAGE_PORT}"`;
      return portsOf(rule.host)
        .filter(({ ring }) => ring === 0)
        .flatMap(({ name }) => [
          `iifname "${name}" oifname ${other} drop`,
          `iifname ${other} oifname "${name}" drop`,
        ]);
    }
    case "loss":
      return portsOf(rule.host).map(
        (port) =>
          `oifname "${port.name}" ether type { ip, ip6 } numgen random mod 100 < ${rule.percent} drop`,
      );
    default:
      return rule satisfies never;
  }
}
