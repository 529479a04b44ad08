/** Sends SCSI-3 reservation commands over one path, with sg3-utils. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, toolFailed } from "../../tools/run-tool.ts";
import { KeyedQueue, runOnSan, runOnSanOrThrow } from "./san-tool.ts";

const TIMEOUT_MS = 10_000;
/** A preempt and a LUN reset wait for the writes that the array is working on. */
const ABORT_TIMEOUT_MS = 60_000;
const EXIT_CONFLICT = 24;
/**
 * The exit codes by which a LUN asks for a command again: unit attention, aborted command, busy, task set full and task
 * aborted. Another host's reset causes them. The kernel repeats its own commands then, but not those of a tool.
 */
const EXITS_TO_REPEAT: ReadonlySet<number> = new Set([6, 11, 26, 27, 29]);
/** Several unit attentions may be queued, and each fails one command. */
const MAX_REPEATS = 8;
/** Write Exclusive, All Registrants: every registered path may write, and the reservation outlives any one of them. */
const TYPE = "--prout-type=7";

/** `other` is a type that Quorate does not use, and so another program's. */
export type Reservation = "none" | "all-registrants" | "other";

export function parseKeys(output: string): string[] {
  if (!/registered reservation key/.test(output))
    throw toolFailed("sg_persist", `printed no keys: ${output}`);
  return [...output.matchAll(/^\s+(0x[0-9a-f]+)\s*$/gm)].map(([, key = ""]) => key).sort();
}

export function parseReservation(output: string): Reservation {
  if (/there is NO reservation held/.test(output)) return "none";
  return /type: Write Exclusive, all registrants/.test(output) ? "all-registrants" : "other";
}

/** `output` is the control mode page, one hexadecimal byte in each line. */
function parseTas(output: string): boolean | null {
  const [code = 0, , , , , flags] = output
    .trim()
    .split(/\s+/)
    .map((byte) => Number.parseInt(byte, 16));
  return (code & 0x3f) !== 0x0a || flags === undefined ? null : (flags & 0x40) !== 0;
}

/** The methods that change something return false on a reservation conflict. All throw QuorateError. */
export class ScsiCommands {
  readonly #host: HostContext;
  readonly #lockFile: string;
  readonly #resets = new KeyedQueue();

  constructor(host: HostContext, lockFile: string) {
    this.#host = host;
    this.#lockFile = lockFile;
  }

  /** Resolves when no registration is under way, not even one of a process that has crashed since. */
  async awaitRegistrations(): Promise<void> {
    if (existsSync(this.#lockFile))
      await runOnSanOrThrow(this.#host, ["flock", this.#lockFile, "true"], TIMEOUT_MS);
  }

  /** A key is listed once for each path that is registered with it. */
  async readKeys(device: string): Promise<string[]> {
    return parseKeys(await this.#read(device, "--read-keys"));
  }

  async readReservation(device: string): Promise<Reservation> {
    return parseReservation(await this.#read(device, "--read-reservation"));
  }

  /** Whether the array keeps the LUN's keys and reservation through a power loss. */
  async isPersistent(device: string): Promise<boolean> {
    return /\(PTPL_A\): 1/.test(await this.#read(device, "--report-capabilities"));
  }

  /** Whether the array answers the commands of other hosts that a reset aborts: the bit TAS. Null if it does not say. */
  async answersAborted(device: string): Promise<boolean | null> {
    const command = ["sg_modes", "--dbd", "--page=0x0a", "-R", device];
    const { exitCode, output } = await this.#repeated(command, TIMEOUT_MS, runOnSan);
    return exitCode === 0 ? parseTas(output) : null;
  }

  /**
   * Registers a path that has no key. Unlike the other commands, this one could undo a fence if it arrived after the guests
   * were resumed. So it is waited for however long it takes, and holds a lock for as long as it lives.
   */
  register(device: string, key: string): Promise<boolean> {
    mkdirSync(dirname(this.#lockFile), { recursive: true });
    // Anyone who can open the file can hold the lock.
    writeFileSync(this.#lockFile, "", { mode: 0o600 });
    const locked: typeof runOnSan = (host, command, timeoutMs) =>
      runTool(host, ["flock", "--shared", "--no-fork", this.#lockFile, ...command], { timeoutMs });
    return this.#change(device, ["--register", `--param-sark=${key}`, "--param-aptpl"], TIMEOUT_MS, locked);
  }

  /** The array does this only if the path still has the key `old`, so it cannot undo a preempt. */
  replaceKey(device: string, old: string, key: string): Promise<boolean> {
    return this.#change(device, ["--register", `--param-rk=${old}`, `--param-sark=${key}`, "--param-aptpl"]);
  }

  hasKey(device: string, key: string): Promise<boolean> {
    return this.replaceKey(device, key, key);
  }

  unregister(device: string, key: string): Promise<boolean> {
    return this.replaceKey(device, key, "0");
  }

  reserve(device: string, key: string): Promise<boolean> {
    return this.#change(device, ["--reserve", `--param-rk=${key}`, TYPE]);
  }

  preemptAndAbort(device: string, key: string, victim: string): Promise<boolean> {
    const options = ["--preempt-abort", `--param-rk=${key}`, `--param-sark=${victim}`, TYPE];
    return this.#change(device, options, ABORT_TIMEOUT_MS);
  }

  /** Removes the reservation and every key. */
  clear(device: string, key: string): Promise<boolean> {
    return this.#change(device, ["--clear", `--param-rk=${key}`]);
  }

  /** Returns once every command that the LUN had accepted has ended. It never escalates to the target or the bus. */
  async resetLun(device: string): Promise<void> {
    // The kernel refuses a reset while it sends another one over the same connection.
    await this.#resets.run("all", () =>
      runOnSanOrThrow(this.#host, ["sg_reset", "--no-esc", "--device", device], ABORT_TIMEOUT_MS),
    );
  }

  async #read(device: string, action: string): Promise<string> {
    const { exitCode, output, errorOutput } = await this.#send(
      device,
      ["--in", action],
      TIMEOUT_MS,
      runOnSan,
    );
    if (exitCode !== 0) throw toolFailed("sg_persist", `${device}: ${errorOutput || output}`);
    return output;
  }

  async #change(device: string, options: readonly string[], timeoutMs = TIMEOUT_MS, run = runOnSan) {
    const { exitCode, output, errorOutput } = await this.#send(device, ["--out", ...options], timeoutMs, run);
    if (exitCode === 0 || exitCode === EXIT_CONFLICT) return exitCode === 0;
    throw toolFailed("sg_persist", `${device}: ${errorOutput || output}`);
  }

  #send(device: string, options: readonly string[], timeoutMs: number, run: typeof runOnSan) {
    // Closing a device that was open for writing would make udev probe it.
    return this.#repeated(["sg_persist", "--no-inquiry", "--readonly", ...options, device], timeoutMs, run);
  }

  async #repeated(command: readonly string[], timeoutMs: number, run: typeof runOnSan) {
    for (let repeats = 0; ; repeats += 1) {
      const result = await run(this.#host, command, timeoutMs);
      if (!EXITS_TO_REPEAT.has(result.exitCode) || repeats === MAX_REPEATS) return result;
    }
  }
}
