/** Follows libvirt's lifecycle events by running `virsh event` on every host that is on. */
import type { ChildProcess } from "node:child_process";
import { killGroup } from "../command.ts";
import type { Lab } from "../lab.ts";
import { orNull } from "../or-null.ts";
import { Listeners } from "./listeners.ts";

const AGAIN_MS = 250;

export type LibvirtEvent = {
  host: number;
  guest: string;
  /** libvirt's own text, such as `Started Booted` or `Suspended Paused`. */
  what: string;
  /** The wall-clock time at which virsh received the event. */
  atMs: number;
};

/** `2026-01-02 03:04:05.678+0000: event 'lifecycle' for domain 'vm1': Started Booted` */
const LINE = /^(\S+) (\S+)\+0000: event 'lifecycle' for domain '?([^':]+)'?: (.+)$/;

export class LibvirtWatch extends Listeners<LibvirtEvent> {
  readonly #lab: Lab;
  readonly #children = new Map<number, ChildProcess>();
  #isStopped = false;

  constructor(lab: Lab) {
    super();
    this.#lab = lab;
    for (const { id } of lab.record().hosts) this.#follow(id);
  }

  stop(): void {
    this.#isStopped = true;
    for (const child of this.#children.values()) killGroup(child.pid);
  }

  /** virsh exits when the host loses power or libvirtd disconnects, so it is restarted until both are back. */
  #follow(id: number): void {
    if (this.#isStopped) return;
    // virsh buffers its output to a pipe, hence `stdbuf`.
    const virsh = ["virsh", "-c", "qemu:///system", "event", "--event", "lifecycle", "--loop", "--timestamp"];
    const onLine = (line: string) => {
      const event = parseLibvirtEvent(id, line);
      if (event !== null) this.emit(event);
    };
    const again = () => setTimeout(() => this.#follow(id), AGAIN_MS).unref();
    const child = orNull(() => this.#lab.follow(id, ["stdbuf", "-oL", ...virsh], onLine));
    if (child === null) again();
    else this.#children.set(id, child.once("close", again));
  }
}

export function parseLibvirtEvent(host: number, line: string): LibvirtEvent | null {
  const [, day, time, guest, what] = LINE.exec(line) ?? [];
  if (day === undefined || time === undefined || guest === undefined || what === undefined) return null;
  return { host, guest, what, atMs: Date.parse(`${day}T${time}Z`) };
}

/** True if the guest's vCPUs run after this event. */
export function isRunningEvent({ what }: LibvirtEvent): boolean {
  return /^(Started|Resumed)\b/.test(what);
}

/** True if the guest's vCPUs do not run after this event. */
export function isStoppedEvent({ what }: LibvirtEvent): boolean {
  return /^(Suspended|Stopped|Crashed)\b/.test(what);
}
