import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeSync,
} from "node:fs";
import { basename, join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";
import type { Watchdog } from "./watchdog.ts";

export interface RealWatchdogOptions {
  /** The path of the character device. */
  readonly device: string;
  /** Whether the kernel's software watchdog is acceptable. */
  readonly softdog: boolean;
  /** Where sysfs is mounted. Tests name a directory of their own. */
  readonly sysfs?: string;
}

/** The legacy device number of `/dev/watchdog`, which is an alias for the first watchdog. */
const FIRST_MAJOR = 10;
const FIRST_MINOR = 130;
/**
 * With this flag in wdctl's output, the watchdog stops only if "V" is written before the close, not when its process
 * exits.
 */
const MAGIC_CLOSE = /^MAGICCLOSE /m;
const SOFTDOG = "Software Watchdog";
/**
 * Intel's chipsets reset the host at the second expiry of this timer, unless the firmware handles the first. If the
 * firmware describes it in an ACPI table, Linux drives it with `wdat_wdt` instead of `iTCO_wdt`.
 */
const INTEL_TCO = ["iTCO_wdt", "wdat_wdt"];

/**
 * Drives a Linux watchdog. See the kernel's Documentation/watchdog/watchdog-api.rst and
 * ABI/testing/sysfs-class-watchdog.
 */
export function createRealWatchdog(context: HostContext, options: RealWatchdogOptions): Watchdog {
  return new RealWatchdog(context, options);
}

interface Facts {
  readonly identity: string;
  readonly isActive: boolean;
  readonly timeoutMs: number;
  /** This long before the timeout the driver raises an interrupt, at which HPE's driver panics. Zero if it raises none. */
  readonly pretimeoutMs: number;
  readonly noWayOut: boolean;
}

class RealWatchdog implements Watchdog {
  readonly #context: HostContext;
  readonly #options: RealWatchdogOptions;
  #file: number | null = null;

  constructor(context: HostContext, options: RealWatchdogOptions) {
    this.#context = context;
    this.#options = options;
  }

  problem(): QuorateError | null {
    if (this.#file !== null) return null;
    try {
      this.#assertSuitable(this.#read());
      return null;
    } catch (error) {
      if (error instanceof QuorateError) return error;
      throw error;
    }
  }

  async adopt(): Promise<number | null> {
    if (this.#file === null) {
      // A missing device is not running. A running one is adopted without suitability checks, because it resets the
      // host unless it is fed.
      if (!this.#exists() || !this.#read().isActive) return null;
      this.#file = this.#open();
    }
    this.feed();
    return this.#read().timeoutMs;
  }

  async arm(timeoutMs: number): Promise<number> {
    const { device } = this.#options;
    if (this.#file === null) {
      const { isActive, timeoutMs: setMs } = this.#assertSuitable(this.#read());
      // Changing a running watchdog's timeout stops it for a moment, and this process could freeze in just that moment.
      if (isActive && setMs > timeoutMs) throw tooLong(device, setMs, timeoutMs);
      if (!isActive) {
        await this.#clearPretimeout();
        await this.#set(timeoutMs);
      }
      this.#file = this.#open();
    }
    this.feed();
    const { isActive, timeoutMs: setMs } = this.#read();
    if (!isActive) {
      this.close();
      throw unusable(`${device} was opened but does not run.`, "Try another driver for it.");
    }
    if (setMs <= timeoutMs) return setMs;
    this.disarm();
    throw tooLong(device, setMs, timeoutMs);
  }

  isOnTime(): boolean {
    return !INTEL_TCO.includes(this.#read().identity);
  }

  feed(): void {
    const { device } = this.#options;
    if (this.#file === null)
      throw missing(`${device} is not active.`, "It is switched on automatically when a VM needs it.");
    try {
      writeSync(this.#file, "\0");
    } catch (error) {
      this.close();
      throw unusable(
        `${device} cannot be reset any more: ${codeOf(error)}.`,
        "Check the kernel's messages (dmesg).",
      );
    }
  }

  disarm(): void {
    const { device } = this.#options;
    if (this.#file === null) return;
    try {
      writeSync(this.#file, "V");
    } finally {
      this.close();
    }
    if (!this.#read().isActive) return;
    this.#file = this.#open();
    this.feed();
    const hint =
      "Do not stop Quorate here, or the watchdog resets this host. Drain the host (quorate node drain), then reboot it.";
    throw unusable(`${device} cannot be switched off.`, hint);
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file);
    this.#file = null;
  }

  #open(): number {
    const { device } = this.#options;
    try {
      return openSync(device, constants.O_WRONLY);
    } catch (error) {
      const code = codeOf(error);
      if (code !== "EBUSY") throw missing(`${device} cannot be opened: ${code}.`, "Run Quorate as root.");
      const hint =
        "Only Quorate may use it: set RuntimeWatchdogSec=off for systemd, and stop any watchdog daemon, corosync and sbd.";
      throw unusable(`${device} is used by another program.`, hint);
    }
  }

  /**
   * A pretimeout would crash the host early, even between two feeds. The kernel drops one that is not shorter than the
   * timeout. `wdctl --setpretimeout` would be more direct, but Enterprise Linux 9 lacks it.
   */
  async #clearPretimeout(): Promise<void> {
    const { device } = this.#options;
    const { pretimeoutMs } = this.#read();
    if (pretimeoutMs === 0) return;
    await this.#set(pretimeoutMs);
    if (this.#read().pretimeoutMs === 0) return;
    throw unusable(
      `${device} has a pretimeout of ${pretimeoutMs / 1000} s, which could crash this host before the timeout.`,
      `Switch it off: wdctl --setpretimeout 0 ${device}`,
    );
  }

  /** Sets the timeout and checks the driver's flags, which cannot be queried while the device is open. */
  async #set(timeoutMs: number): Promise<void> {
    const { device } = this.#options;
    const seconds = String(Math.floor(timeoutMs / 1000));
    const args = ["--settimeout", seconds, "--flags-only", "--raw", "--noheadings"];
    const { exitCode, output, errorOutput } = await runTool(this.#context, ["wdctl", ...args, device]);
    if (exitCode !== 0) {
      const hint = "Set a timeout that it supports (wdctl shows it), and let no other program use it.";
      throw unusable(`${device} cannot be set to ${seconds} s: ${errorOutput.trim().slice(0, 300)}`, hint);
    }
    if (MAGIC_CLOSE.test(output)) return;
    const hint = "Use a watchdog with MAGICCLOSE; wdctl shows it.";
    throw unusable(`${device} stops when its process ends, so other hosts could not rely on it.`, hint);
  }

  #assertSuitable(facts: Facts): Facts {
    const { device, softdog } = this.#options;
    const { identity, noWayOut } = facts;
    if (identity === SOFTDOG && !softdog) {
      const hint = "Load the driver of the board's watchdog, or accept this one with softdog: yes.";
      throw unusable(
        `${device} is the kernel's software watchdog, which fails together with the kernel.`,
        hint,
      );
    }
    if (noWayOut) {
      const hint = "Load its driver with nowayout=0, because it must be switched off when no VM needs it.";
      throw unusable(`${device} cannot be switched off once it is active.`, hint);
    }
    return facts;
  }

  #read(): Facts {
    const directory = this.#directory();
    const text = (name: string) => {
      try {
        return readFileSync(join(directory, name), "utf8").trim();
      } catch (error) {
        const what = `The kernel does not report the ${name} of ${this.#options.device}: ${codeOf(error)}.`;
        throw unusable(what, "Use a kernel with CONFIG_WATCHDOG_SYSFS, like Debian's.");
      }
    };
    return {
      identity: text("identity"),
      isActive: text("state") === "active",
      timeoutMs: Number(text("timeout")) * 1000,
      // Only a driver that supports a pretimeout has this file.
      pretimeoutMs: existsSync(join(directory, "pretimeout")) ? Number(text("pretimeout")) * 1000 : 0,
      noWayOut: text("nowayout") !== "0",
    };
  }

  #exists(): boolean {
    return statSync(this.#options.device, { throwIfNoEntry: false }) !== undefined;
  }

  /** Returns the device's directory in sysfs. */
  #directory(): string {
    const { device, sysfs = "/sys" } = this.#options;
    try {
      const { rdev } = statSync(device);
      // This decodes the number like glibc's major() and minor(), for majors below 4096 and minors below 1048576.
      const major = (rdev >> 8) & 0xfff;
      const minor = (rdev & 0xff) | ((rdev >> 12) & 0xfff00);
      const isFirst = major === FIRST_MAJOR && minor === FIRST_MINOR;
      const name = isFirst ? "watchdog0" : basename(readlinkSync(`${sysfs}/dev/char/${major}:${minor}`));
      return join(sysfs, "class/watchdog", name);
    } catch (error) {
      const hint =
        "Load the driver of the board's watchdog, or name its device in fencing.watchdog. Old drivers that /sys/class/watchdog does not show (ipmi_watchdog) cannot be used.";
      throw missing(`There is no watchdog ${device} on this host (${codeOf(error)}).`, hint);
    }
  }
}

function tooLong(device: string, setMs: number, wantedMs: number): QuorateError {
  const what = `${device} uses ${setMs / 1000} s instead of the configured ${wantedMs / 1000} s.`;
  return unusable(what, "Set a timeout that this watchdog supports; wdctl shows it.");
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error);
}

function missing(message: string, hint: string): QuorateError {
  return new QuorateError("WATCHDOG_MISSING", message, hint);
}

function unusable(message: string, hint: string): QuorateError {
  return new QuorateError("WATCHDOG_UNUSABLE", message, hint);
}
