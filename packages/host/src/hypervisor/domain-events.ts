import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { HostContext } from "../tools/host-context.ts";
import type { VmEnd } from "./hypervisor.ts";
import { toolCommand, toolEnvironment } from "../tools/run-tool.ts";

const RESTART_FIRST_MS = 500;
const RESTART_MAX_MS = 10_000;
/**
 * virsh connects before it subscribes to events, and prints nothing once it has subscribed. This is the time allowed
 * for that.
 */
const SUBSCRIBED_MS = 1000;

/** Maps libvirt's stop reasons. Any other reason means that the process died or failed. */
const ENDS: Readonly<Record<string, VmEnd>> = {
  Shutdown: "shut-down",
  Destroyed: "destroyed",
  Saved: "saved",
  // A guest panic is reported as "Crashed Panicked", then "Stopped Crashed". A QEMU that dies is reported as "Stopped
  // Failed".
  Panicked: "panicked",
  Crashed: "panicked",
};

/** Parses a line of `virsh event` that reports which VM stopped and how. Returns null for any other line. */
export function parseEndEvent(line: string): { name: string; how: VmEnd } | null {
  const [, name, detail] = /'lifecycle' for domain '(.*)': (?:Stopped|Crashed) ?(.*)$/.exec(line) ?? [];
  return name === undefined ? null : { name, how: ENDS[detail ?? ""] ?? "died" };
}

/**
 * Runs a long-lived `virsh event`. Listeners are called for every lifecycle event, and when the stream connects or is
 * lost.
 */
export class DomainEvents {
  readonly #context: HostContext;
  readonly #uri: string;
  readonly #listeners = new Set<() => void>();
  /** How the last run of each VM ended. */
  readonly ends = new Map<string, VmEnd>();
  /** The VMs that were resumed after a panic. `Hypervisor.takeResets` empties the set. */
  readonly resets = new Set<string>();
  /** The VMs whose guest has panicked, and whose process has neither ended nor been resumed since. */
  readonly #panicked = new Set<string>();
  #child: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;
  #subscribed: NodeJS.Timeout | undefined;
  #waitMs = RESTART_FIRST_MS;
  #closed = false;

  constructor(context: HostContext, uri: string) {
    this.#context = context;
    this.#uri = uri;
  }

  /** The stream begins with the first listener. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    if (this.#child === undefined && this.#timer === undefined) this.#spawn();
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#subscribed);
    this.#child?.kill("SIGKILL");
  }

  #handleLine(line: string): void {
    const end = parseEndEvent(line);
    const [, running, how] = /for domain '(.*)': (Started|Resumed) /.exec(line) ?? [];
    if (end !== null) {
      const { name } = end;
      // With `on_crash` restart and `on_reboot` destroy, libvirt reports the end after a panic as a shutdown.
      const isPanic = this.#panicked.delete(name) && end.how === "shut-down";
      this.ends.set(name, isPanic ? "panicked" : end.how);
      if (line.endsWith("Crashed Panicked")) this.#panicked.add(name);
    } else if (running !== undefined) {
      if (this.#panicked.delete(running) && how === "Resumed") this.resets.add(running);
      // An earlier run's end, or a panic that the guest has survived, says nothing about how this run will end.
      this.ends.delete(running);
    }
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }

  #spawn(): void {
    this.#timer = undefined;
    if (this.#closed) return;
    // stdbuf is needed because virsh buffers output to a pipe, and setpriv because virsh would not notice our exit
    // until the next event. The echoed line shows that virsh is connected, and prompts listeners to poll for the events
    // that they missed before.
    const virsh = ["virsh", "-c", this.#uri, "echo listening; event --event lifecycle --loop"];
    const [file, rest] = toolCommand(this.#context, [
      "setpriv",
      "--pdeathsig",
      "KILL",
      "stdbuf",
      "-oL",
      ...virsh,
    ]);
    const child = spawn(file, rest, { stdio: ["ignore", "pipe", "ignore"], env: toolEnvironment() });
    this.#child = child;
    createInterface({ input: child.stdout }).on("line", (line) => {
      this.#handleLine(line);
      this.#waitMs = RESTART_FIRST_MS;
      this.#subscribed ??= setTimeout(() => this.#notify(), SUBSCRIBED_MS);
      this.#notify();
    });
    let ended = false;
    const restart = () => {
      if (ended || this.#closed) return;
      ended = true;
      clearTimeout(this.#subscribed);
      this.#subscribed = undefined;
      this.#timer = setTimeout(() => this.#spawn(), this.#waitMs);
      this.#waitMs = Math.min(RESTART_MAX_MS, this.#waitMs * 2);
      this.#notify();
    };
    child.once("error", restart);
    child.once("close", restart);
  }
}
