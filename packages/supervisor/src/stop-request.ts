import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { promisify } from "node:util";
import type { Issuer } from "@quorate/contracts";
import { issuerOfProcess, type Logger } from "@quorate/runtime";

/**
 * With `restart`, only the supervisor exits. The other processes keep running until the next supervisor replaces them.
 */
export interface StopRequest {
  kind: "stop" | "restart";
  /** The signal or command that caused it, for messages. */
  by: string;
  /** Who requested it, if that can be determined. */
  issuer: Issuer | null;
}

/** If systemd does not answer in this time, the signal counts as a stop. */
const ASK_LIMIT_MS = 2000;
/** No answer costs the local VMs a shutdown, so a busy systemd gets longer for this one. */
const STATE_LIMIT_MS = 10_000;

/**
 * Waits for the first terminating signal and interprets it. SIGTERM and SIGINT mean stop, unless systemd is restarting
 * the unit. SIGUSR2 means restart, for other process managers. SIGHUP is ignored, because closing a terminal must not
 * stop a node.
 */
export async function waitForStopRequest(logger: Logger): Promise<StopRequest> {
  const signal = await new Promise<NodeJS.Signals>((resolve) => {
    for (const each of ["SIGTERM", "SIGINT", "SIGUSR2"] as const) process.once(each, resolve);
    process.on("SIGHUP", () => logger.info("SIGHUP has no effect here"));
  });
  if (signal === "SIGUSR2") return { kind: "restart", by: signal, issuer: null };
  const unit = ownUnit();
  if (signal !== "SIGTERM" || unit === null) return { kind: "stop", by: signal, issuer: null };
  // The `systemctl` client is still running, because it waits for its job to finish.
  const client = processIds().find((pid) => isStopCommand(argumentsOf(pid), unit));
  const issuer = client === undefined ? null : issuerOfProcess(client, hostname());
  try {
    const args = ["list-jobs", "--full", "--plain", "--no-legend", "--no-pager"];
    const { stdout } = await promisify(execFile)("systemctl", args, { timeout: ASK_LIMIT_MS });
    if (isRestarting(stdout, unit)) return { kind: "restart", by: `systemctl restart ${unit}`, issuer };
  } catch (error) {
    logger.warn(
      { error: String(error) },
      "systemd does not report whether this is a restart, so the node stops",
    );
  }
  return { kind: "stop", by: signal, issuer };
}

/** Whether systemd says that it only stops this unit. In doubt the host is going down, and its guests are shut down. */
export async function doesHostStayUp(): Promise<boolean> {
  if (ownUnit() === null) return false;
  // The exit code is 0 only for the state "running".
  const state = await new Promise<string>((resolve) => {
    execFile("systemctl", ["is-system-running"], { timeout: STATE_LIMIT_MS }, (_error, stdout) =>
      resolve(stdout.trim()),
    );
  });
  return ["running", "degraded", "starting"].includes(state);
}

function processIds(): number[] {
  try {
    return readdirSync("/proc").map(Number).filter(Number.isInteger);
  } catch {
    return [];
  }
}

function argumentsOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
  } catch {
    return [];
  }
}

/** Whether this is the command line of a `systemctl` that stops or restarts the unit. */
export function isStopCommand([program = "", ...args]: readonly string[], unit: string): boolean {
  if (program.split("/").at(-1) !== "systemctl") return false;
  const [verb = "", ...units] = args.filter((arg) => !arg.startsWith("-"));
  return (
    /^(?:stop|kill|(?:try-|reload-or-|try-reload-or-)?restart|isolate)$/.test(verb) &&
    units.some((name) => name === unit || `${name}.service` === unit || name.endsWith(".target"))
  );
}

/** Returns the systemd unit of this process, or null if systemd did not start it. */
export function ownUnit(): string | null {
  if (process.env["INVOCATION_ID"] === undefined) return null;
  try {
    return unitOf(readFileSync("/proc/self/cgroup", "utf8"));
  } catch {
    return null;
  }
}

/**
 * Returns the service that a control group belongs to. Returns null in a terminal, in a container, or without systemd.
 */
export function unitOf(cgroup: string): string | null {
  // cgroup v2 has the line "0::", and v1 has one with "name=systemd". A host may have both and use only one.
  const paths = [...cgroup.matchAll(/^(?:0:|\d+:name=systemd):(.*)$/gm)].map(([, path = ""]) => path);
  return paths.flatMap((path) => path.split("/")).findLast((part) => part.endsWith(".service")) ?? null;
}

/**
 * Parses `systemctl list-jobs` (id, unit, type, state). The job keeps the type "restart" until this process has exited.
 */
export function isRestarting(jobs: string, unit: string): boolean {
  return jobs.split("\n").some((line) => {
    const [, name, type] = line.trim().split(/\s+/);
    return name === unit && type === "restart";
  });
}
