/** A VM's record, which hosts store and report, and the names and limits that it uses. */
import { z } from "zod";
import { TermSchema } from "../messages/voter-state.ts";
import { NodeIdSchema } from "../cluster-config.ts";
import { MoveMarkSchema } from "./balancing.ts";
import { DiskDoubtsSchema } from "./disk-doubts.ts";
import { DiskMoveSchema } from "./disk-move.ts";

/** An ASCII letter or digit, or any visible character beyond ASCII. None of these means anything to a shell, XML or virsh. */
const LETTER = String.raw`[A-Za-z0-9]|[^\p{ASCII}\p{C}\p{Z}]`;
const VM_NAME = new RegExp(`^(?:${LETTER})(?:(?:${LETTER}|[_.+ -]){0,61}(?:${LETTER}|[_.+-]))?$`, "u");

/** Files are named after a VM. 63 code units are at most 189 bytes, which leaves room for a suffix. */
function isVmName(name: string): boolean {
  return VM_NAME.test(name) && name.length <= 63;
}

/** A VM's name in libvirt. The API's document gets no pattern, because many clients cannot compile `\p`. */
export const VmIdSchema = z.string().refine(isVmName, "Invalid name of a VM");
export type VmId = z.infer<typeof VmIdSchema>;

/**
 * Every host parses a definition synchronously, in the process that renews its gates, so its size is limited. libvirt's
 * own definitions have 5 to 20 KiB, and one with 255 disks has 3500 tags. Within these limits, parsing takes 30 ms at
 * most.
 */
export const DEFINITION_LIMIT_BYTES = 256 * 1024;
/** The limit on occurrences of `<`, which counts every tag, comment and the like. */
export const DEFINITION_LIMIT_TAGS = 4000;
/**
 * The limit on occurrences of `xmlns`. libvirt's definitions have one or two. The parser copies each nested one for
 * every element inside it.
 */
export const DEFINITION_LIMIT_NAMESPACES = 64;

/**
 * Identifies one placement, which allows one owner to start one VM once. A placement that was released is never used
 * for another start. {0, 0} marks a VM that was found on its host before any master placed it.
 */
export const PlacementNameSchema = z.object({
  term: TermSchema,
  /** Increases with every decision of the term's master, even across restarts of its process. */
  number: z.int().min(0),
});
export type PlacementName = z.infer<typeof PlacementNameSchema>;

export const ViewNameSchema = z.object({ term: TermSchema, number: z.int().min(0) });
export type ViewName = z.infer<typeof ViewNameSchema>;

/**
 * How a VM leaves its host in a drain or on a move command. The default is `live`.
 * - `live`: by live migration.
 * - `restart`: it is shut down and started on the other host.
 * - `live-or-restart`: by live migration and, if that is aborted, by a restart.
 */
export const VmMoveSchema = z.enum(["live", "restart", "live-or-restart"]);
export type VmMove = z.infer<typeof VmMoveSchema>;

/** The upper limit of `machines.memory_percent`. */
export const MEMORY_PERCENT_MAXIMUM = 1000;

/** The upper limit of `machines.relocate_after`, and of a VM's own value: one day. */
export const RELOCATE_AFTER_MAXIMUM_MS = 86_400_000;

/**
 * An entry of a record's `started.given`. It means that the VM's process and interfaces were created by libvirt alone,
 * so no gate can tell them from others. Records store these exact words and hosts compare them, so they are a
 * value of the format, and no message is made from them.
 */
export const UNGATED_PROCESS_NOTE = "a process that libvirt started by itself";

/** What a NIC is connected to. `kind` is its type, followed by that of its `<virtualport>` in parentheses. */
const NicLinkSchema = z.object({
  kind: z.string(),
  source: z.string(),
  network: z.string().optional(),
  /** Each host has a separate network or bridge of that name. */
  isPerHost: z.literal(true).optional(),
});
export type NicLink = z.infer<typeof NicLinkSchema>;

/** What keeps every other host from starting a VM. */
const BindingSchema = z.enum(["disk", "network"]);
export type Binding = z.infer<typeof BindingSchema>;

/** Why Quorate itself lets a VM run without a lease: it is bound, or the stop of another host takes the quorum away. */
export const MarkCauseSchema = z.enum([...BindingSchema.options, "departure"]);
export type MarkCause = z.infer<typeof MarkCauseSchema>;

