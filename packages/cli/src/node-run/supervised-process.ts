import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, fstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { join } from "node:path";
import {
  identifyProcess,
  isAlive,
  isGone,
  type ProcessIdentity,
  pidFilePath,
  readPidFile,
  SUCCESSOR_VARIABLE,
  SUCCESSOR_WAITS,
  type SuccessorTurn,
  writePidFile,
} from "@quorate/runtime";
import { BUILD_VARIABLE, buildOf } from "./build.ts";
import { lastWordsOrWhyNone, openLog } from "./log-file.ts";
import type { Program } from "./programs.ts";

/** Waits before the first, second … restart in a row; the first is at once. */
export const RESTART_DELAYS_MS = [0, 100, 300, 1000, 3000] as const;
/** Who lived so long starts again with the first wait. */
const SETTLED_MS = 10_000;
/** A successor that has not loaded its program by then never will. */
const LOAD_LIMIT_MS = 300_000;
/** A predecessor that has not told what it has to tell by then is ended all the same. */
const LAST_WORDS_LIMIT_MS = 500;
const GONE_POLL_MS = 2;
const LOADING_NICENESS = 0;

export interface ProcessObserver {
  /** `previous` is null for the first start. */
  started(name: string, process: ProcessIdentity, previous: number | null): void;
  adopted(name: string, process: ProcessIdentity): void;
  renewed(name: string, process: ProcessIdentity, previous: number): void;
  ended(name: string, pid: number, how: string, restartInMs: number): void;
}

/** A process that has loaded its program and waits until another one is gone. */
export interface Successor {
  before: ProcessIdentity;
  child: ChildProcess;
  /** From now on it is not ended with the rest of those that wait. */
  keep(): void;
}

