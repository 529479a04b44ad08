import { isAsciiName, QuorateError, RETRY_HINTS } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { denialHint, installHint, libvirtDaemon } from "../tools/distribution.ts";
import { runTool, toolFailed, ToolTimeout } from "../tools/run-tool.ts";

/** virsh's own messages, always in English, which show that its connection to libvirtd broke during the commands. */
const CONNECTION_LOST = /Disconnected from|Failed to reconnect|Reconnected to the hypervisor/;

/**
 * Maps libvirt's error messages to a code and a hint. The first match wins. libvirtd translates its own messages into
 * the host's language, so only HYPERVISOR_DOWN, which comes from virsh, may decide anything.
 */
const knownErrors = (
  daemon = libvirtDaemon(),
): readonly (readonly [RegExp, QuorateError["code"], string])[] => [
  [
    /failed to connect to the hypervisor.*(Cannot find start time|\/proc\/\d+\/stat)/s,
    "HYPERVISOR_DOWN",
    `${daemon} may not read the state of Quorate's processes in /proc. ${denialHint()}`,
  ],
  [
    /failed to connect to the hypervisor|Failed to connect socket|Cannot recv data|End of file while reading|client socket is closed|Connection reset by peer.*libvirt/i,
    "HYPERVISOR_DOWN",
    `Check ${daemon} with \`virsh list\` on this host. ${RETRY_HINTS.sameHost}`,
  ],
  [
    /swtpm.*Permission denied/i,
    "TOOL_FAILED",
    `Let the VM's process use its TPM: write swtpm_group = "kvm" into /etc/libvirt/qemu.conf on every host, then systemctl restart ${daemon}.`,
  ],
  [
    /TPM version .* is not supported/i,
    "TOOL_FAILED",
    `This host cannot emulate a TPM. On every host: ${installHint("swtpm", "swtpm-tools")}.`,
  ],
  [
    /network '.*' is not active|Network not found/i,
    "TOOL_FAILED",
    "Start that libvirt network on every host: virsh net-start NAME, virsh net-autostart NAME. An interface on a bridge does not need one.",
  ],
  [
    /Cannot get interface MTU/i,
    "DEFINITION_BROKEN",
    "Create that bridge on this host, or name another one and define the VM again. What each host lacks: quorate vm list",
  ],
  [
    /Secret not found|does not have a value|Cannot check QEMU binary|referenced filter .* is missing/i,
    "TOOL_FAILED",
    "This host lacks something that the VM needs. What it is, and what to do: quorate vm list",
  ],
  [
    /migrate guest to the same host/i,
    "TOOL_FAILED",
    `Both hosts have the same UUID, as happens with some boards and clones. Give one of them its own, for example from uuidgen: host_uuid = "UUID" in /etc/libvirt/${daemon}.conf, then systemctl restart ${daemon}.`,
  ],
  [
    /Permission denied/i,
    "TOOL_FAILED",
    "The VM's process has its own user and the group kvm. Let it read the file named here and enter the directories above it: namei -l PATH. Other files than disks (ISO images) need o+r. On NFS, quorate vm define prints what the server needs.",
  ],
  [
    /already exists|already active|is already defined|already running/i,
    "MACHINE_EXISTS",
    "Another VM of this host has that name or UUID: virsh list --all. Remove it, or rename this one.",
  ],
  [
    /iSCSI: Failed to connect to LUN/,
    "STORAGE_UNREACHABLE",
    "Check the target's name and access list, and that this host reaches its portals, also those that it redirects to. Name each under machines.storage, and every host probes it.",
  ],
  [
    /Failed to connect to|Connection refused|No route to host|Could not open|Cannot access storage|Failed to get .*lock|Server requires|export .* not (found|present)/i,
    "STORAGE_UNREACHABLE",
    "Check that this host reaches the storage, and that nothing else uses the disk.",
  ],
  [
    /cannot allocate memory|cannot set up guest memory|out of memory/i,
    "NO_MEMORY",
    `Free some memory, or move a VM away. ${RETRY_HINTS.otherHost}`,
  ],
  [
    /XML error|XML document failed to validate|\(domain_definition\)|unsupported configuration|does not support|no .*interface.* with matching|Cannot get interface/i,
    "DEFINITION_BROKEN",
    "Correct the definition: quorate vm define FILE.",
  ],
];

/** QEMU waits for such a server without a timeout, and libvirt waits for QEMU. */
const STORAGE_HANGS =
  "The VM's storage may accept the connection without serving it: an NFS 4 server opens no file for up to 90 s after its restart, and qemu-nbd serves only one client unless it runs with --shared=0 --persistent (nbd.md in the manual).";

/** The hosts check a definition's requirements without reading a message. */
const UNKNOWN_REFUSAL =
  "If this host lacks something that the VM needs, this shows what to do: quorate vm list";

export const SYSTEM_URI = "qemu:///system";

