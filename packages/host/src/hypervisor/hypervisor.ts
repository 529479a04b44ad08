import type { HostResources } from "./host-resources.ts";
import type { ListedDomain, InstanceCondition, MigrationProgress, MovedFiles } from "@quorate/contracts";
import type { StorageEndpoint, StorageNetwork } from "../storage/endpoints.ts";
import type { ImageStorage } from "../storage/storage-kind.ts";

/** One image of a disk's backing chain. */
export interface DiskImage {
  /**
   * - `network`: QEMU itself connects to `endpoints` over TCP (NBD, rbd, or iSCSI through libiscsi).
   * - `local`: a file or device that only this host has.
   * - `shared-mount`: a file or device that other hosts have too, and that QEMU reaches through this host's kernel.
   */
  readonly kind: "network" | "local" | "shared-mount";
  readonly source: string;
  /** Missing if no kind of storage knows the image. */
  readonly storage?: ImageStorage;
  readonly endpoints: readonly StorageEndpoint[];
  /** For Ceph, the networks to which the VM's process is restricted. Nothing else names the addresses of the OSDs. */
  readonly networks?: readonly StorageNetwork[];
}

/** One disk in a VM's definition: the top image, together with the endpoints of the whole backing chain. */
export interface VmDisk extends DiskImage {
  /** The device name in the guest, such as `vda`. */
  readonly target: string;
  /** `alone`: a second writer would corrupt the disk. `shareable`: the guests coordinate their writes themselves. */
  readonly writing: "alone" | "shareable" | "none";
  /** The backing chain as far as the XML names it, top image first. Writing to an image corrupts the ones above it. */
  readonly images: readonly DiskImage[];
  /** The shared disk below, if this image is only a local snapshot layer on top of it. */
  readonly snapshotOf?: string;
  /** A local backing image below a shared top image. Other hosts cannot read the disk without it. */
  readonly standsOn?: string;
}

export interface VmNic {
  /** The interface type. `bridge` is a tap on a bridge, which the gate covers; the other types bypass the gate. */
  readonly kind: string;
  readonly source: string;
  readonly gated: boolean;
  /** Set for an Open vSwitch port, which is gated by hooks on the tap itself. */
  readonly hooked?: true;
  /** The NIC's libvirt network. `source` is then that network's bridge on the host where the VM was defined. */
  readonly network?: string;
  /** Set if each host has a separate network or bridge of that name. */
  readonly isPerHost?: true;
  /** The MAC address from the definition, or else one derived from the VM's number. */
  readonly mac: string;
}

/** The parts of a domain's XML that Quorate uses. */
export interface VmDefinition {
  readonly name: string;
  readonly uuid: string;
  readonly memoryMib: number;
  readonly vcpus: number;
  readonly disks: readonly VmDisk[];
  readonly nics: readonly VmNic[];
  /** Why a lease alone cannot fence the VM: local disks, ungated NICs, host devices. Empty if a lease is enough. */
  readonly obstacles: readonly string[];
  /**
   * What differs when another host starts the VM, such as a missing local CD image or UEFI variables that are not
   * copied.
   */
  readonly elsewhere: readonly string[];
}

export type VmState = "running" | "paused" | "incoming" | "incoming-complete" | "migrating" | "moved-out";

export interface KnownDomain extends ListedDomain {
  /** The XML with which the domain would next be started. */
  readonly xml: string;
}

export interface DomainIdentity {
  readonly name: string;
  readonly uuid: string;
}

/** Tells how to recognise the managed VM with this name, or returns null if there is none. */
export type ManagedVms = (name: string) => {
  /** The VM has a placement on this host. */
  readonly isPlaced: boolean;
  readonly uuids: readonly string[];
  /** False if the VM may have yet another UUID, because a definition is missing. */
  readonly isComplete: boolean;
} | null;

