import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, fstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { join } from "node:path";
import { poll } from "@quorate/contracts/jobs";
import {
  identifyProcess,
  isAlive,
  isGone,
  type ProcessIdentity,
  pidFilePath,
  readPidFile,
  SUCCESSOR_VARIABLE,
  SUCCESSOR_READY,
  type TakeoverMessage,
  writePidFile,
} from "@quorate/runtime";
import { BUILD_VARIABLE, buildOf } from "./build.ts";
import { exitMessage, openLog } from "./log-file.ts";
import type { Program } from "./programs.ts";

/** The delays before consecutive restarts. The first restart is immediate. */
export const RESTART_DELAYS_MS = [0, 100, 300, 1000, 3000] as const;
/** A process that has run this long resets the restart back-off. */
const SETTLED_MS = 10_000;
/** A successor that has not loaded its program by then never will. */
const LOAD_LIMIT_MS = 300_000;
/** A predecessor gets this long to flush its last messages, and is then killed. */
const EXIT_LIMIT_MS = 500;
const GONE_POLL_MS = 2;
const LOADING_NICENESS = 0;

export interface ProcessObserver {
  /** `previous` is null for the first start. */
  started(name: string, process: ProcessIdentity, previous: number | null): void;
  adopted(name: string, process: ProcessIdentity): void;
  renewed(name: string, process: ProcessIdentity, previous: number): void;
  ended(name: string, pid: number, how: string, restartInMs: number, signal: string | null): void;
}

/** A process that has loaded its program and waits for its predecessor to exit. */
export interface Successor {
  before: ProcessIdentity;
  child: ChildProcess;
  /** Detaches the successor from the abort signal, so that it is not killed with the unused ones. */
  keep(): void;
}

/**
 * Keeps one process running: adopts or starts it, and restarts it when it exits. The process has its own session and
 * logs to a file, so it outlives the supervisor. The next supervisor adopts it through its pid file.
 */
export class SupervisedProcess {
  readonly program: Program;
  readonly logFile: string;
  readonly #pidFile: string;
  readonly #observer: ProcessObserver;
  #current: ProcessIdentity | null = null;
  #child: ChildProcess | null = null;
  #standby: Successor | null = null;
  #previous: ProcessIdentity | null = null;
  #startedMs = 0;
  /** The offset in the log at which the running process's output starts. */
  #logFrom = 0;
  #failures = 0;
  #timer: NodeJS.Timeout | undefined;
  #stopping = false;
  /** True while the running process is being replaced. Its exit is then expected. */
  #isReplacing = false;
  #onEnd: (() => void) | undefined;

  constructor(program: Program, paths: { runDir: string; stateDir: string }, observer: ProcessObserver) {
    this.program = program;
    this.logFile = join(paths.stateDir, "log", `${program.name}.log`);
    this.#pidFile = pidFilePath(paths.runDir, program.name);
    this.#observer = observer;
  }

  get current(): ProcessIdentity | null {
    return this.#current;
  }

  /** True for an adopted process. It is not a child of this supervisor, so only `poll` can detect its exit. */
  get needsPolling(): boolean {
    return this.#current !== null && this.#child === null;
  }

  /** Adopts `running`, or starts a process. */
  start(running: ProcessIdentity | null): void {
    if (running === null) {
      this.#spawn();
      return;
    }
    this.#current = running;
    this.#startedMs = performance.now();
    this.#writePidFile(running);
    this.#observer.adopted(this.program.name, running);
  }

