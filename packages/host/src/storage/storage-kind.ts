/**
 * The interface for kinds of storage. A kind is a directory beside this file. Its pure part, a `StorageKind`, is listed in
 * kinds.ts. If it must act on the host, its `StorageDriver` is listed in drivers.ts.
 */
import type {
  FenceTestResult,
  FenceTestStep,
  NodeId,
  QuorateError,
  SanPlace,
  SanSurvey,
  StorageFence,
  ViewName,
  VmsConfig,
} from "@quorate/contracts";
import type { Element } from "@xmldom/xmldom";
import type { DiskLayer } from "../definition/disk-layers.ts";
import type { StorageReachability } from "../storage-probe/storage-probe.ts";

/**
 * What a kind has found out about a VM's storage, such as the export behind a path. Marks are stored in the definition's
 * `<metadata>`, so that every host fences the VM alike, whatever it has mounted or configured.
 */
export type StorageMark = Readonly<Record<string, string>>;

/** The shared storage that holds one image. */
export interface ImageStorage {
  /** The name of its `StorageKind`. */
  readonly kind: string;
  /** The same on every host, such as `10.0.9.1:/srv/vms`. */
  readonly name: string;
  /**
   * What stops the writes of a silent host.
   * - `lease`: that host's own gate.
   * - `storage`: the storage, once the next owner has called `StorageDriver.fence`.
   * - `none`: nothing, so a failover needs proof that the host is off.
   */
  readonly fencing: "lease" | "storage" | "none";
  /** Identifies the image on every host, if its path does not. Two VMs with the same one would corrupt it. */
  readonly imageId?: string;
  /** The image's path exists only on the VM's owner, from `StorageDriver.prepare` on. */
  readonly appearsAtStart?: true;
}

export type StorageConfig = Partial<VmsConfig>;

/** The part of a kind that only reads and rewrites definitions. `marks` are always this kind's own. */
export interface StorageKind {
  readonly name: string;
  /** The cluster's first definition with this kind's marks gets them only once all hosts are known to fence it. */
  readonly needsAllHosts?: true;
  /** Whether a disk with backing images fails over, provided that all of them are on kinds that say so. */
  readonly fencesBackingChains?: true;
  /** Returns null if the image is not on this kind of storage. */
  identify(layer: DiskLayer, marks: readonly StorageMark[]): ImageStorage | null;
  /**
   * Says why an image with the fencing `none` cannot be fenced, and what would help. The text follows
   * "disk vda (SOURCE) ". `hasOthers` is true if something else keeps the VM from failing over too.
   */
  obstacle?(layer: DiskLayer, marks: readonly StorageMark[], hasOthers: boolean): string;
  /** Says why an image that is on this kind of storage must stay on one host all the same. The text follows "it". */
  whyLocal?(layer: DiskLayer, marks: readonly StorageMark[]): string | null;
  /** Says why a definition that comes with marks must not be defined once the host finds none for it. */
  refuseUnmarked?(marks: readonly StorageMark[]): QuorateError;
  /** Whether `applyConfig` may change this definition. It runs often, so it must not parse the XML. */
  dependsOnConfig?(xml: string): boolean;
  /**
   * Brings a stored definition in line with the cluster's configuration, for the VM's next start. It must return
   * unchanged XML byte for byte. `failsOver` tells whether a definition has no obstacles.
   */
  applyConfig?(xml: string, config: StorageConfig, failsOver: (xml: string) => boolean): string;
  /** Changes a domain into what libvirt starts. `number` is the VM's. */
  rewrite?(domain: Element, marks: readonly StorageMark[], number: number): void;
  /** Undoes the paths of `rewrite` in a running domain's XML, so that it can be compared with the definition. */
  restore?(live: string): string;
  /** Undoes whatever else of `rewrite` would keep libvirt from starting the VM by itself. */
  unmark?(domain: Element, marks: readonly StorageMark[]): void;
}

/** A file or block device that a definition names. */
export interface HostImage {
  readonly path: string;
  readonly type: "file" | "block";
  /** False for media and backing images. */
  readonly isWritten: boolean;
  /** Set for a CD, a floppy or a read-only disk. The VM can start without it. */
  readonly isMedium?: true;
  /** Set if other VMs are meant to write to it too. */
  readonly isShareable?: true;
  /** Such as `qcow2`, if the definition says. */
  readonly format?: string;
  /** Set if the definition names its backing image, or says that it has none. libvirt then ignores its header. */
  readonly hasBackingStore?: true;
}

/** The backing image that an image's header names, by the path of that image. */
export type BackingImages = ReadonlyMap<string, { readonly path: string; readonly format: string }>;

/** A VM as a driver sees it. */
export interface StorageVm {
  readonly vm: string;
  /** The result of `vmNumber(uuid)`. */
  readonly number: number;
  readonly images: readonly HostImage[];
  readonly marks: readonly StorageMark[];
}

export interface RecogniseOptions {
  /** The files other than disks that the VM's process writes, such as its UEFI variables. */
  readonly otherFiles?: readonly string[];
  /** Nobody reads the warnings, so the checks that only produce some are skipped. */
  readonly marksOnly?: boolean;
  /** A move is to create the images. They get no marks if the host still needs something for them. */
  readonly areImagesNew?: boolean;
}

export interface Recognition {
  readonly marks: readonly StorageMark[];
  /** What the host or the server still needs, or why a storage cannot be fenced. `vm define` prints them. */
  readonly warnings: readonly string[];
}

