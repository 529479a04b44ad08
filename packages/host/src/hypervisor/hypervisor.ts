import type { HostResources } from "./host-resources.ts";
import type { MigrationProgress } from "@quorate/contracts";

/** One image, of those that lie on one another. */
export interface DiskImage {
  /**
   * `network`: reached over TCP at `endpoints`, by QEMU itself (NBD, rbd, iSCSI by libiscsi).
   * `local`: a file or device of this host alone. `shared-mount`: a file below a mount that other hosts have too (NFS);
   * its bytes are the kernel's, so no gate of one machine holds them.
   */
  readonly kind: "network" | "local" | "shared-mount";
  readonly source: string;
  readonly endpoints: readonly StorageEndpoint[];
  /** Ceph's, where the process is kept to them: its OSDs are named nowhere else. */
  readonly networks?: readonly StorageNetwork[];
}

/** One disk of a machine, as its definition has it: the image that is written to, with the endpoints of all. */
export interface VmDisk extends DiskImage {
  /** The name in the guest: `vda`. */
  readonly target: string;
  /** `alone`: a second writer destroys it. `shareable`: the guests see to that among themselves. */
  readonly writing: "alone" | "shareable" | "none";
  /** From the one that is written to downwards, as far as they are named: whoever writes to one destroys those above. */
  readonly images: readonly DiskImage[];
  /** The disk that others reach too, when this is only a layer on top of it. */
  readonly snapshotOf?: string;
  /** An image of this host alone below one that others reach too: without it they cannot read that. */
  readonly standsOn?: string;
}

export interface StorageEndpoint {
  /** A numeric address: names were resolved where the definition was read. */
  readonly address: string;
  readonly port: number;
}

/** All addresses of a network, on some ports. */
export interface StorageNetwork {
  /** With its prefix length, no bit set behind it: `10.0.9.0/24`. */
  readonly network: string;
  /** `3300,6789,6800-7568` */
  readonly ports: string;
}

export interface VmNic {
  /** `bridge`: a tap on a bridge, which the gate holds. Anything else passes by it, and `kind` says what it is. */
  readonly kind: string;
  readonly source: string;
  readonly gated: boolean;
  /** It is an Open vSwitch port, which the gate holds by hooks on the tap itself. */
  readonly hooked?: true;
  /** The libvirt network that it is on. `source` is then that network's bridge on the host where the VM was defined. */
  readonly network?: string;
  /** Where the definition names none, one that follows from the machine's number. */
  readonly mac: string;
}

/** What a domain's XML says, as far as we care. */
export interface VmDefinition {
  readonly name: string;
  readonly uuid: string;
  readonly memoryMib: number;
  readonly vcpus: number;
  readonly disks: readonly VmDisk[];
  readonly nics: readonly VmNic[];
  /** Why a lease alone does not fence it: local disks, NICs that no gate holds, host devices. Empty: it does. */
  readonly obstacles: readonly string[];
  /** What is otherwise when another host starts it: a CD of this one, UEFI variables, the state of a TPM. */
  readonly elsewhere: readonly string[];
}

export type VmState = "running" | "paused" | "incoming" | "incoming-complete" | "migrating" | "moved-out";

export interface KnownDomain {
  readonly name: string;
  /** As it would be started anew. */
  readonly xml: string;
  readonly autostart: boolean;
  /** False: libvirt forgets it when it ends. */
  readonly persistent: boolean;
}

export interface SeenVm {
  readonly name: string;
  readonly state: VmState;
  /** Paused on purpose, by whomever; not for a trouble of its own. */
  readonly held?: true;
  /** The guest has panicked and libvirt preserves it, or the guest's watchdog has paused it. */
  readonly pausedBy?: "panic" | "watchdog";
}

/** `shut-down`: by its guest, or asked to; `destroyed`: ended hard by somebody; `saved`: to a file; `died`: its process; `panicked`: its guest. */
export type VmEnd = "shut-down" | "destroyed" | "saved" | "died" | "panicked";

export interface LiveVm {
  readonly name: string;
  readonly xml: string;
}

export interface HostCapacity {
  readonly memoryMib: number;
  readonly vcpus: number;
}

/**
 * The machines of this host. Every act throws QuorateError: TOOL_MISSING, HYPERVISOR_DOWN (libvirtd dead or hanging;
 * tried again later), MACHINE_EXISTS (name or UUID taken by another), DEFINITION_BROKEN, STORAGE_UNREACHABLE,
 * NO_MEMORY, MIGRATION_REFUSED, TOOL_FAILED with the tool's own words.
 */