  /** Checks whether an adopted process is still alive. */
  poll(): void {
    if (this.#isReplacing || !this.needsPolling || this.#current === null) return;
    if (!isAlive(this.#current)) this.#ended("ended");
  }

  /**
   * Starts a successor, which loads its program and waits. `signal` kills it unless it has been promoted. Returns null
   * if no process is running or the program does not support successors. Throws if the successor fails to load.
   */
  async load(signal: AbortSignal): Promise<Successor | null> {
    const before = this.#current;
    if (before === null || !this.program.hasSuccessors) return null;
    const child = await this.#load(signal);
    const abandon = () => child.kill("SIGKILL");
    signal.addEventListener("abort", abandon, { once: true });
    return { before, child, keep: () => signal.removeEventListener("abort", abandon) };
  }

  /** Makes sure that a successor waits to take over if the running process dies. Throws as `load`. */
  async loadStandby(signal: AbortSignal): Promise<void> {
    if (this.#standby !== null) return;
    const standby = await this.load(signal);
    if (standby === null) return;
    this.#standby = standby;
    standby.child.once("exit", () => {
      standby.keep();
      if (this.#standby === standby) this.#standby = null;
    });
  }

  endStandby(): void {
    this.#standby?.child.kill("SIGKILL");
    this.#standby = null;
  }

  /**
   * Replaces the running process with `successor`, or with a new process if that is null. The new one begins only after
   * the old one has exited, so the two are never active together.
   */
  async replace(successor: Successor | null): Promise<void> {
    const before = this.#current;
    if (before === null) return;
    // The process may have exited meanwhile. It was then restarted from the same build as the successor, which is not
    // needed.
    if (this.#stopping || (successor !== null && successor.before !== before)) {
      successor?.child.kill("SIGKILL");
      return;
    }
    successor?.keep();
    this.#isReplacing = true;
    this.#signal(before, successor === null ? "SIGTERM" : "SIGUSR2");
    await this.#untilGone(before);
    this.#isReplacing = false;
    this.#child = null;
    this.#current = null;
    this.#failures = 0;
    const taken = successor === null ? this.#take(this.#launch(false)) : this.#promote(successor, before);
    if (taken !== null) this.#observer.renewed(this.program.name, taken, before.pid);
  }

  #promote(successor: Successor, after: ProcessIdentity): ProcessIdentity | null {
    const { child } = successor;
    successor.keep();
    if (child.pid !== undefined) setNiceness(child.pid, getPriority());
    const taken = this.#take(child);
    const handoff: TakeoverMessage = { after };
    if (taken !== null) child.send(handoff);
    return taken;
  }

  async #untilGone(process: ProcessIdentity): Promise<void> {
    while (!(await poll(() => isGone(process), { everyMs: GONE_POLL_MS, limitMs: EXIT_LIMIT_MS })))
      this.#signal(process, "SIGKILL");
  }

  /** Resolves with a process that has loaded its program and waits. */
  #load(signal: AbortSignal): Promise<ChildProcess> {
    const from = this.#logFrom;
    const child = this.#launch(true);
    // Loading is not urgent, and should not take CPU from the VMs of a busy host.
    if (child.pid !== undefined) setNiceness(child.pid, LOADING_NICENESS);
    const logFrom = this.#logFrom;
    this.#logFrom = from;
    return new Promise((resolve, reject) => {
      const end = (why: string) => {
        settle();
        child.kill("SIGKILL");
        reject(new Error(why));
      };
      const broken = () => end("it was interrupted");
      const limit = setTimeout(() => end("it did not start in time"), LOAD_LIMIT_MS);
      const failed = (error: Error) => end(error.message);
      const exited = (code: number | null, by: string | null) => {
        const lastMessage = exitMessage(this.logFile, logFrom);
        end(
          `${by === null ? `exit ${code}` : `killed by ${by}`}${lastMessage === "" ? "" : `: ${lastMessage}`}`,
        );
      };
      const heard = (message: unknown) => {
        if (message !== SUCCESSOR_READY) return;
        settle();
        this.#logFrom = logFrom;
        resolve(child);
      };
      const settle = () => {
        clearTimeout(limit);
        signal.removeEventListener("abort", broken);
        child.off("error", failed).off("exit", exited).off("message", heard);
        // An exit during loading is reported above. A later error on the IPC channel only means that the child has
        // exited.
        child.on("error", () => undefined);
      };
      child.once("error", failed).once("exit", exited).on("message", heard);
      signal.addEventListener("abort", broken, { once: true });
      if (signal.aborted) broken();
    });
  }

  /** Sends SIGTERM, and SIGKILL after `limitMs`. Resolves when the process has exited. */
  async stop(limitMs: number): Promise<void> {
    this.#stopping = true;
    clearTimeout(this.#timer);
    this.endStandby();
    const target = this.#current;
    if (target === null) return;
    const gone = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    this.#signal(target, "SIGTERM");
    const limit = setTimeout(() => this.#signal(target, "SIGKILL"), limitMs);
    const poll = setInterval(() => this.poll(), 20);
    await gone;
    clearTimeout(limit);
    clearInterval(poll);
    rmSync(this.#pidFile, { force: true });
  }

  #signal(target: ProcessIdentity, signal: NodeJS.Signals): void {
    if (!isAlive(target)) return;
    try {
      process.kill(target.pid, signal);
    } catch {
      // The process exited after the check.
    }
  }

  #spawn(): void {
    const [standby, previous] = [this.#standby, this.#previous];
    const canPromote = standby !== null && previous !== null && isGone(previous);
    if (canPromote) this.#standby = null;
    const taken = canPromote ? this.#promote(standby, previous) : this.#take(this.#launch(false));
    if (taken !== null) this.#observer.started(this.program.name, taken, previous?.pid ?? null);
  }

  /** Spawns the program, without making it the current process. A successor waits once it has loaded. */
  #launch(isSuccessor: boolean): ChildProcess {
    const { prefix = [], environment } = this.program;
    const [command = "", ...args] = [...prefix, this.program.command, ...this.program.args];
    const log = openLog(this.logFile);
    this.#logFrom = fstatSync(log).size;
    const child = spawn(command, args, {
      detached: true,
      stdio: ["ignore", log, log, ...(isSuccessor ? (["ipc"] as const) : [])],
      env: {
        ...process.env,
        ...environment,
        [BUILD_VARIABLE]: buildOf(this.program),
        ...(isSuccessor ? { [SUCCESSOR_VARIABLE]: "1" } : {}),
      },
    });
    closeSync(log);
    return child;
  }

  /** Makes the child the current process and watches for its exit. Returns null if it could not be spawned. */
  #take(child: ChildProcess): ProcessIdentity | null {
    this.#startedMs = performance.now();
    const exited = (code: number | null, signal: string | null) => {
      if (this.#child === child && !this.#isReplacing)
        this.#ended(signal === null ? `exit ${code}` : `killed by ${signal}`, { signal });
    };
    child.once("error", (error) => {
      if (child.pid === undefined) this.#ended(error.message);
    });
    child.once("exit", exited);
    if (child.pid === undefined) return null;
    // A successor may have exited while it waited.
    if (child.exitCode !== null || child.signalCode !== null)
      setImmediate(() => exited(child.exitCode, child.signalCode));
    const identity = identifyProcess(child.pid) ?? { pid: child.pid, startTime: "0" };
    this.#child = child;
    this.#current = identity;
    this.#writePidFile(identity);
    if (this.program.urgent) raiseCpuShare(identity.pid);
    if (this.program.timerSlackUs !== undefined) setTimerSlack(identity.pid, this.program.timerSlackUs);
    return identity;
  }

  #writePidFile(identity: ProcessIdentity): void {
    writePidFile(this.#pidFile, identity);
  }

  /** `exit` is missing if the process could not be started, or was not a child of this one. */
  #ended(how: string, exit?: { readonly signal: string | null }): void {
    const pid = this.#current?.pid ?? 0;
    this.#previous = this.#current ?? { pid, startTime: "0" };
    this.#current = null;
    this.#child = null;
    if (this.#stopping) {
      this.#onEnd?.();
      return;
    }
    if (performance.now() - this.#startedMs > SETTLED_MS) this.#failures = 0;
    const delayMs = RESTART_DELAYS_MS[Math.min(this.#failures, RESTART_DELAYS_MS.length - 1)] ?? 0;
    this.#failures += 1;
    const lastMessage = exit?.signal === null ? exitMessage(this.logFile, this.#logFrom) : "";
    this.#observer.ended(
      this.program.name,
      pid,
      lastMessage === "" ? how : `${how}: ${lastMessage}`,
      delayMs,
      exit?.signal ?? null,
    );
    if (delayMs === 0) this.#spawn();
    else this.#timer = setTimeout(() => this.#spawn(), delayMs);
  }
}

/** Sets the niceness of all threads of a process, because Linux keeps it per thread. */
function setNiceness(pid: number, niceness: number): void {
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), niceness);
  } catch {
    // This is best effort: some containers refuse it.
  }
}

/**
 * Sets the main thread first. Threads that it starts later inherit the value, and earlier ones are in the list that is
 * read next.
 */
function setTimerSlack(pid: number, slackUs: number): void {
  try {
    const set = (thread: number | string) =>
      writeFileSync(`/proc/${thread}/timerslack_ns`, String(slackUs * 1000));
    set(pid);
    for (const thread of readdirSync(`/proc/${pid}/task`)) set(thread);
  } catch {
    // This is best effort: some containers refuse it.
  }
}

/**
 * Raises the CPU share of the process's session (its scheduler autogroup), so that it runs first when the CPUs are
 * busy. This is best effort: a container may refuse it.
 */
function raiseCpuShare(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, "-10");
  } catch {
    // The kernel has no autogroups, or the write is not permitted.
  }
}