/**
 * How an instance comes to this host. `handover` is what `StorageDriver.handover` returned on the source, for the running
 * instance. It is null if the source has prepared nothing, as for a VM that is being adopted.
 */
export type Arrival =
  { readonly by: "start" } | { readonly by: "migration"; readonly handover: string | null };

/** The core's `StorageUser` documents these. */
export interface JoiningUse {
  readonly mayWrite: boolean;
  readonly isUngated: boolean;
}

/** The core's step `join-storage` documents what a driver must guarantee. */
export interface JoinOrder {
  readonly view: ViewName;
  /** The VMs of this kind that are, or are about to be, on this host. One may be listed with two definitions. */
  readonly users: readonly (JoiningUse & { readonly vm: StorageVm })[];
  readonly otherNodes: readonly NodeId[];
  readonly config: StorageConfig;
}

export interface JoinResult {
  /** The VMs that must be paused before this host can register with their storage. */
  readonly blocked: readonly string[];
  readonly failures: readonly { readonly vm: string; readonly error: QuorateError }[];
  /** What is wrong, but keeps no VM here from running. */
  readonly problems: readonly QuorateError[];
}

/** Something on this host that uses block devices. */
export interface DiskUser extends Pick<SanSurvey["users"][number], "kind" | "name" | "isActive"> {
  readonly paths: readonly string[];
}

/** This host's part in `quorate storage test`. Only `run` changes anything. */
export interface FenceTest {
  find(name: string, mustBeActive: boolean): Promise<SanPlace>;
  survey(luns: readonly string[], scratch: SanPlace, users: readonly DiskUser[]): Promise<SanSurvey>;
  run(scratch: SanPlace, step: FenceTestStep): Promise<FenceTestResult>;
}

/**
 * The part of a kind that acts on this host. Every call can be repeated, also by a new process after a crash, so a driver
 * keeps its state in the kernel or in /run. It never touches a mount or device from this process, which renews the
 * leases, but only from child processes with a timeout. Calls throw QuorateError with a remedy.
 */
export interface StorageDriver {
  /** Finds the images that are on this kind, when a VM is defined on this host. Changes nothing. */
  recognise(images: readonly HostImage[], number: number, options?: RecogniseOptions): Promise<Recognition>;
  /** Lets this host write to the storages that fence hosts. Does nothing, quickly, if there are none. */
  join?(order: JoinOrder): Promise<JoinResult>;
  /** Resolves when the storage refuses all hosts but the spared ones, and none of their writes is left in it. */
  fence?(vm: StorageVm, order: StorageFence): Promise<void>;
  readonly fenceTest?: FenceTest;
  /** Makes the images usable by an instance that is about to be created. The VM's storage gate is open. */
  prepare(vm: StorageVm, arrival: Arrival): Promise<void>;
  /** What `prepare` has found in the images' headers, and libvirt must be told. It does no I/O. */
  backingImages?(number: number): BackingImages;
  /** Lets libvirt find the images of a stopped VM, until the next `prepare`. It names an overlay only after a file that exists. */
  showReadOnly?(vm: StorageVm): Promise<void>;
  /** Maps those of the paths that lead through symbolic links, and so are not what the marks say, to their real ones. */
  realPaths?(vm: StorageVm, paths: readonly string[]): Promise<ReadonlyMap<string, string>>;
  /** Called once the instance's process exists, and before its guest first runs. A kind that has it starts VMs paused. */
  confine?(vm: StorageVm): Promise<void>;
  /** Called when the storage gate of a surviving instance has opened again, and before it is resumed after a pause. */
  reconnect?(vm: StorageVm): Promise<void>;
  /** What the target of a live migration must know about this host's use of the storage. It does no I/O that can block. */
  handover?(number: number): string | null;
  /**
   * Called on the source when a live migration has ended the instance, while its gate is still open. It gives back what
   * the storage would otherwise withhold from the target. Does nothing, quickly, for a VM that does not use this kind.
   * With `isExiting`, the instance's process can never run again, but may still exist.
   */
  leave?(number: number, isExiting: boolean): Promise<void>;
  /**
   * Called while the instance is being destroyed behind a closed gate. It fails the requests that would keep the process
   * from exiting, and a `prepare` that is in flight. Does nothing, quickly, for a VM that does not use this kind.
   */
  abort?(number: number): Promise<void>;
  /**
   * Called when the instance is gone and its gate is closed. Once it resolves, nothing that the instance wrote can leave
   * this host, even if the gate opens for a later instance. Does nothing, quickly, for a VM that does not use this kind.
   */
  release(number: number): Promise<void>;
  /** Called for `vm release`. It makes the definition's own paths usable, and keeps them so after the instance has ended. */
  handBack?(vm: StorageVm): Promise<void>;
  /** Whether `name` has the form of this kind's `ImageStorage.name`. */
  canProbe(name: string): boolean;
  /** Checks whether this host reaches the storage. An error says nothing about the storage. */
  probe(name: string, timeoutMs: number): Promise<StorageReachability>;
  /**
   * The numbers of the VMs that must not be killed for the loss of this storage, whatever its probe says. Either their own
   * connections work, or the kernel queues their requests and `abort` cannot fail those, so that they could not exit.
   */
  served?(name: string): Promise<readonly number[]>;
  /** Whether a storage that passes its probe keeps this running VM's requests waiting. It takes a few seconds at most. */
  isStalled?(vm: StorageVm): Promise<boolean>;
  /** Called about twice a minute, and never at once after the start. Removes litter, and returns what is wrong on this host. */
  review?(): Promise<readonly QuorateError[]>;
  close(): Promise<void>;
}