export interface ObservedVm {
  readonly name: string;
  /** Set if the domain is not the managed VM of its name (`other`), or if nothing proves that it is. */
  readonly identity?: "other" | "unknown";
  readonly state: VmState;
  /** Set if the VM was paused deliberately, by any party, and not because of a failure. */
  readonly held?: true;
  /** The guest has panicked and libvirt preserves it, or the guest's watchdog has paused it. */
  readonly pausedBy?: "panic" | "watchdog";
  readonly condition?: InstanceCondition;
  /** The disk, such as `vda`, for which QEMU has paused the VM, if its storage has no space left. */
  readonly fullDisk?: string;
}

/**
 * How a VM stopped.
 * - `shut-down`: the guest shut down, by itself or on request.
 * - `destroyed`: it was forced off through libvirt.
 * - `terminated`: its process ended on a signal.
 * - `saved`: it was saved to a file.
 * - `died`: its process died.
 * - `panicked`: the guest panicked.
 * - `hung`: the guest's watchdog ended it.
 * - `migrated`: it was migrated to another host.
 * - `reverted`: it was ended for a revert to a snapshot.
 */
export type VmEnd =
  "shut-down" | "destroyed" | "terminated" | "saved" | "died" | "panicked" | "hung" | "migrated" | "reverted";

/** Something that has happened to a guest whose process goes on. */
export interface GuestEvent {
  readonly vm: string;
  /** `watchdog-expired` is for a watchdog whose action neither resets, pauses nor ends the guest. */
  readonly what: "reboot" | "panic-reset" | "watchdog-reset" | "watchdog-expired";
}

export interface LiveVm {
  readonly name: string;
  readonly xml: string;
}

export interface MigrationBlockers {
  /** Each is a clause, or QEMU's own words. There are none if the VM can be live-migrated. */
  readonly reasons: readonly string[];
  /** The reasons can change while the VM's live XML stays the same. */
  readonly mayChange: boolean;
}

export interface HostCapacity {
  readonly memoryMib: number;
  readonly vcpus: number;
}

export type DetachedNic = Readonly<{ vm: string; tap: string; bridge: string }>;

/**
 * Controls the VMs of this host. Operations throw QuorateError: TOOL_MISSING, HYPERVISOR_DOWN (libvirtd is dead or
 * hung; retry later), MACHINE_EXISTS (the name or UUID is taken), DEFINITION_BROKEN, STORAGE_UNREACHABLE, NO_MEMORY,
 * MIGRATION_REFUSED, or TOOL_FAILED with the tool's own message.
 *
 * An operation that changes a running VM, or asks its guest, reaches only a domain that is claimed: by `claim`, `start` or
 * `inspect`. Domains are read through a read-only connection, except for `definitions` and `persistentXml`, which include passwords.
 */
