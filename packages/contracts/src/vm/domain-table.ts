/** What a host has read about libvirt's domains (ADR 88). It has no XML, which may hold passwords, so it can be recorded. */

/** A domain that libvirt knows, running or not. */
export interface ListedDomain {
  readonly name: string;
  readonly uuid: string;
  /** False for a transient domain, which libvirt forgets when it stops. */
  readonly persistent: boolean;
  readonly autostart: boolean;
  /** `virsh managedsave` has saved its memory, which `virsh start` would restore. */
  readonly hasSavedState: boolean;
}

export interface SeenDefinition {
  readonly digest: string;
  /** It runs as a managed VM's own user, so it stems from one that Quorate has written. */
  readonly hasOwnUser: boolean;
  /** A revert has failed, and left the snapshot's definition in libvirt's memory. Only libvirt's files show that. */
  readonly isUnsaved?: true | "unknown";
}

export interface SeenDomain extends ListedDomain {
  /** Changes with its snapshots and checkpoints. It is empty if there certainly are none. */
  readonly catalogStamp: string;
  /** The persistent definition. It is missing until it has been read, and always for an unmanaged domain. */
  readonly definition?: SeenDefinition;
}

/** Each part stays the same object until it changes. */
export interface DomainTable {
  /** Null until libvirt has listed them, and while no VM is managed. */
  readonly listed: readonly SeenDomain[] | null;
  /** A revision of each running domain's XML, by name. */
  readonly live: ReadonlyMap<string, number>;
}

/** The domains whose XML is needed. */
export interface DomainSelection {
  readonly managedUuids: ReadonlySet<string>;
  /** The managed VMs that run, and the other domains that do. */
  readonly runningNames: readonly string[];
  readonly unmanagedNames: readonly string[];
}
