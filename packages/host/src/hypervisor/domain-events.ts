import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { HostContext } from "../tools/host-context.ts";
import { GuestEventLog } from "./guest-event-log.ts";
import { toolCommand, toolEnvironment } from "../tools/run-tool.ts";
import { DIE_WITH_PARENT } from "../tools/setpriv.ts";
import { connectArguments, type VirshOptions } from "./virsh.ts";

const RESTART_FIRST_MS = 500;
const RESTART_MAX_MS = 10_000;
/**
 * virsh connects before it subscribes to events, and prints nothing once it has subscribed. This is the time allowed
 * for that.
 */
const SUBSCRIBED_MS = 1000;
const END_WITHIN_MS = 1000;

/**
 * Runs a long-lived `virsh event`. Listeners are called for every lifecycle, reboot and watchdog event, for a full disk, and when the stream connects or is
 * lost.
 */
export class DomainEvents {
  readonly #context: HostContext;
  readonly #options: VirshOptions;
  readonly #listeners = new Set<() => void>();
  readonly log = new GuestEventLog();
  #child: ChildProcess | undefined;
  #timer: NodeJS.Timeout | undefined;
  #subscribed: NodeJS.Timeout | undefined;
  #waitMs = RESTART_FIRST_MS;
  #closed = false;
  #active = new Set<string>();
  #awaitedEnds = Promise.resolve();

  constructor(context: HostContext, options: VirshOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** The stream begins with the first listener. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    if (this.#child === undefined && this.#timer === undefined) this.#spawn();
    return () => this.#listeners.delete(listener);
  }

  /**
   * Takes the names of the domains that have a process. For those that have lost it, it waits briefly for the event that tells
   * why, which comes through another process and may be later than the state.
   */
  awaitEnds(active: readonly string[]): Promise<void> {
    const before = this.#active;
    this.#active = new Set(active);
    const ends = this.#awaitEndsOf([...before.difference(this.#active)]);
    // Another caller may have noticed an end a moment ago.
    this.#awaitedEnds = this.#awaitedEnds.then(() => ends);
    return this.#awaitedEnds;
  }

  async #awaitEndsOf(ended: readonly string[]): Promise<void> {
    const areKnown = () => ended.every((name) => this.log.ends.has(name));
    if (this.#child === undefined || areKnown()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, END_WITHIN_MS);
    const unlisten = this.listen(() => areKnown() && resolve());
    await promise;
    clearTimeout(timer);
    unlisten();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#subscribed);
    this.#child?.kill("SIGKILL");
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
    const virsh = ["virsh", ...connectArguments(this.#options), "echo listening; event --all --loop"];
    const [file, rest] = toolCommand(this.#context, [...DIE_WITH_PARENT, "stdbuf", "-oL", ...virsh]);
    const child = spawn(file, rest, { stdio: ["ignore", "pipe", "ignore"], env: toolEnvironment() });
    this.#child = child;
    createInterface({ input: child.stdout }).on("line", (line) => {
      // virsh can subscribe only to one kind of event or to all.
      if (!this.log.read(line) && line.trim() !== "listening") return;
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
