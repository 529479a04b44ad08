import { spawn } from "node:child_process";
import { getPriority, setPriority } from "node:os";
import { setImmediate } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import { installHint } from "./distribution.ts";
import type { HostContext } from "./host-context.ts";

/** The Debian package that provides each tool. */
const PACKAGE_OF_TOOL: Readonly<Record<string, string>> = {
  bridge: "iproute2",
  dmsetup: "dmsetup",
  drbdsetup: "drbd-utils",
  ip: "iproute2",
  lvchange: "lvm2",
  lvs: "lvm2",
  nft: "nftables",
  nsenter: "util-linux",
  "ovs-vsctl": "openvswitch-switch",
  perl: "perl-base",
  pvs: "lvm2",
  "qemu-img": "qemu-utils",
  setpriv: "util-linux",
  sg_modes: "sg3-utils",
  sg_persist: "sg3-utils",
  sg_reset: "sg3-utils",
  sh: "dash",
  ss: "iproute2",
  stdbuf: "coreutils",
  systemctl: "systemd",
  unshare: "util-linux",
  virsh: "libvirt-clients",
  wdctl: "util-linux",
};

const DEFAULT_TIMEOUT_MS = 5_000;
const DEFAULT_OUTPUT_LIMIT_BYTES = 1_048_576;

/**
 * `quorate node run` sets these variables to keep Quorate's processes small. They would slow down a managed service.
 */
const FOR_OUR_PROCESSES = new Set(["MALLOC_ARENA_MAX", "MALLOC_MMAP_THRESHOLD_", "UV_THREADPOOL_SIZE"]);

export interface RunToolOptions {
  readonly input?: string;
  readonly timeoutMs?: number;
  /** The tool is killed with TOOL_FAILED if it prints more than this on either stream. */
  readonly outputLimitBytes?: number;
  /** Runs the tool in its own process group, so that a timeout or `signal` also kills its children. */
  readonly ownGroup?: boolean;
  /** Gets the standard output as it is printed. */
  readonly onOutput?: (text: string) => void;
  /** Aborting this kills the tool with TOOL_FAILED. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Set for a tool that may run for every VM at once, and that no lease waits for. Such tools start one at a time and at
   * ordinary CPU priority. Otherwise they delay the renewals, and the gates of healthy VMs close.
   */
  readonly isLowPriority?: true;
}

export interface ToolResult {
  readonly exitCode: number;
  readonly output: string;
  readonly errorOutput: string;
}

/**
 * Returns the environment for tools. A daemon's PATH often lacks the sbin directories. A daemon started by hand
 * inherits a terminal type and a locale: a tool would mix warnings about an unknown terminal into its output, and
 * translate its messages.
 */
export function toolEnvironment(): NodeJS.ProcessEnv {
  const path = process.env["PATH"] ?? "";
  const inherited = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !FOR_OUR_PROCESSES.has(name)),
  );
  return { ...inherited, PATH: `${path}:/usr/sbin:/usr/bin:/sbin:/bin`, LC_ALL: "C", TERM: "dumb" };
}

/** The command line of a tool under the context's prefix. */
export function toolCommand(context: HostContext, command: readonly string[]): [string, string[]] {
  const [file, ...rest] = [...(context.commandPrefix ?? []), ...command];
  if (file === undefined) throw new Error("an empty command line");
  return [file, rest];
}

export function toolMissing(tool: string, cause?: unknown): QuorateError {
  const debianPackage = PACKAGE_OF_TOOL[tool];
  const hint =
    debianPackage === undefined
      ? `Install ${tool}, or correct the PATH.`
      : `Install it: ${installHint(debianPackage)}`;
  return new QuorateError("TOOL_MISSING", `The tool "${tool}" is not installed.`, hint, { cause });
}

/** The TOOL_FAILED of a tool that was killed because it took too long. */
export class ToolTimeout extends QuorateError {
  constructor(tool: string, timeoutMs: number) {
    const { code, message, hint } = toolFailed(tool, `did not end within ${timeoutMs} ms and was killed`);
    super(code, message, hint);
  }
}