export interface Hypervisor {
  readonly resources: HostResources;
  /**
   * Whether libvirt has not run since boot, and so has started no VM. A dead or hung libvirtd is not absent. Never
   * throws.
   */
  isAbsent(): Promise<boolean>;
  /**
   * Lists all domains that are running, paused or holding resources. With `managed`, it tells their identity and claims the
   * managed ones. Only a placed one is asked for its part in a migration, so no other is `incoming-complete` or `moved-out`.
   */
  inspect(managed?: ManagedVms): Promise<ObservedVm[]>;
  /** Names the domain that is about to be started or received as a managed VM. */
  claim(domain: DomainIdentity): void;
  /** Returns the live XML of these VMs. Those that are not running are omitted, and so is one that has only the name of a claimed VM. */
  live(names: readonly string[]): Promise<LiveVm[]>;
  /**
   * Returns a cheap stamp that changes whenever the VM's live XML may have changed, or null if none is available. A
   * caller that reads the stamp before the XML misses no change.
   */
  liveStamp(name: string): Promise<string | null>;
  /**
   * Lists every domain that libvirt knows, running or not. These are the VMs that an administrator can have Quorate
   * manage.
   */
  definitions(): Promise<KnownDomain[]>;
  /** Like `definitions`, without the cost of their XML. */
  domains(): Promise<ListedDomain[]>;
  /** Returns the XML with which these domains would next be started, by UUID. Unknown ones are omitted. */
  persistentXml(uuids: readonly string[]): Promise<Map<string, string>>;
  /** Removes a persistent definition, and keeps the UEFI variables and the TPM state. A running domain runs on. */
  undefine(uuid: string): Promise<void>;
  /**
   * Lists the snapshots of a running VM for which libvirt has metadata. Libvirt refuses to migrate a VM that has any.
   */
  snapshots(name: string): Promise<string[]>;
  /** Lists a running VM's checkpoints for incremental backups. */
  checkpoints(name: string): Promise<string[]>;
  /**
   * Copies the VM's kernel and other boot files, and returns the definition with the new paths. `destroy` removes the
   * copies.
   */
  copyBootFiles(name: string, xml: string): Promise<string>;
  /** Lists the domains that libvirt starts at boot. */
  autostarting(): Promise<string[]>;
  /** Sets whether libvirt starts this domain at boot, which it must not do for a managed VM. Succeeds if there is none. */
  setAutostart(domain: DomainIdentity, isOn: boolean): Promise<void>;
  /** Renames the inactive persistent domain with this UUID. Succeeds if there is none. */
  renamePersistent(uuid: string, name: string): Promise<void>;
  capacity(): Promise<HostCapacity>;
  /**
   * Does in advance the slow probing that the first start would wait for. If something is wrong, that start reports it.
   */
  warmUp(): Promise<void>;
  /**
   * Starts an instance from the XML of `prepareDefinition`. It neither uses nor makes a persistent definition.
   * `memoryMib` lengthens the timeout.
   */
  start(
    name: string,
    xml: string,
    options?: { readonly paused?: boolean; readonly memoryMib?: number },
  ): Promise<void>;
  /** Prepares this host for an incoming live migration. */
  receive(): Promise<void>;
  /**
   * Reattaches the taps of these VMs to bridges that were recreated, for example by a restart of the host's network,
   * or `reactivated`. Returns the VMs that had been disconnected.
   */
  replug(names: readonly string[], reactivated?: ReadonlySet<string>): Promise<string[]>;
  /** Returns the NICs of these VMs whose tap is not on its Linux bridge, although that exists. */
  detachedNics(names: readonly string[]): Promise<DetachedNic[]>;
  /** Returns why the ports of this Open vSwitch bridge would bypass the gate, or null if they would not. */
  openVswitchBypass(bridge: string): Promise<string | null>;
  pause(name: string): Promise<void>;
  resume(name: string): Promise<void>;
  /**
   * Forces the VM off. The process is gone when this resolves. Succeeds if the VM is not running. With `isGone` the caller
   * knows that, and only its files are removed.
   */
  destroy(name: string, options?: { readonly isGone?: boolean }): Promise<void>;
  /** Asks the guest once to shut down, which it may ignore. It succeeds if the VM has no process. */
  askToShutDown(name: string): Promise<void>;
  /**
   * Live-migrates the VM to the libvirtd at `target`, where it stays paused. Resolves when the target instance is
   * complete and the local one has stopped for good. After MIGRATION_REFUSED, the local instance keeps running.
   */
  migrate(name: string, target: MigrationTarget): Promise<void>;
  /**
   * Returns what has become of a migration that an earlier process began. Without that process it can only fail or end, so
   * its connection is reset if it hangs.
   */
  inheritMigration(
    name: string,
    resultFile: string,
    destination: MemoryDestination,
  ): Promise<MigrationResult>;
  /** Leaves any other job of the VM alone, such as a backup for which the migration waits. */
  cancelMigration(name: string): Promise<void>;
  /** Returns null if neither the VM's memory nor its disks are being sent. Of `disks`, libvirt only knows `differingMib`. */
  migrationProgress(name: string): Promise<MigrationProgress | null>;
  /**
   * Sends frames from each of the VM's MAC addresses, so that switches learn its port. Succeeds if there is no such VM.
   */
  announce(name: string): Promise<void>;
  /** Returns how the VM's last run ended, according to libvirt's events, or null if that is unknown. */
  endOf(name: string): VmEnd | null;
  /** A start that fails has no event, so `endOf` would still return the end of the run before it. */
  forgetEnd(name: string): void;
  /** Returns the events since the last call. */
  takeGuestEvents(): GuestEvent[];
  /** Whether the VM counts as paused, but its QEMU does not answer, as while it waits for a request to its storage. */
  isPauseStuck(name: string): Promise<boolean>;
  /** Returns why the guest's agent does not answer, or null if it does. */
  pingAgent(name: string): Promise<string | null>;
  /** Returns what shows that the VM is being backed up, or null if nothing does. */
  signOfBackup(name: string): Promise<string | null>;
  /** Asks for these managed VMs why libvirt would refuse to live-migrate them. Omits those that give no answer. It changes their `liveStamp`. */
  migrationBlockers(vms: readonly LiveVm[]): Promise<Map<string, MigrationBlockers>>;
  /** Sets the guest's clock through its agent. Returns why that is not possible, or null. */
  setClock(name: string): Promise<string | null>;
  /**
   * Has a running VM go on in its process when its guest reboots, whatever `on_reboot` says, until it stops. libvirt reports
   * the end after a reboot exactly like a power-off.
   */
  rebootInPlace(name: string): Promise<void>;
  /** Whether the host is shutting down, and its guests with it. With `orGuests`, stopping libvirt-guests counts too. Never throws. */
  isHostStopping(options?: { readonly orGuests?: boolean }): Promise<boolean>;
  /**
   * Calls back when anything may have changed, and after the event stream was lost. `state` follows libvirt's lifecycle
   * events, without polling. `definition` means that at most a VM's live XML has changed.
   */
  onChange(callback: (what: "state" | "definition") => void): void;
  close(): Promise<void>;
}