/** One VM in its owner's inventory. Only the owner writes the record. */
export const VmRecordSchema = z.object({
  vm: VmIdSchema,
  /** The placement under which the writer owns, or owned, the VM. */
  placement: PlacementNameSchema,
  /** Increases with every change that the writer makes under one placement. */
  revision: z.int().min(0),
  /**
   * The serial of the newest command from the cluster's records that this record includes (ADR 51). Missing means none.
   */
  applied: z.int().min(0).optional(),
  /** The SHA-256 of the VM's definition (its libvirt XML) in hex, under which the text is stored. */
  definition: z.string(),
  memoryMib: z.int().min(0),
  vcpus: z.int().min(0),
  /** A VM with a higher priority is placed first. */
  prio: z.int(),
  /** The desired state. "undefined" means that the VM is no longer to be managed. */
  wanted: z.enum(["running", "stopped", "undefined"]),
  /** `local` means that the VM's disks exist only on the writer's host. */
  storage: z.enum(["shared", "local"]),
  /** The sorted names of the storages that the VM's disks need. */
  storages: z.array(z.string()),
  /** The libvirt networks in the definition that each host has for itself. 1.1.0 drops this and the next field. */
  hostNetworks: z.array(z.string()).optional(),
  /** Such networks keep the VM on its host by default. A VM from 1.1.0 lacks this, so that it keeps its failover. */
  keepsNetworks: z.literal(true).optional(),
  /**
   * The host-local overlay file that the guest has written to since a snapshot of a shared disk was taken. Starting the
   * VM from the shared disk would lose those writes. Null or missing means that there is none.
   */
  snapshot: z.string().nullable().optional(),
  /** The disks that may have their newest data in another image. 1.1.0 drops this and the next four fields. */
  diskDoubts: DiskDoubtsSchema.optional(),
  /** The last instance may have changed its disks without that being reported, so the next start examines their files. */
  mayBeStale: z.literal(true).optional(),
  /** The images that an administrator has named for the next start, which therefore does not doubt them. */
  chosenImages: z.array(z.string()).optional(),
  /** Where the VM has had overlays apart from its images, the latest first. */
  overlayDirectories: z.array(z.string()).optional(),
  /**
   * Digests of the images that the running VM has left, the latest first. Overlays are listed apart, so that daily backups
   * do not displace the lowest images, which a file in git names.
   */
  formerImages: z.object({ bases: z.array(z.string()), overlays: z.array(z.string()) }).optional(),
  /**
   * For each host that the VM's local disks have left, the placement to which they last went. Once this is committed, that
   * host deletes its images (ADR 117). 1.1.0 drops the field.
   */
  disksLeft: z.array(z.object({ node: NodeIdSchema, to: PlacementNameSchema })).optional(),
  /** Whether the VM is moved by live migration or by a restart. */
  move: VmMoveSchema.optional(),
  /** The preferred host for the VM's first start, or for one by a libvirt tool. The host that starts the VM removes this field. */
  firstNode: NodeIdSchema.optional(),
  /**
   * The VM is to run only if the libvirt tool that waits on its host starts it, and is stopped otherwise (ADR 93). The host
   * removes this field once the record has the new instance's images.
   */
  onlyByTool: z.literal(true).optional(),
  /**
   * `vm start` was given since an instance last ended. A host may have booted the guest and died before it reported that, so a
   * managed save counts as stale (ADR 93).
   */
  mayHaveBooted: z.literal(true).optional(),
  /** A command on that host is to have the disks of the stopped VM, which does not start meanwhile (ADR 79). */
  hold: z.object({ id: z.uuid(), node: NodeIdSchema }).optional(),
  /**
   * Set by `vm release`, together with the desired state "undefined" (ADR 81). `process` identifies the QEMU process that
   * keeps its placement until it ends, and is null if the VM was stopped.
   */
  handedBack: z.object({ process: z.string().nullable() }).optional(),
  /** The VM's last move. */
  moved: MoveMarkSchema.optional(),
  /**
   * The host of the guest's last run that has ended, and the most memory that the managed VMs there had together meanwhile. That
   * is 0 if the guest has never run, and missing if it was not noted. 1.1.0 drops the field.
   */
  lastRun: z.object({ node: NodeIdSchema, withMib: z.int().min(0).optional() }).optional(),
  /** The last probe that the VM has passed on any host, as text. */
  passedProbe: z.string().optional(),
  /** Overrides `machines.relocate_after` for this VM. Null or missing: the cluster's value applies. */
  relocateAfterMs: z.int().min(0).nullable().optional(),
  /**
   * False if some of the VM's I/O bypasses the gates (macvtap, hostdev and the like), so that a lease alone does not
   * fence it.
   */
  gated: z.boolean(),
  /**
   * The VM was gated until a change outside Quorate, which no `vm define` has accepted since (ADR 92). It means nothing
   * while the VM is gated.
   */
  failoverEnded: z.boolean().optional(),
  /**
   * The lease does not stop the writes to some disk. Its storage does, once the next owner has had it refuse the old host.
   * Missing means false.
   */
  fencedByStorage: z.boolean().optional(),
  /**
   * Describes the instance under this placement, and is written before it starts. The VM's definition may have changed
   * since, and applies from the next start. It is null or missing if nothing was started, or if a release before
   * 1.1.0 started it.
   */
  started: z
    .object({
      definition: z.string(),
      gated: z.boolean(),
      fencedByStorage: z.boolean().optional(),
      /**
       * Descriptions of what was added to the running instance but is not in its definition, and so is lost at a
       * restart.
       */
      given: z.array(z.string()).optional(),
      /** Why a lease does not fence the instance, as far as a comparison with the running domain has shown. */
      ungated: z.array(z.string()).optional(),
      /** The targets of the disks that lack the error policy or the cache mode that a start gives them. */
      unprepared: z.array(z.string()).optional(),
      /** The instance has a disk of its host that the next definition lacks. */
      hasLocalDisk: z.boolean().optional(),
      /** The instance's NICs on bridges, devices and libvirt networks that `definition` does not use. */
      addedNics: z.array(NicLinkSchema).optional(),
      /** The instance has no guest, and serves the `hold` with this id. */
      hold: z.string().optional(),
      /** A note on each detached disk and changed medium, which a restart brings back. */
      removed: z.array(z.string()).optional(),
      /** The source's `released.ranWith`, until this host has compared the instance that has migrated here. */
      arrivedWith: z.string().optional(),
      /** The instance's memory and CPUs, if it has more than its next start will give it. */
      size: z.object({ memoryMib: z.int().min(0), vcpus: z.int().min(0) }).optional(),
      /** The instance's memory, if the definition has been given more since the start. */
      memoryBeforeMib: z.int().min(0).optional(),
    })
    .nullable()
    .optional(),
  /**
   * Whether the writer paused the guest because it had no lease. If so, it also resumes the guest, even in a later
   * incarnation. Records from before 1.1.0 may lack this.
   */
  suspended: z.boolean().optional(),
  /** The guest was paused outside Quorate when its live migration began, so the target pauses it again. */
  migratesPaused: z.boolean().optional(),
  /**
   * The instance of this placement was being asked to shut down when that was withdrawn. For an hour, its end is not
   * taken for the guest's own decision.
   */
  restartsAfter: PlacementNameSchema.optional(),
  /**
   * The host's node is stopped briefly while the VM keeps running, so other hosts wait a while before they relocate it.
   */
  returns: z.boolean().optional(),
  /**
   * A guarantee by the record's holder: since this was set, any ungated instance here was started under an armed
   * watchdog, which resets the host at most this long after it was last fed. It is never withdrawn, so every later
   * holder starts the VM under a watchdog or not at all. Missing means no guarantee.
   */
  watchdogUs: z.int().min(1).optional(),
  /**
   * The mark: as of `revision`, the instance under this placement is to keep running without a lease (ADR 114). A mark
   * without a `cause` is an operator's, and so is every mark to 1.1.0.
   * - `asked`: the mark is not known to be committed yet.
   * - `open`: the gates are open without a timeout.
   * - `ending`: the gates are about to get their timeout back.
   */
  unprotected: z
    .object({
      revision: z.int().min(0),
      stage: z.enum(["asked", "open", "ending"]),
      cause: MarkCauseSchema.optional(),
      /** Quorate was stopped on the host and has left the VM running, so the host is silent on purpose. */
      stays: z.boolean().optional(),
    })
    .optional(),
  /**
   * The VM has a local disk on this host, and no other host has been given the VM since that was committed. So its start
   * there needs no proof that a silent host is off (ADR 114). 1.1.0 drops the field.
   */
  soleHost: NodeIdSchema.optional(),
  /**
   * The placement has ended on the writer's host: no instance is left and none will be started under it. This is
   * written to disk before it is reported. `to` is the placement of the target of a live migration, and `ranWith`
   * the definition of the instance that went there, if that differs from the record. `removed` is that instance's too.
   */
  released: z
    .object({
      to: PlacementNameSchema.nullable(),
      ranWith: z.string().optional(),
      /** No gate held the instance that went there, whatever the record's definition says. */
      wasUngated: z.literal(true).optional(),
      removed: z.array(z.string()).optional(),
      /** The local disks went along, from the writer's host to node `to`. It is removed when the old images are. */
      disks: z.object({ from: NodeIdSchema, to: NodeIdSchema, move: DiskMoveSchema }).optional(),
    })
    .nullable(),
});
export type VmRecord = z.infer<typeof VmRecordSchema>;

/** The digest of the definition from which the record's instance was started, or else of the one for the next start. */
export function runningDefinition({ started, definition }: Pick<VmRecord, "started" | "definition">): string {
  return started?.definition ?? definition;
}