/** Turns a tool's error message into a QuorateError with a code and a remedy. */
export function toolFailed(tool: string, message: string): QuorateError {
  const text = message.trim().slice(0, 2_000);
  if (/operation not permitted|must be root|permission denied/i.test(text)) {
    return new QuorateError(
      "NOT_ROOT",
      `${tool}: ${text}`,
      "Run this as root (CAP_NET_ADMIN and CAP_NET_RAW).",
    );
  }
  const device = /Cannot find device "?([^"\s]+)"?|Device "([^"]+)" does not exist/.exec(text);
  if (device !== null) return interfaceMissing(device[1] ?? device[2] ?? "?");
  return new QuorateError(
    "TOOL_FAILED",
    `${tool} failed: ${text === "" ? "no message" : text}`,
    `See the message of ${tool} above, or run it by hand.`,
  );
}

export function interfaceMissing(device: string): QuorateError {
  return new QuorateError(
    "INTERFACE_MISSING",
    `The network interface "${device}" does not exist.`,
    `Create it, or use an existing one (ip link) for CloudIpDev in the section cluster_ip.`,
  );
}

/**
 * Runs a tool to completion and collects its output. The caller checks the exit code.
 * Throws TOOL_MISSING, or kills the tool and throws TOOL_FAILED if it times out or prints too much.
 */
export function runTool(
  context: HostContext,
  command: readonly string[],
  options: RunToolOptions = {},
): Promise<ToolResult> {
  if (options.isLowPriority !== true) return runNow(context, command, options);
  lastTurn = lastTurn.then(() => setImmediate());
  return lastTurn.then(() => runNow(context, command, options));
}

/** Spawning a process blocks this one, so each low-priority tool starts in its own turn of the event loop. */
let lastTurn = Promise.resolve();

function runNow(
  context: HostContext,
  command: readonly string[],
  options: RunToolOptions,
): Promise<ToolResult> {
  const tool = command[0] ?? "?";
  const timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  const limit = options.outputLimitBytes ?? DEFAULT_OUTPUT_LIMIT_BYTES;
  const [file, commandArguments] = toolCommand(context, command);
  if (options.signal?.aborted === true) return Promise.reject(toolFailed(tool, "was interrupted"));
  return new Promise((resolve, reject) => {
    const detached = options.ownGroup === true;
    const child = spawn(file, commandArguments, { stdio: "pipe", env: toolEnvironment(), detached });
    if (options.isLowPriority === true) dropPriority(child.pid);
    let output = "";
    let errorOutput = "";
    let fault: QuorateError | undefined;
    const end = (error: QuorateError): void => {
      fault ??= error;
      if (detached) killGroup(child.pid);
      else child.kill("SIGKILL");
    };
    const abort = (): void => end(toolFailed(tool, "was interrupted"));
    options.signal?.addEventListener("abort", abort);
    const timer = setTimeout(() => end(new ToolTimeout(tool, timeoutMs)), timeoutMs);
    const tooMuch = (): void => end(toolFailed(tool, `printed more than ${limit} bytes and was killed`));
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      output += text;
      options.onOutput?.(text);
      if (output.length > limit) tooMuch();
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      errorOutput += text;
      if (errorOutput.length > limit) tooMuch();
    });
    // A tool may exit without reading its input. Its exit code counts then, not the broken pipe.
    child.stdin.on("error", () => {});
    child.on("error", (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      options.signal?.removeEventListener("abort", abort);
      reject(error.code === "ENOENT" ? toolMissing(file, error) : toolFailed(tool, error.message));
    });
    child.on("close", (exitCode) => {
      clearTimeout(timer);
      options.signal?.removeEventListener("abort", abort);
      if (fault !== undefined) reject(fault);
      else if (isMissingUnderPrefix(context, tool, exitCode, errorOutput)) reject(toolMissing(tool));
      else resolve({ exitCode: exitCode ?? -1, output, errorOutput });
    });
    child.stdin.end(options.input ?? "");
  });
}

export function dropPriority(pid: number | undefined): void {
  if (pid === undefined || getPriority() >= 0) return;
  try {
    setPriority(pid, 0);
  } catch {
    // The tool may have changed its user already. It only runs sooner then.
  }
}

/** The tool's children hold its pipes open, so killing only the tool would never produce the `close` event. */
function killGroup(pid: number | undefined): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

/** Like `runTool`, but throws the error of `toolFailed` on a non-zero exit code. */
export async function runToolOrThrow(
  context: HostContext,
  command: readonly string[],
  options: RunToolOptions = {},
): Promise<string> {
  const result = await runTool(context, command, options);
  if (result.exitCode !== 0) throw toolFailed(command[0] ?? "?", result.errorOutput || result.output);
  return result.output;
}

/** nsenter, ip and sh report a missing tool by exit code 127 or an error message, not by ENOENT. */
function isMissingUnderPrefix(
  context: HostContext,
  tool: string,
  exitCode: number | null,
  errorOutput: string,
): boolean {
  if ((context.commandPrefix ?? []).length === 0) return false;
  return exitCode === 127 || (exitCode !== 0 && errorOutput.includes(`failed to execute ${tool}`));
}
