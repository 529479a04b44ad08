import type { Violate } from "../options.ts";
import type { StorageKind } from "../schedule.ts";
import { Reservations } from "./reservations.ts";

/**
 * Identifies the execution of a VM that made a write. A start begins a new execution, and a live migration continues
 * the same one.
 */
export type Execution = {
  vm: string;
  id: number;
  /** It has a device that no gate holds, so only the end of its process or host fences it. */
  isUngated?: true;
  /** When its guest has booted. A guest that hangs is never ready. */
  readyAtUs?: number;
};

/** The master tells from a storage's name which version a host needs to fence it. */
const NAMES: Record<StorageKind, string> = { nbd: "san", nfs: "10.0.9.1:/vms", san: `naa.${"1".repeat(32)}` };

const NEXT = "-next";

/** Each disk can belong to two VMs in turn, such as `vm1` and `vm1-next`. Returns the other name. */
export function otherNameOf(vm: string): string {
  return vm.endsWith(NEXT) ? diskOf(vm) : vm + NEXT;
}

/** Whether this is the name of a domain that Quorate never manages. Its disk is not on the shared storage. */
export function isPlainName(vm: string): boolean {
  return vm.startsWith("plain");
}

function diskOf(vm: string): string {
  return vm.endsWith(NEXT) ? vm.slice(0, -NEXT.length) : vm;
}

/**
 * The storage array that all hosts share. It knows nothing about leases and applies every write that arrives. A write
 * from a superseded execution would therefore corrupt the disk, and is reported as a violation of INV-3.
 */
export class SharedStorage {
  readonly reservations = new Reservations();
  private readonly kinds: ReadonlyMap<string, StorageKind>;
  private readonly current = new Map<string, number>();
  private readonly starts = new Map<string, number[]>();
  /** When the start of each current execution was ordered. */
  private readonly orderedAtUs = new Map<string, number>();
  private nextId = 1;
  private readonly violate: Violate;

  constructor(kinds: ReadonlyMap<string, StorageKind>, violate: Violate) {
    this.kinds = kinds;
    this.violate = violate;
  }

  kindOf(vm: string): StorageKind {
    return this.kinds.get(diskOf(vm)) ?? "nbd";
  }

  /** The name of the VM's storage in its record. */
  nameOf(vm: string): string {
    return NAMES[this.kindOf(vm)];
  }

  get names(): string[] {
    return [...new Set(this.kinds.values())].map((kind) => NAMES[kind]);
  }

  get hasSan(): boolean {
    return [...this.kinds.values()].includes("san");
  }

  /** The execution that the VM's disk belongs to. */
  currentOf(vm: string): Execution {
    return { vm, id: this.current.get(diskOf(vm)) ?? 0 };
  }

  /** A start takes over the VM's NFS client names. An older client that reaches the server takes them back. */
  connect({ vm, id }: Execution, from: string): void {
    if (this.current.get(diskOf(vm)) !== id)
      this.violate(
        "INV-3",
        `the NFS client of execution ${id} of ${vm}, on ${from}, takes its successor's locks`,
      );
  }

  /**
   * Begins a new execution. It reads the disk, so no write of an older execution may arrive from now on. A slow start that
   * a later one has overtaken is itself the older execution.
   */
  begin(vm: string, nowUs: number, orderedAtUs: number): Execution {
    const id = this.nextId++;
    if (orderedAtUs < (this.orderedAtUs.get(diskOf(vm)) ?? 0)) return { vm, id };
    this.orderedAtUs.set(diskOf(vm), orderedAtUs);
    this.starts.set(vm, [...(this.starts.get(vm) ?? []), nowUs]);
    this.current.set(diskOf(vm), id);
    return { vm, id };
  }

  arrive(execution: Execution, from: string): void {
    const current = this.current.get(diskOf(execution.vm));
    if (current === execution.id) return;
    this.violate(
      "INV-3",
      `a write of execution ${execution.id} of ${execution.vm}, from ${from}, arrives after execution ${current} began`,
    );
  }

  startsSince(vm: string, fromUs: number): number {
    return (this.starts.get(vm) ?? []).filter((atUs) => atUs >= fromUs).length;
  }
}
