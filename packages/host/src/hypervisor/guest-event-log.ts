import type { GuestEvent, VmEnd } from "./hypervisor.ts";

/** Maps libvirt's stop reasons. Any other reason means that the process died or failed. */
const ENDS: Readonly<Record<string, VmEnd>> = {
  Shutdown: "shut-down",
  Destroyed: "destroyed",
  Saved: "saved",
  Migrated: "migrated",
  Snapshot: "reverted",
  // A guest panic is reported as "Crashed Panicked", then "Stopped Crashed". A QEMU that dies is reported as "Stopped
  // Failed".
  Crashed: "panicked",
};

const EVENT_LINE = /^event '(lifecycle|reboot|watchdog)' for domain '(.*?)'(?:: (\S+) ?(.*))?$/;
/** It names the disk by its path and its alias. `enospc` is libvirt's code, and is not translated. */
const NO_SPACE_LINE = /^event 'io-error-reason' for domain '(.*?)': .*\((\S+)\) pause due to enospc$/;

/** Derives from the lines of `virsh event` how each VM has ended, and what has happened to the running guests. */
export class GuestEventLog {
  /** How the last run of each VM ended. */
  readonly ends = new Map<string, VmEnd>();
  /** The alias of the disk for which each VM is paused, if its storage has no space left. */
  readonly fullDisks = new Map<string, string>();
  /** What libvirt has announced as the cause of a VM's end, which it will then report as a plain shutdown or failure. */
  readonly #causes = new Map<string, VmEnd>();
  #events: GuestEvent[] = [];

  /** Returns false for an event of another kind. */
  read(line: string): boolean {
    const [, paused, alias = ""] = NO_SPACE_LINE.exec(line) ?? [];
    if (paused !== undefined) {
      this.fullDisks.set(paused, alias);
      return true;
    }
    const [, kind, vm, event = "", detail = ""] = EVENT_LINE.exec(line) ?? [];
    if (vm === undefined) return false;
    if (kind === "reboot") this.#reboot(vm);
    else if (kind === "watchdog") this.#watchdog(vm, event);
    else this.#lifecycle(vm, event, detail);
    return true;
  }

  /** Returns the events since the last call. */
  take(): GuestEvent[] {
    const events = this.#events;
    this.#events = [];
    return events;
  }

  #reboot(vm: string): void {
    if (this.#causes.get(vm) === "hung") this.#causes.delete(vm);
    this.#events.push({ vm, what: "reboot" });
  }

  #watchdog(vm: string, action: string): void {
    // With `on_reboot` destroy, a reset ends the VM too.
    if (["poweroff", "shutdown", "reset"].includes(action)) this.#causes.set(vm, "hung");
    if (action === "reset") this.#events.push({ vm, what: "watchdog-reset" });
    // A pause shows in the domain's state, and an end in its lifecycle.
    else if (!["poweroff", "shutdown", "pause"].includes(action))
      this.#events.push({ vm, what: "watchdog-expired" });
  }

  #lifecycle(vm: string, event: string, detail: string): void {
    const cause = this.#causes.get(vm);
    if (["Started", "Resumed", "Stopped"].includes(event)) this.fullDisks.delete(vm);
    if (event === "Shutdown" && detail.includes("host request") && cause === undefined) {
      this.#causes.set(vm, "terminated");
    } else if (event === "Crashed") {
      this.#causes.set(vm, "panicked");
      this.ends.set(vm, "panicked");
    } else if (event === "Stopped") {
      const how = ENDS[detail] ?? "died";
      this.#causes.delete(vm);
      // With `on_crash` restart and `on_reboot` destroy, libvirt reports the end after a panic as a shutdown.
      this.ends.set(vm, how === "shut-down" || cause === "hung" ? (cause ?? how) : how);
    } else if (event === "Started" || event === "Resumed") {
      if (cause === "panicked" && event === "Resumed") this.#events.push({ vm, what: "panic-reset" });
      // An earlier run's end, or a panic that the guest has survived, says nothing about how this run will end.
      this.#causes.delete(vm);
      this.ends.delete(vm);
    }
  }
}
