/** Updates, reboots and powers off this host. */
import { execFile } from "node:child_process";
import { existsSync, globSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { type HostMaintenance, QuorateError, quotedForShell } from "@quorate/contracts";
import { canOthersChange } from "@quorate/runtime";

const TOOL_LIMIT_MS = 30_000;
const UPDATE_UNIT = "quorate-update.service";
const UPDATE_EXAMPLE = "/usr/share/doc/quorate/examples/update";
const POWER_OFF_LIMIT = "/run/systemd/system/poweroff.target.d/quorate.conf";
const UPDATE_STATES: Readonly<Record<string, "done" | "failed">> = { exited: "done", failed: "failed" };

async function run(program: string, ...args: string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { timeout: TOOL_LIMIT_MS })).stdout;
  } catch (error) {
    throw new QuorateError(
      "TOOL_FAILED",
      (error as Error).message.trim().replaceAll("\n", ": "),
      "See: journalctl -e",
    );
  }
}

/** In a container or a lab, systemctl may reach the systemd of another host than this node's. */
function hasSystemd(): boolean {
  return (
    process.env["QUORATE_IN_CONTAINER"] === undefined && readFileSync("/proc/1/comm", "utf8") === "systemd\n"
  );
}

function scriptProblem(path: string): string | null {
  const word = quotedForShell(path);
  if (canOthersChange(path))
    return `Others than root can change ${path}. Check its content and its directory, then run: chown root: ${word}; chmod 700 ${word}`;
  const facts = statSync(path);
  if (!facts.isFile()) return `${path} is not a file.`;
  return (facts.mode & 0o100) === 0 ? `${path} is not executable. Run: chmod 700 ${word}` : null;
}

export class HostControl {
  readonly #update: string;
  readonly #power: string;

  /** The scripts are beside the configuration file, whose path comes from this host's command line. */
  constructor(configFile: string) {
    this.#update = resolve(dirname(configFile), "update");
    this.#power = resolve(dirname(configFile), "power");
  }

  get cannotReboot(): string | null {
    if (existsSync(this.#power)) return scriptProblem(this.#power);
    return hasSystemd()
      ? null
      : `Without systemd, it needs a script ${this.#power} that takes the argument reboot or poweroff.`;
  }

  get cannotUpdate(): string | null {
    if (!existsSync(this.#update))
      return `It has no update script. To use the example, run on each host: install -m 700 ${UPDATE_EXAMPLE} ${quotedForShell(this.#update)}`;
    return scriptProblem(this.#update) ?? (hasSystemd() ? null : "An update needs systemd.");
  }

  /** Debian writes the marker only with unattended-upgrades installed, and Enterprise Linux never does. */
  get needsReboot(): boolean {
    const bootMs = Date.now() - uptime() * 1000;
    const isNew = (path: string) => (statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0) > bootMs;
    return existsSync("/run/reboot-required") || globSync("/boot/vmlinu[xz]-*").some(isNew);
  }

  async lastUpdate(): Promise<HostMaintenance["update"]> {
    if (!hasSystemd() || !existsSync(`/run/systemd/transient/${UPDATE_UNIT}`)) return null;
    const shown = await run("systemctl", "show", "--property=Description,SubState", UPDATE_UNIT);
    const id = /^Description=.* \((.+)\)$/m.exec(shown)?.[1];
    const state = UPDATE_STATES[/^SubState=(.*)/m.exec(shown)?.[1] ?? ""] ?? "running";
    return id === undefined ? null : { run: id, state };
  }

  /** Starts the script. It has its own unit, because it may upgrade and restart Quorate. */
  async update(id: string): Promise<void> {
    const last = await this.lastUpdate();
    if (last?.state === "running") return;
    refuse(this.cannotUpdate);
    if (last !== null) await run("systemctl", last.state === "failed" ? "reset-failed" : "stop", UPDATE_UNIT);
    // Unlike other types, a oneshot service counts as failed when it is stopped or killed halfway.
    const options = [
      "--no-block",
      "--remain-after-exit",
      "--service-type=oneshot",
      "--uid=root",
      "--property=KillMode=process",
    ];
    await run(
      "systemd-run",
      `--unit=${UPDATE_UNIT}`,
      `--description=Update for a rolling reboot (${id})`,
      ...options,
      this.#update,
    );
  }

  async reboot(): Promise<void> {
    refuse(this.cannotReboot);
    await run(existsSync(this.#power) ? this.#power : "systemctl", "reboot");
  }

  /** After `forceInMs`, systemd kills the services that have not stopped, and still unmounts the file systems. */
  async powerOff(forceInMs: number): Promise<void> {
    refuse(this.cannotReboot);
    if (existsSync(this.#power)) return void (await run(this.#power, "poweroff"));
    try {
      mkdirSync(dirname(POWER_OFF_LIMIT), { recursive: true });
      const seconds = Math.max(1, Math.floor(forceInMs / 1000));
      writeFileSync(POWER_OFF_LIMIT, `[Unit]\nJobTimeoutSec=${seconds}\nJobTimeoutAction=poweroff-force\n`);
      await run("systemctl", "daemon-reload");
    } catch {
      // A shutdown without the limit is better than none.
    }
    await run("systemctl", "poweroff", "--check-inhibitors=no");
  }
}

function refuse(problem: string | null): void {
  if (problem !== null) throw new QuorateError("TOOL_MISSING", problem, "Then try again.");
}