/**
 * One process that has to run: adopted if it already does, else started; started again when it ends. It is in a
 * session of its own with its output in a file, so it outlives us; whoever comes next adopts it by its pid file.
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
  /** Where the log began to be the running process's. */
  #logFrom = 0;
  #failures = 0;
  #timer: NodeJS.Timeout | undefined;
  #stopping = false;
  /** The running process is being ended for another one: its end is no news. */
  #isChanging = false;
  #onEnd: (() => void) | undefined;

  constructor(program: Program, places: { runDir: string; stateDir: string }, observer: ProcessObserver) {
    this.program = program;
    this.logFile = join(places.stateDir, "log", `${program.name}.log`);
    this.#pidFile = pidFilePath(places.runDir, program.name);
    this.#observer = observer;
  }

  get current(): ProcessIdentity | null {
    return this.#current;
  }

  /** True while its end can only be seen by looking (`poll`): it is nobody's child any more. */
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

  /** Looks whether an adopted process is still there. */
  poll(): void {
    if (this.#isChanging || !this.needsPolling || this.#current === null) return;
    if (!isAlive(this.#current)) this.#ended("ended");
  }

  /**
   * Starts who is to take the place of the running process: it loads its program and waits. `signal` ends it, as long as its
   * turn has not come. Null: there is nobody to succeed, or the program has no successors. Throws when it does not load.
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
   * Puts a new process in the place of the running one: `successor`, which begins when that is surely gone. No two act at any
   * time.
   */
  async renew(successor: Successor | null): Promise<void> {
    const before = this.#current;
    if (before === null) return;
    // It may have ended by itself meanwhile, and was started again from the same program as the successor.
    if (this.#stopping || (successor !== null && successor.before !== before)) {
      successor?.child.kill("SIGKILL");
      return;
    }
    successor?.keep();
    this.#isChanging = true;
    this.#signal(before, successor === null ? "SIGTERM" : "SIGUSR2");
    await this.#untilGone(before);
    this.#isChanging = false;
    this.#child = null;
    this.#current = null;
    this.#failures = 0;
    const taken = successor === null ? this.#take(this.#launch(false)) : this.#promote(successor, before);
    if (taken !== null) this.#observer.renewed(this.program.name, taken, before.pid);
  }

  #promote(successor: Successor, after: ProcessIdentity): ProcessIdentity | null {
    const { child } = successor;
    successor.keep();
    if (child.pid !== undefined) setUrgency(child.pid, getPriority());
    const taken = this.#take(child);
    const turn: SuccessorTurn = { after };
    if (taken !== null) child.send(turn);
    return taken;
  }

  async #untilGone(process: ProcessIdentity): Promise<void> {
    const killAtMs = performance.now() + LAST_WORDS_LIMIT_MS;
    while (!isGone(process)) {
      if (performance.now() > killAtMs) this.#signal(process, "SIGKILL");
      await new Promise((resolve) => setTimeout(resolve, GONE_POLL_MS));
    }
  }

  /** Resolves with a process that has loaded its program and waits. */
  #load(signal: AbortSignal): Promise<ChildProcess> {
    const from = this.#logFrom;
    const child = this.#launch(true);
    // Nobody waits for it yet, and the guests of a busy host have work to do.
    if (child.pid !== undefined) setUrgency(child.pid, LOADING_NICENESS);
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
        const words = lastWordsOrWhyNone(this.logFile, logFrom);
        end(`${by === null ? `exit ${code}` : `killed by ${by}`}${words === "" ? "" : `: ${words}`}`);
      };
      const heard = (message: unknown) => {
        if (message !== SUCCESSOR_WAITS) return;
        settle();
        this.#logFrom = logFrom;
        resolve(child);
      };
      const settle = () => {
        clearTimeout(limit);
        signal.removeEventListener("abort", broken);
        child.off("error", failed).off("exit", exited).off("message", heard);
        // Its end while it loads is told above; a later error of the channel means that it has ended.
        child.on("error", () => undefined);
      };
      child.once("error", failed).once("exit", exited).on("message", heard);
      signal.addEventListener("abort", broken, { once: true });
      if (signal.aborted) broken();
    });
  }

  /** SIGTERM, after `limitMs` SIGKILL; resolves when it is gone. */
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
      // It ended in between.
    }
  }

  #spawn(): void {
    const [standby, previous] = [this.#standby, this.#previous];
    const canPromote = standby !== null && previous !== null && isGone(previous);
    if (canPromote) this.#standby = null;
    const taken = canPromote ? this.#promote(standby, previous) : this.#take(this.#launch(false));
    if (taken !== null) this.#observer.started(this.program.name, taken, previous?.pid ?? null);
  }

  /** Starts the program; a successor waits when it is loaded, and is nobody yet. */
  #launch(isSuccessor: boolean): ChildProcess {
    const { command, args, environment } = this.program;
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

  /** From now on this is the process, and its end is noticed; null when there is none. */
  #take(child: ChildProcess): ProcessIdentity | null {
    this.#startedMs = performance.now();
    const exited = (code: number | null, signal: string | null) => {
      if (this.#child === child && !this.#isChanging)
        this.#ended(signal === null ? `exit ${code}` : `killed by ${signal}`);
    };
    child.once("error", (error) => {
      if (child.pid === undefined) this.#ended(error.message);
    });
    child.once("exit", exited);
    if (child.pid === undefined) return null;
    // A successor may have ended while it waited.
    if (child.exitCode !== null || child.signalCode !== null)
      setImmediate(() => exited(child.exitCode, child.signalCode));
    const identity = identifyProcess(child.pid) ?? { pid: child.pid, startTime: "0" };
    this.#child = child;
    this.#current = identity;
    this.#writePidFile(identity);
    if (this.program.urgent) prefer(identity.pid);
    if (this.program.timerSlackUs !== undefined) setTimerSlack(identity.pid, this.program.timerSlackUs);
    return identity;
  }

  #writePidFile(identity: ProcessIdentity): void {
    writePidFile(this.#pidFile, identity);
  }

  #ended(how: string): void {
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
    const words = how.startsWith("exit") ? lastWordsOrWhyNone(this.logFile, this.#logFrom) : "";
    this.#observer.ended(this.program.name, pid, words === "" ? how : `${how}: ${words}`, delayMs);
    if (delayMs === 0) this.#spawn();
    else this.#timer = setTimeout(() => this.#spawn(), delayMs);
  }
}

/** Of the process with all of its threads: the kernel counts each for itself. */
function setUrgency(pid: number, niceness: number): void {
  try {
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), niceness);
  } catch {
    // A wish; refused in some containers.
  }
}

/** The first thread first: those that it starts from then on inherit it, and the others are listed by then. */
function setTimerSlack(pid: number, slackUs: number): void {
  try {
    const set = (thread: number | string) =>
      writeFileSync(`/proc/${thread}/timerslack_ns`, String(slackUs * 1000));
    set(pid);
    for (const thread of readdirSync(`/proc/${pid}/task`)) set(thread);
  } catch {
    // A wish; refused in some containers.
  }
}

/**
 * The scheduler gives each session its own share (autogroup); this one is to be served before others when the
 * cores are busy. A wish: in a container it may be refused.
 */
function prefer(pid: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, "-10");
  } catch {
    // No autogroups, or not allowed.
  }
}

/**
 * The processes of these programs that run already, by program name: those of the pid files, and those that are
 * known by their arguments because the supervisor was killed before it wrote the file.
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
      // A successor that still waits has the same arguments, and is younger.
      const other = found.get(name);
      if (other === undefined || Number(running.startTime) < Number(other.startTime))
        found.set(name, running);
    } catch {
      // It ended while we looked.
    }
  }
  return found;
}