export interface VirshOptions {
  readonly uri: string;
  readonly timeoutMs: number;
  /** Matches virsh's error for a command that is not the last of its line, and so does not set the exit code. */
  readonly failure?: RegExp;
  /** libvirt refuses every change on such a connection. Its users share this object, in which `virsh` notes a substitute socket. */
  readonly readOnly?: { socket?: string };
}

/** virsh's own words, which are always English. */
const NO_READ_ONLY_SOCKET = /Failed to connect socket to '(\S+-sock)-ro'/;

export function connectArguments({ uri, readOnly }: VirshOptions): string[] {
  if (readOnly === undefined) return ["-c", uri];
  const socket =
    readOnly.socket === undefined ? "" : `${uri.includes("?") ? "&" : "?"}socket=${readOnly.socket}`;
  return ["--readonly", "-c", uri + socket];
}

/** Runs one virsh command to completion. Throws as documented on `Hypervisor`. */
export async function virsh(
  context: HostContext,
  options: VirshOptions,
  command: readonly string[],
  outputLimitBytes?: number,
): Promise<string> {
  const { timeoutMs, failure, readOnly } = options;
  // For a line of several commands, errors name the one that does the work.
  const what = /\b(dom\w+|define\b|(\w+-)?dumpxml)/.exec(command[0] ?? "")?.[0] ?? command[0] ?? "?";
  let result;
  try {
    const line = ["virsh", "--quiet", ...connectArguments(options), ...command];
    result = await runTool(context, line, {
      timeoutMs,
      isLowPriority: true,
      ...(outputLimitBytes === undefined ? {} : { outputLimitBytes }),
    });
  } catch (error) {
    if (error instanceof ToolTimeout) throw unanswered(what, timeoutMs, error);
    throw error;
  }
  // Some hosts switch the read-only socket off. The main one takes read-only connections too.
  const socket = NO_READ_ONLY_SOCKET.exec(result.errorOutput)?.[1];
  if (socket !== undefined && readOnly !== undefined) {
    const output = await virsh(context, { ...options, readOnly: { socket } }, command, outputLimitBytes);
    readOnly.socket = socket;
    return output;
  }
  // The exit code reflects only the last of several commands, so a connection lost earlier must be detected separately.
  const isComplete = !(command[0]?.includes(";") === true && CONNECTION_LOST.test(result.errorOutput));
  const failed = failure?.exec(result.errorOutput)?.[0];
  if (result.exitCode === 0 && isComplete && failed === undefined) return result.output;
  throw toVirshError(what, (failed ?? result.errorOutput).replace(/^error: /gm, "").trim());
}

export function unanswered(what: string, timeoutMs: number, cause?: unknown): QuorateError {
  return new QuorateError(
    "HYPERVISOR_DOWN",
    `Libvirt did not answer "${what}" within ${timeoutMs} ms.`,
    `${what === "create" ? `${STORAGE_HANGS} Or ` : ""}${libvirtDaemon()} may hang: try \`virsh list\` on this host. ${RETRY_HINTS.sameHost}`,
    { cause },
  );
}

/** Builds virsh's arguments from the domain's UUID. */
export type DomainCommand = (uuid: string) => readonly string[];

/**
 * virsh would take such a name for an option, or for another domain's id or UUID. A quote would end it within a line,
 * and a session takes only ASCII.
 */
export function isAmbiguousName(name: string): boolean {
  return /'|^-|^\d+$|^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(name) || !isAsciiName(name);
}

/**
 * Runs a virsh command on one domain, and returns null if the domain has no process. That is checked against
 * libvirtd's list, never inferred from the error text: virsh also prints "failed to get domain" when libvirtd has died,
 * and libvirtd's messages are in the host's language.
 */
export async function virshOfDomain(
  context: HostContext,
  options: VirshOptions,
  uuid: string,
  command: DomainCommand,
): Promise<string | null> {
  try {
    return await virsh(context, options, command(uuid));
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code === "HYPERVISOR_DOWN") throw error;
    if (linesOf(await virsh(context, options, ["list", "--uuid"])).includes(uuid)) throw error;
    return null;
  }
}

export function linesOf(text: string): string[] {
  return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [line.trim()]));
}

/** A guest agent can word an error of any length, and matching a long one would hold up the renewal of leases. */
const MESSAGE_CHARACTERS_MAX = 4000;

export function toVirshError(command: string, whole: string): QuorateError {
  const message = whole.slice(0, MESSAGE_CHARACTERS_MAX);
  // What follows these words is the guest's.
  const [ofLibvirt = ""] = message.split("QEMU agent command");
  const known = knownErrors().find(([pattern]) => pattern.test(ofLibvirt));
  const [, code, hint] =
    known ?? (command === "create" ? [null, "TOOL_FAILED" as const, UNKNOWN_REFUSAL] : []);
  const line = message.replaceAll(/\p{Cc}/gu, " ").trimEnd();
  if (code === undefined || hint === undefined) return toolFailed("virsh", `${command}: ${line}`);
  // The message must end with a full stop, because other sentences follow it in the status and the log.
  return new QuorateError(code, `Libvirt refused "${command}": ${line.replace(/\.?$/, ".")}`, hint);
}
