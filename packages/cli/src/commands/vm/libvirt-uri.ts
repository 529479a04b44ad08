/** `quorate vm uri`: where libvirt's own tools find a VM. */
import { readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { type NodeId, QuorateError, quotedForShell } from "@quorate/contracts";
import { readSshNames, SSH_NAMES_FILE } from "@quorate/provision";
import {
  fetchNamedVms,
  findNode,
  linesOf,
  type NodeDirs,
  stateText,
  vmsOff,
  isActive,
} from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import { configurationInForce } from "../config/change.ts";
import { lineOf, withVms } from "./vms.ts";

export interface UriOptions {
  /** Use no ssh if the VM runs on this host. Such a URI means another libvirt on any other computer. */
  readonly local?: boolean;
  /** Accept a stopped VM that is a persistent domain on its last host. */
  readonly mayBeStopped?: boolean;
}

export async function showUri(paths: NodeDirs, name: string, options: UriOptions): Promise<CommandResult> {
  const found = await withVms(paths, (bus, { nodeId }) =>
    locateVm(bus, nodeId, name, { ...options, mayBeStopped: true }),
  );
  return { json: found, text: `${found.uri}\n` };
}

/** Throws QuorateError MACHINE_NOT_RUNNING unless a host reports the VM. */
export async function locateVm(
  bus: Bus,
  nodeId: NodeId,
  name: string,
  { local = false, mayBeStopped = false }: UriOptions,
) {
  const line = lineOf(linesOf(await fetchNamedVms(bus, nodeId, [name])), name);
  const isDefined = mayBeStopped && line.followsTools === true && line.state === "stopped";
  const [vm, node] = [line.vm, isDefined ? line.keeper : line.node];
  if (node === null || !(isDefined || isActive(line))) {
    const hint = line.wanted === "stopped" ? "To start it: quorate vm start --wait" : "See: quorate vm show";
    const message = `No host is known to run ${vm}: its state is ${stateText(line.state)}.`;
    throw new QuorateError("MACHINE_NOT_RUNNING", message, `${hint} ${quotedForShell(vm)}`);
  }
  const { config } = await configurationInForce(bus, nodeId);
  if (config.machines === undefined) throw vmsOff();
  const { hypervisor } = config.machines;
  if (local && node === nodeId) return { vm, node, uri: hypervisor };
  const [address = ""] = findNode(config, String(node)).addresses;
  // Only hosts that were set up over ssh have this file.
  const sshNames = readSshNames(await readFile(SSH_NAMES_FILE, "utf8").catch(() => ""));
  return { vm, node, uri: uriOverSsh(hypervisor, sshNames[address] ?? address) };
}

/** Turns the URI by which a host reaches its own libvirt into one for other computers. `sshName` is `[USER@]HOST`. */
export function uriOverSsh(localUri: string, sshName: string): string {
  const at = sshName.lastIndexOf("@");
  const user = at < 0 ? "" : `${encodeURIComponent(sshName.slice(0, at))}@`;
  const host = sshName.slice(at + 1);
  const authority = user + (isIPv6(host) ? `[${host}]` : host);
  return localUri.replace(
    /^(\w+)(?:\+\w+)?:\/\/[^/]*/,
    (_, driver: string) => `${driver}+ssh://${authority}`,
  );
}