/** Where the guest's memory is sent. No other migration uses that port meanwhile. */
export interface MemoryDestination {
  readonly address: string;
  readonly port: number;
  /** The user that opens the connection. If it is missing, libvirt does, as root. */
  readonly user?: number | undefined;
}

export type MigrationResult = "running" | "completed" | "failed";

export interface MigrationTarget extends MemoryDestination {
  /** A local Unix socket that tunnels to the target's libvirtd. */
  readonly libvirtSocket: string;
  /** The address on both hosts at which QEMU meets the relays that encrypt the memory. */
  readonly loopback?: string | undefined;
  /** The file for `inheritMigration`. */
  readonly resultFile?: string;
  /** May be called before the migration resolves: the target is complete, and the local instance can never run again. */
  readonly onConfirmed?: () => void;
  /** May be called after that: the local instance has closed its disks, and only frees its memory. */
  readonly onClosed?: () => void;
  /** The stored definition, whose storage marks a VM that was started outside Quorate gets on the target. */
  readonly definition?: string | undefined;
  /** Is called if the migration has also removed a persistent definition here. */
  readonly onUndefined?: () => void;
  /** Whether the target knows the arguments that make attached disks pause the guest on an error. */
  readonly knowsErrorDefaults?: boolean;
  /**
   * A process that libvirt has started keeps libvirt's user on the target. libvirt would give a file in a `shared_mount` to
   * another user while the source still writes to it.
   */
  readonly keepsUser?: boolean;
  /** The bandwidth limit in MiB/s. If it is 0 or missing, only a limit set with `virsh migrate-setspeed` applies. */
  readonly bandwidthMibPerS?: number | undefined;
  /** The local disks that go along, through a relay on this port. That relay applies the bandwidth limit to them. */
  readonly disks?: MovedDisks | undefined;
}

interface MovedDisks {
  readonly files: MovedFiles;
  readonly port: number;
  /**
   * Throws MIGRATION_REFUSED if the VM has other files by now. It is called once the target's XML is settled, because libvirt
   * refuses the migration if a disk is attached after that.
   */
  check(): Promise<void>;
}
