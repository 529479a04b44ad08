/** An entry of the start guard's list. */
export interface GuardedVm {
  readonly name: string;
  /** Empty while this host lacks the VM's definition. */
  readonly uuid: string;
  /** Whether the VM itself may be started by hand here. Other domains are still kept from its disks. */
  readonly isFree: boolean;
  /** Says where the VM is, and which command to use. */
  readonly text: string;
  readonly diskKeys: readonly string[];
}

/** The keys by which the start guard recognises the images to which no other domain may write. */
export interface DiskKeys {
  readonly onAllHosts: readonly string[];
  /** Those of local images. On any other host, the same path is another disk. */
  readonly onItsHost: readonly string[];
}