/**
 * Finds the running processes of these programs, by program name. It uses the pid files, and falls back to matching
 * arguments in case the supervisor was killed before it wrote a file. Anybody can start a process with those, so it
 * must be root's or that of the program's own user.
 */
export function findRunning(programs: readonly Program[], runDir: string): Map<string, ProcessIdentity> {
  const found = new Map<string, ProcessIdentity>();
  const lost = new Map<string, string>();
  for (const { name, args } of programs) {
    const running = readPidFile(pidFilePath(runDir, name));
    if (running !== null) found.set(name, running);
    else lost.set(args.join("\0"), name);
  }
  for (const entry of lost.size === 0 ? [] : readdirSync("/proc")) {
    if (!/^\d+$/.test(entry)) continue;
    try {
      const commandLine = readFileSync(`/proc/${entry}/cmdline`, "utf8");
      const name = lost.get(commandLine.slice(commandLine.indexOf("\0") + 1, -1));
      const running = name === undefined ? null : identifyProcess(Number(entry));
      if (name === undefined || running === null) continue;
      const uid = Number(/^Uid:\s+(\d+)/m.exec(readFileSync(`/proc/${entry}/status`, "utf8"))?.[1]);
      if (uid !== process.getuid?.() && uid !== programs.find((each) => each.name === name)?.uid) continue;
      // A successor that still waits has the same arguments, and is younger.
      const other = found.get(name);
      if (other === undefined || Number(running.startTime) < Number(other.startTime))
        found.set(name, running);
    } catch {
      // The process exited during the scan.
    }
  }
  return found;
}
