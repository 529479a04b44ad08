import { spawn } from "node:child_process";
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import path from "node:path";
import { setImmediate as yieldToEventLoop, setTimeout as delay } from "node:timers/promises";
import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { toolCommand, toolEnvironment, toolMissing } from "../tools/run-tool.ts";
import type { ManagedService, ServiceState } from "./managed-service.ts";
import { readPidFile, removePidFile } from "./pid-file.ts";
import { START_SERVICE_SCRIPT } from "../scripts.embedded.ts";
import { isGroupRunning, isRunning, type ProcessIdentity } from "./process-table.ts";
import { ProcessWatch } from "./process-watch.ts";

export interface CommandServiceOptions {
  /** The command line, run by `/bin/sh -c`. */
  readonly command: string;
  /** Identifies the service's process, so that a restarted node can adopt it. The directory must belong to root. */
  readonly pidFile: string;
  /** The file to which the service's output is appended. Without it, the output is discarded. */
  readonly logFile?: string;
  /** Variables that are added to this process's environment. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** If opening the log fails with one of these errors, the service still runs and its output is discarded. */
const DISK_FAULTS: ReadonlySet<string | undefined> = new Set(["EROFS", "ENOSPC", "EDQUOT", "EIO"]);
const START_LIMIT_MS = 2_000;
const POLL_MS = 10;
/** Polling for a process group's exit starts fast, because most exit at once, and backs off to this interval. */
const SLOWEST_POLL_MS = 100;
const KILL_LIMIT_US = 5_000_000;

/**
 * Runs a command in its own session and process group. It outlives this process, and the next one adopts it by its pid
 * file.
 */
export function createCommandService(context: HostContext, options: CommandServiceOptions): ManagedService {
  return new CommandService(context, options);
}

class CommandService implements ManagedService {
  readonly #context: HostContext;
  readonly #options: CommandServiceOptions;
  readonly #listeners = new Set<() => void>();
  readonly #watch: ProcessWatch;
  /** How the service ended; null while it runs, or if an earlier incarnation started it. */
  #ending: string | null = null;

  constructor(context: HostContext, options: CommandServiceOptions) {
    this.#context = context;
    this.#options = options;
    this.#watch = new ProcessWatch(() => {
      for (const listener of [...this.#listeners]) listener();
    });
  }

  async start(): Promise<void> {
    const recorded = readPidFile(this.#options.pidFile);
    if (recorded !== undefined) {
      if (isRunning(recorded)) {
        this.#watch.watch(recorded);
        return;
      }
      // Processes left over in the old group would still hold the ports.
      await this.#endGroup(recorded, 0);
    }
    removePidFile(this.#options.pidFile);
    await this.#spawn();
  }

  async stop(graceUs: number): Promise<void> {
    const recorded = readPidFile(this.#options.pidFile);
    this.#watch.watch(undefined);
    if (recorded !== undefined) await this.#endGroup(recorded, graceUs);
    removePidFile(this.#options.pidFile);
  }

  async inspect(): Promise<ServiceState> {
    const recorded = readPidFile(this.#options.pidFile);
    if (recorded === undefined) return { kind: "stopped" };
    if (isRunning(recorded)) {
      this.#watch.watch(recorded);
      return { kind: "running", pid: recorded.pid };
    }
    return { kind: "failed", message: `it ${this.#ending ?? "ended"} (${this.#options.command})` };
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.#watch.watch(undefined);
  }

  async #spawn(): Promise<void> {
    const { command, pidFile, logFile, environment } = this.#options;
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_APPEND | constants.O_NOFOLLOW;
    const log = await open(logFile ?? "/dev/null", flags, 0o640).catch((error: NodeJS.ErrnoException) => {
      if (DISK_FAULTS.has(error.code)) return open("/dev/null", "a");
      throw startFailed(command, `its log ${logFile ?? "/dev/null"} cannot be opened`, error);
    });
    try {
      const script = ["sh", "-c", START_SERVICE_SCRIPT, "sh", pidFile, command];
      const [file, rest] = toolCommand(this.#context, script);
      const child = spawn(file, rest, {
        detached: true,
        stdio: ["ignore", log.fd, log.fd],
        env: { ...toolEnvironment(), ...environment },
      });
      this.#ending = null;
      let over = "";
      child.once("error", (error: NodeJS.ErrnoException) => {
        over = error.code === "ENOENT" ? "missing" : error.message;
      });
      child.once("exit", (exitCode, signal) => {
        over = `it ended at once (${signal ?? `exit ${exitCode ?? "?"}`})`;
        this.#ending = signal === null ? `ended with exit code ${exitCode}` : `was killed by ${signal}`;
      });
      child.unref();
      this.#watch.watch(await this.#waitForPidFile(() => over, file), child);
    } finally {
      await log.close();
    }
  }

  /** Waits until the started shell has written the pid file, which takes a few milliseconds. */
  async #waitForPidFile(over: () => string, file: string): Promise<ProcessIdentity> {
    const { command, pidFile } = this.#options;
    const endUs = this.#context.nowUs() + START_LIMIT_MS * 1_000;
    for (;;) {
      const process = readPidFile(pidFile);
      // The start succeeded even if the process has already exited; `inspect` reports that.
      if (process !== undefined) return process;
      if (over() === "missing") throw toolMissing(file);
      if (over() !== "")
        throw startFailed(command, `${over()}, before it could write ${path.dirname(pidFile)}`);
      if (this.#context.nowUs() >= endUs)
        throw startFailed(command, `no ${pidFile} within ${START_LIMIT_MS} ms`);
      await delay(POLL_MS);
    }
  }

  /**
   * Resolves when no process of the group is running. Processes that left the group, such as daemons, are not tracked.
   */
  async #endGroup(leader: ProcessIdentity, graceUs: number): Promise<void> {
    const startUs = this.#context.nowUs();
    let signal: NodeJS.Signals = "SIGTERM";
    let signalled = false;
    let pauseMs = POLL_MS;
    while (isGroupRunning(leader, pauseMs === SLOWEST_POLL_MS)) {
      const waitedUs = this.#context.nowUs() - startUs;
      if (waitedUs >= graceUs && signal === "SIGTERM") {
        signal = "SIGKILL";
      }
      // SIGKILL is repeated, because a process may have been forked just as the signal was sent.
      if (!signalled || signal === "SIGKILL") signalGroup(leader.pid, signal);
      signalled = true;
      if (waitedUs >= graceUs + KILL_LIMIT_US) {
        throw new QuorateError(
          "SERVICE_FAILED",
          `The managed service (process group ${leader.pid}) does not end, not even after SIGKILL.`,
          "It probably waits for a disk or network storage: see ps -o pid,stat,wchan,cmd.",
        );
      }
      await delay(pauseMs);
      // Timers run before I/O events. Yielding lets Node reap an exited child, which would otherwise count as running.
      await yieldToEventLoop();
      pauseMs = Math.min(pauseMs * 2, SLOWEST_POLL_MS);
    }
  }
}

function signalGroup(processGroup: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-processGroup, signal);
  } catch {
    // The group has already exited.
  }
}

function startFailed(command: string, message: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "SERVICE_FAILED",
    `The managed service "${command}" did not start: ${message}.`,
    "Run the command by hand, and check that the run and log directories exist and belong to root.",
    { cause },
  );
}