export interface Hypervisor {
  readonly resources: HostResources;
  /** No libvirt has been here since the boot, so it has started nothing. One that has died, or hangs, is not absent. Never throws. */
  isAbsent(): Promise<boolean>;
  /** All domains that run, are paused, or hold resources; ended ones are not there. */
  inspect(): Promise<SeenVm[]>;
  /** What these run with at this moment, as XML; one that does not run is not there. */
  live(names: readonly string[]): Promise<LiveVm[]>;
  /**
   * Another text whenever what the machine runs with may have changed, for next to nothing; null where nobody can tell.
   * Whoever has seen it before looks, misses nothing.
   */
  liveMark(name: string): Promise<string | null>;
  /** Everything that libvirt knows, running or not: what an operator can take under care. */
  definitions(): Promise<KnownDomain[]>;
  /** The names of the snapshots that libvirt keeps metadata of for a running VM. With any, it refuses to migrate the VM. */
  snapshots(name: string): Promise<string[]>;
  /** Returns the definition with this VM's own copies of its kernel and the like, which `destroy` removes. */
  copyBootFiles(name: string, xml: string): Promise<string>;
  /** Which of them libvirt starts with its host. */
  autostarting(): Promise<string[]>;
  /** Whether libvirt starts this domain with its host, which it must not do with a managed VM. */
  setAutostart(name: string, isOn: boolean): Promise<void>;
  /** Gives this name to the inactive domain that libvirt keeps with this UUID. Done also if there is none. */
  renameKept(uuid: string, name: string): Promise<void>;
  capacity(): Promise<HostCapacity>;
  /** Has the hypervisor look ahead at what the first start would wait for. Whatever is wrong then, that start says. */
  warmUp(): Promise<void>;
  /** Starts a copy from prepared XML (`prepareDefinition`), transient: libvirt forgets it when it ends. */
  start(name: string, xml: string, options?: { readonly paused?: boolean }): Promise<void>;
  /** Makes this host ready for a copy that a live move brings. */
  receive(): Promise<void>;
  /**
   * Puts the taps of these back on their bridges where those were made anew, as a restart of the host's network does.
   * Done: which machines were cut off by that.
   */
  replug(names: readonly string[]): Promise<string[]>;
  /** Why the gate would not hold the ports of this Open vSwitch bridge; null if it would. */
  openVswitchBypass(bridge: string): Promise<string | null>;
  pause(name: string): Promise<void>;
  resume(name: string): Promise<void>;
  /** Done also when there was none. The process is gone when this returns. */
  destroy(name: string): Promise<void>;
  /** Asks the guest, again every few seconds, and destroys it after the grace. Done: it has ended; false: not by itself. */
  shutDown(name: string, graceMs: number): Promise<boolean>;
  /**
   * Moves the copy live to the libvirtd at `target`, where it stays paused. Done: it is complete there, and the copy
   * here has stopped for good. Throws MIGRATION_REFUSED: the copy here runs on.
   */
  migrate(name: string, target: MigrationTarget): Promise<void>;
  cancelMigration(name: string): Promise<void>;
  /** Null: the VM's memory is not being sent. */
  migrationProgress(name: string): Promise<MigrationProgress | null>;
  /** Sends frames from each of the VM's MAC addresses, so that switches learn its port. Done also if there is no such VM. */
  announce(name: string): Promise<void>;
  /** How the last run of a machine ended, as far as it was told; null: nobody knows. */
  endOf(name: string): VmEnd | null;
  /** The VMs whose guest has panicked and was reset in its process since the last call. */
  takeResets(): string[];
  /**
   * Calls back when anything may have changed, and after a lost stream. `state`: libvirt's lifecycle events, followed, not
   * polled; `definition`: at the most what a machine runs with.
   */
  onChange(callback: (what: "state" | "definition") => void): void;
  close(): Promise<void>;
}

export interface MigrationTarget {
  /** The guest's memory goes there. */
  readonly address: string;
  /** Of its libvirtd, which is asked over TCP where there is no `socket`. */
  readonly port: number;
  /** A way to its libvirtd, as a socket of this host. */
  readonly socket: string | null;
  /** It makes its own copies of the boot files of an arriving VM. */
  readonly copiesBootFiles?: boolean;
  /** In MiB/s. 0 or missing: only a limit that was set with `virsh migrate-setspeed` applies. */
  readonly bandwidthMibPerS?: number | undefined;
}
