/** What libvirt says of the guests on each host, as it happens: a `virsh event` in every host with power. */
import type { ChildProcess } from "node:child_process";
import { killGroup } from "../command.ts";
import type { Lab } from "../lab.ts";
import { orNull } from "../or-null.ts";
import { Listeners } from "./listeners.ts";

const AGAIN_MS = 250;

export type LibvirtEvent = {
  host: number;
  guest: string;
  /** As libvirt words it: `Started Booted`, `Suspended Paused`, … */
  what: string;
  /** When virsh heard it, wall clock. */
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

  /** It ends with the host's power, or with libvirtd's connection, and is begun again until both are there. */
  #follow(id: number): void {
    if (this.#isStopped) return;
    // virsh keeps what it writes to a pipe until it has a page full.
    const virsh = ["virsh", "-c", "qemu:///system", "event", "--event", "lifecycle", "--loop", "--timestamp"];
    const onLine = (line: string) => {
      const event = parseLibvirtEvent(id, line);
      if (event !== null) this.tell(event);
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

/** The guest's processors run from then on. */
export function isRunningEvent({ what }: LibvirtEvent): boolean {
  return /^(Started|Resumed)\b/.test(what);
}

/** They stand still. */
export function isStoppedEvent({ what }: LibvirtEvent): boolean {
  return /^(Suspended|Stopped|Crashed)\b/.test(what);
}
