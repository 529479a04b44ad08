import type { NodeId, PowerDeviceConfig, WatchdogConfig } from "@quorate/contracts";
import type { ConfSection } from "../syntax/document.ts";
import { keysOf, sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { SECRET_KEY } from "../reference/fencing.ts";
import { TypedSection } from "./typed-section.ts";

/** The minimum watchdog timeout, in tokens. A killed process restarts and learns its lease again within one token. */
const WATCHDOG_TOKENS = 3;
const OWN_DEVICE_KEYS: readonly string[] = ["node", "agent", "timeout", "secrets_file"];

/** Reads the `fencing.watchdog` section. Returns undefined if there is none. */
export function readWatchdog(
  root: ConfSection,
  tokenMs: number,
  findings: Findings,
): WatchdogConfig | undefined {
  const sections = sectionsNamed(root, "fencing").flatMap((section) => sectionsNamed(section, "watchdog"));
  const [first] = sections;
  if (first === undefined) return undefined;
  const typed = new TypedSection("fencing.watchdog", sections, findings, first);
  const timeout = typed.integerOrDefault("timeout");
  const position = timeout.position ?? first;
  const leastMs = WATCHDOG_TOKENS * tokenMs;
  if (timeout.value % 1000 !== 0)
    findings.error(
      position,
      `a watchdog takes whole seconds, not ${timeout.value} ms`,
      "write a multiple of 1000",
    );
  if (timeout.value < leastMs) {
    const what = `a watchdog of ${timeout.value} ms may reset a healthy host: it is too short for a token of ${tokenMs} ms`;
    findings.error(position, what, `write ${leastMs} or more: three tokens`);
  }
  if (sectionsNamed(root, "machines").length === 0) {
    const what = "a watchdog has no effect without the section machines";
    findings.warning(first, what, "it is used only for VMs; delete it, or add the section machines");
  }
  return {
    device: typed.stringOrDefault("device").value,
    timeoutMs: timeout.value,
    softdog: typed.booleanOrDefault("softdog").value,
  };
}

/** Reads the power devices in the `fencing` section. Returns undefined if there are none. */
export function readPowerDevices(
  root: ConfSection,
  nodes: readonly NodeId[],
  findings: Findings,
): PowerDeviceConfig[] | undefined {
  const sections = sectionsNamed(root, "fencing").flatMap((section) => sectionsNamed(section, "device"));
  const [first] = sections;
  if (first === undefined) return undefined;
  const devices = new Map<NodeId, PowerDeviceConfig>();
  const owners = new Map<string, NodeId>();
  for (const section of sections) {
    const device = readDevice(section, nodes, findings);
    if (device === null) continue;
    const plug = plugOf(device);
    const twin = owners.get(plug);
    if (twin !== undefined && twin !== device.node) {
      const what = `nodes ${twin} and ${device.node} have the same device, by the same parameters`;
      findings.error(section, what, "name each node's own plug or board, or the wrong host counts as off");
    } else if (devices.has(device.node)) {
      const what = `node ${device.node} has two devices`;
      findings.error(section, what, "keep one of them");
    } else {
      devices.set(device.node, device);
      owners.set(plug, device.node);
    }
  }
  return [...devices.values()].sort((left, right) => left.node - right.node);
}

/** Warns of power devices in a cluster without VMs. The caller skips this with `two_node`, which also uses them. */
export function warnOfIdleDevices(root: ConfSection, findings: Findings): void {
  const [first] = sectionsNamed(root, "fencing").flatMap((section) => sectionsNamed(section, "device"));
  if (first === undefined || sectionsNamed(root, "machines").length > 0) return;
  const what = "a power device has no effect without the section machines";
  findings.warning(
    first,
    what,
    "hosts are switched off only for VMs; delete it, or add the section machines",
  );
}

/** Identifies a power outlet: the same agent with the same parameters switches the same plug. */
function plugOf({ agent, parameters, secretsFile }: PowerDeviceConfig): string {
  const sortedParameters = Object.entries(parameters).sort(([left], [right]) => (left < right ? -1 : 1));
  return JSON.stringify([agent, secretsFile, sortedParameters]);
}

function readDevice(
  section: ConfSection,
  nodes: readonly NodeId[],
  findings: Findings,
): PowerDeviceConfig | null {
  const typed = new TypedSection("fencing.device", [section], findings, section);
  for (const key of ["node", "agent"]) {
    if (!typed.isWritten(key))
      findings.error(section, `the section fencing.device has no ${key}`, `add ${key}:`);
  }
  for (const entry of keysOf(section)) {
    if (entry.key === "action")
      findings.error(entry, '"action" cannot be set', "delete it: the master sets it itself");
    if (SECRET_KEY.test(entry.key)) {
      const what = `"${entry.key}" looks like a password, but this file is copied to all nodes and can be read there`;
      const how = `write ${entry.key}=… into a file with mode 0600 on every node, and set secrets_file to its path`;
      findings.error(entry, what, how);
    }
  }
  const node = typed.integer("node");
  const agent = typed.string("agent");
  if (node !== undefined && !nodes.includes(node.value)) {
    const what = `node ${node.value} is not in the node list`;
    findings.error(node.position ?? section, what, `write one of ${nodes.join(", ")}`);
    return null;
  }
  if (node === undefined || agent === undefined) return null;
  const parameters = typed.keys().flatMap((key) => {
    const found = OWN_DEVICE_KEYS.includes(key) ? undefined : typed.get(key);
    return found === undefined ? [] : [[found.entry.key, String(found.value)] as const];
  });
  return {
    node: node.value,
    agent: agent.value,
    timeoutMs: typed.integerOrDefault("timeout").value,
    parameters: Object.fromEntries(parameters),
    secretsFile: typed.string("secrets_file")?.value ?? null,
  };
}
