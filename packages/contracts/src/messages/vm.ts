/**
 * The messages between the master and the hosts about VMs. Each carries the sender's complete current state and is
 * repeated until it is acknowledged, so the next message makes up for a lost one. See
 * docs/adr/0013-store-placements-on-the-owner.md.
 */
import { z } from "zod";
import { LeftoverSchema } from "../vm/leftovers.ts";
import { ReceivedCodeSchema } from "./reason.ts";
import { TermSchema } from "./voter-state.ts";
import { NodeIdSchema } from "../cluster-config.ts";
import { MoveMarkSchema } from "../vm/balancing.ts";
import { DiskMoveSchema } from "../vm/disk-move.ts";
import { UnmanagedDisksSchema } from "../vm/disks.ts";
import { GuestHealthSchema } from "../vm/health.ts";
import { HostGraceSchema } from "../vm/lease-grace.ts";
import { UnnamedPortalSchema } from "../vm/portals.ts";
import { CopyReportSchema } from "../vm/replication.ts";
import { MigrationBandwidthSchema, MigrationProgressSchema } from "../vm/migration.ts";
import { FullDiskSchema, LowSpaceSchema } from "../vm/storage-space.ts";
import { ProcessorSchema } from "../vm/processors.ts";
import { PlacementNameSchema, ViewNameSchema, VmIdSchema, VmRecordSchema } from "../vm/record.ts";

/**
 * The state of an instance.
 * - `incoming`: the paused target of a live migration, whose memory is not complete yet.
 * - `incoming-complete`: the target, still paused, with all of its memory.
 * - `moved-out`: the source after the migration, stopped permanently.
 * - `ended`: the domain still exists, but will never run again.
 */
export const InstanceStateSchema = z.enum([
  "starting",
  "running",
  "paused",
  "incoming",
  "incoming-complete",
  "migrating",
  "moved-out",
  "ended",
]);
export type InstanceState = z.infer<typeof InstanceStateSchema>;

/** One instance on a host, in any state. If a report lists no instance of a VM, the host has none. */
export const InstanceReportSchema = z.object({
  vm: VmIdSchema,
  state: InstanceStateSchema,
  /** The placement under which the instance was started, or null if this host did not order the start. */
  placement: PlacementNameSchema.nullable(),
  /** The host has a lease, and the VM's own lease has had no gap since a master confirmed the placement. */
  confirmed: z.boolean(),
  /** The host has no lease, but the VM's gates are still open under its lease grace. */
  runsOn: z.boolean().optional(),
  /** The host has been out of the view since the last confirmation, so the VM may have been relocated meanwhile. */
  wasOut: z.boolean(),
  /** With `wasOut`: the term of the view from which the host first learnt of its removal. Missing means unknown. */
  outInTerm: TermSchema.optional(),
  /** The watchdog that the record guarantees has failed, so no host may rely on a reset. */
  unguarded: z.boolean().optional(),
  /** The watchdog that the record guarantees resets the host at its timeout. Otherwise it may take twice as long. */
  watchdogOnTime: z.boolean().optional(),
  /**
   * How many times in a row the instance was found paused although nobody had paused it. It is resumed with growing
   * delays.
   */
  relapses: z.int().min(2).optional(),
  /** The guest waits for space on this disk's storage. If its state is `running`, the write is only being tried again. */
  fullDisk: FullDiskSchema.optional(),
  /** Something other than Quorate paused the instance, so Quorate does not resume it. */
  held: z.boolean().optional(),
  /** With `held`: the guest has panicked and libvirt preserves it, or the guest's watchdog has paused it. */
  pausedBy: z.enum(["panic", "watchdog"]).optional(),
  /** An `InstanceCondition`. It is a string, because a later version may know more of them. */
  condition: z.string().optional(),
  /** What shows that the VM is being backed up. It is looked for only when a move is ordered, which then waits. */
  backup: z.string().optional(),
  health: GuestHealthSchema.optional(),
  /**
   * The guest is being asked to shut down. With `hasLimit` it is forced off if it takes too long. Otherwise it `isOverdue`
   * after five minutes.
   */
  stopping: z.object({ hasLimit: z.boolean().optional(), isOverdue: z.boolean().optional() }).optional(),
  /** How often libvirt has reset the guest after a panic or a hang within the last hour. */
  resets: z.int().min(1).optional(),
  /** With `starting`: the start waits for other guests on this host to boot (`starts_per_node`). */
  queued: z.boolean().optional(),
  /**
   * The bridges of the VM's NICs on which the other hosts reach each other but not this host, so the VM is unreachable
   * there.
   */
  cutOff: z.array(z.string()).optional(),
  /** The equivalents of `cutOff` by node, for hosts that map the VM's libvirt networks to other bridges. */
  cutOffAs: z.record(z.string(), z.array(z.string())).optional(),
  /** The VM's storage does not respond here. */
  unserved: z.boolean().optional(),
  /**
   * The VM's storage has not responded here for `storage_patience`, so the VM may be relocated to a host that reaches
   * it.
   */
  stranded: z.boolean().optional(),
  /** The instance keeps running while its host's node is stopped, behind closed gates unless it is `unprotected`. */
  stays: z.boolean().optional(),
  /** The instance's gates are open without a timeout. */
  unprotected: z.boolean().optional(),
  /** The live migration of which this instance is the source. A new master uses it to take the migration over. */
  migration: z
    .object({
      to: NodeIdSchema,
      target: PlacementNameSchema,
      /** The source is cancelling the migration, which may still complete. */
      cancelling: z.boolean().optional(),
      mark: MoveMarkSchema.optional(),
      progress: MigrationProgressSchema.optional(),
    })
    .optional(),
});
export type InstanceReport = z.infer<typeof InstanceReportSchema>;

/** Why a placement failed on a host. */
export const InstanceFailureSchema = z.object({
  vm: VmIdSchema,
  placement: PlacementNameSchema,
  /** The target placement of the live migration that failed. It is null or missing for other failures. */
  move: PlacementNameSchema.nullable().optional(),
  code: ReceivedCodeSchema,
  message: z.string(),
  /** What an operator can do about a failed live migration. */
  hint: z.string().optional(),
});
export type InstanceFailure = z.infer<typeof InstanceFailureSchema>;

/** An instance that its host has forced off in the course of a stop. */
const ForcedStopSchema = z.object({ vm: VmIdSchema, placement: PlacementNameSchema, message: z.string() });
export type ForcedStop = z.infer<typeof ForcedStopSchema>;

/** A VM's recent failures, as a master has counted them. The hosts share no clock, so times are ages. */
const ReportedRestartsSchema = z.object({
  vm: VmIdSchema,
  /** The master's term, and a number that increases with every change. */
  version: PlacementNameSchema,
  changedAgoMs: z.int().min(0),
  /** The record's `applied` at that time. */
  commands: z.int().min(0),
  /** The restarts that count against `max_restarts`. */
  agoMs: z.array(z.int().min(0)),
  /** The instance with this placement has ended by itself, so the next start counts too. */
  crashed: PlacementNameSchema.optional(),
  /** How often the VM has ended without running for a minute in between. */
  ends: z.int().min(0).optional(),
});
export type ReportedRestarts = z.infer<typeof ReportedRestartsSchema>;

/**
 * A host's report of its instances and records to all nodes. The host sends it only after it has inspected its
 * hypervisor, then on every change and every T/2.
 */
export const VmReportSchema = z.object({
  node: NodeIdSchema,
  /** Increases with every start of the process. An assignment addressed to an earlier incarnation is ignored. */
  incarnation: z.int().min(0),
  sequence: z.int().min(0),
  /** The newest assignment that the host has adopted. Neither this incarnation nor a later one obeys an older one. */
  adopted: PlacementNameSchema,
  view: ViewNameSchema,
  /** The host's instances, sorted by VM. */
  copies: z.array(InstanceReportSchema),
  records: z.array(VmRecordSchema),
  /** This incarnation found its records damaged, so the host may have owned VMs that the report does not list. */
  recordsLost: z.boolean().optional(),
  /** Nothing is left of these VMs under the placement in their record, but the disk does not take that release (ADR 108). */
  unsavedReleases: z.array(VmIdSchema).optional(),
  /** The VMs for which this host has, or may have, the files of a move with disks. */
  diskArrivals: z.array(VmIdSchema).optional(),
  failures: z.array(InstanceFailureSchema),
  /** The forced stops of the last minute. */
  forcedOff: z.array(ForcedStopSchema).optional(),
  memoryMib: z.int().min(0),
  /** The part of `memoryMib` that the host uses itself, without guests and caches. 1.1.0 does not report it. */
  hostUseMib: z.int().min(0).optional(),
  vcpus: z.int().min(0),
  /** Names of storages that this host cannot reach. */
  storageGone: z.array(z.string()),
  /** The interfaces on which the other hosts reach each other but not this host. */
  networkGone: z.array(z.string()).optional(),
  /** With ring 0 alone, this host would have no quorum. */
  withoutRingZero: z.boolean().optional(),
  /** The bridges that the host's VMs use. */
  bridges: z.array(z.string()).optional(),
  /** The hypervisor does not respond, so the instances are unknown and nothing is placed on this host. */
  hypervisorSilent: z.boolean().optional(),
  /** The timeout of the watchdog that the host can arm, in microseconds, or null if it has none. */
  watchdogUs: z.int().min(0).nullable().optional(),
  /** The host is being stopped, so nothing is placed on it and its VMs are moved away. */
  leaving: z.boolean().optional(),
  /** With `leaving`: the stop is brief, so VMs that cannot be migrated live keep running there. */
  keepsLocal: z.boolean().optional(),
  /** The host is leaving for `quorate shutdown`, so no VM is started or moved anywhere. */
  stopsCluster: z.boolean().optional(),
  /** With `leaving`: the hosts that stay will have no quorum. */
  takesQuorum: z.boolean().optional(),
  /** With `takesQuorum`: the host is shut down or rebooted, so its copies of replicated disks go away too. */
  goesDown: z.boolean().optional(),
  /** The VMs whose start a libvirt tool waits for here. With `hasRun`, the tool has just ended the VM, as for a revert. */
  toolStarts: z.array(z.object({ vm: VmIdSchema, hasRun: z.boolean() })).optional(),
  /** This host's processor. It is missing until the host has read it. */
  processor: ProcessorSchema.optional(),
  /**
   * The VMs here that use the host's CPU model unchanged, and so can migrate only to a host with a compatible
   * processor.
   */
  hostCpuVms: z.array(VmIdSchema).optional(),
  /** The running VMs with a `host-model` CPU, grouped by the features that the host of their start has given them. */
  hostModels: z.array(z.object({ guestFlags: z.string(), vms: z.array(VmIdSchema) })).optional(),
  /** The VMs here that libvirt would refuse to live-migrate. 1.1.0 does not report them. */
  migrationBlockers: z.array(z.object({ vm: VmIdSchema, why: z.string() })).optional(),
  /** The file systems here that are nearly full, and hold disks of running VMs or copies of replicated ones. */
  lowSpace: z.array(LowSpaceSchema).optional(),
  /** iSCSI portals that VMs here are connected to, but that neither their definitions nor the configuration name. */
  portals: z.array(UnnamedPortalSchema).optional(),
  /** What the target of a live migration must know about each instance's storage, by the name of the kind. */
  storageHandovers: z.array(z.object({ vm: VmIdSchema, kinds: z.record(z.string(), z.string()) })).optional(),
  /** The definitions of managed VMs that this host's libvirt keeps. */
  leftovers: z.array(LeftoverSchema).optional(),
  /** The running domains that Quorate did not start and that have writable disks, sorted by name. */
  unmanaged: z.array(UnmanagedDisksSchema).optional(),
  /** The running domains that have only the name of a managed VM, and so are not among the instances. */
  namesakes: z.array(z.string()).optional(),
  /** The last `unmanaged` of each host that has fallen silent. */
  unmanagedElsewhere: z
    .array(z.object({ node: NodeIdSchema, domains: z.array(UnmanagedDisksSchema) }))
    .optional(),
  /** The restarts of any host's VMs, for the next master. */
  restarts: z.array(ReportedRestartsSchema).optional(),
  /** This host's copies of replicated disks. */
  diskCopies: z.array(CopyReportSchema).optional(),
  /** The epoch of the host's lease grace, once no gate is open under an earlier one. */
  graceEpoch: z.int().optional(),
  /** This host hears a host with the previous release, or did until a moment ago. */
  upgrading: z.boolean().optional(),
  /** This host was asked to prepare for going back to the previous release. */
  goesBack: z.boolean().optional(),
  /** The `VM_FEATURES` of this host's version. */
  features: z.array(z.string()).optional(),
  /** The digest of the host's `HostOffer`. */
  offer: z.string().optional(),
  /** The revision of the host's `FirmwareIndex`. It is missing if the index is empty. */
  firmware: z.string().optional(),
});
export type VmReport = z.infer<typeof VmReportSchema>;

/**
 * The hosts that a VM's storage must refuse before the VM starts: all but the `spared` ones, including any that were
 * removed from the node list. A host that has registered under a later view than `view` was readmitted, and is spared too.
 */
export const StorageFenceSchema = z.object({
  /** The fenced hosts that are known to matter, because they may still have an instance. */
  nodes: z.array(NodeIdSchema),
  spared: z.array(NodeIdSchema),
  view: ViewNameSchema,
});
export type StorageFence = z.infer<typeof StorageFenceSchema>;

/** What the master wants a host to do with one VM. A VM without an order is left as it is, with its gates closed. */
export const VmOrderSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("run"),
    vm: VmIdSchema,
    /** The placement under which the host owns the VM. An instance of another placement is destroyed first. */
    placement: PlacementNameSchema,
    /** Everything that the host needs to start the VM and become the writer of its record. */
    record: VmRecordSchema,
    /**
     * The host delays the start by this long after receipt, because writes of the fenced owner may still be in transit.
     */
    waitUs: z.int().min(0),
    /** Set for a VM that is `fencedByStorage`, by the master that created the placement. No such VM starts without it. */
    fence: StorageFenceSchema.optional(),
    /** No other host can take the VM, so it keeps running if its host is stopped only briefly. */
    stays: z.boolean().optional(),
    /** The cluster's records have the mark in the record's `unprotected`. */
    marked: z.boolean().optional(),
  }),
  /** The host owns the VM, and must not run it. `mark` is set if the VM is moved by a restart. */
  z.object({
    kind: z.literal("stop"),
    vm: VmIdSchema,
    placement: PlacementNameSchema,
    mark: MoveMarkSchema.optional(),
    /** The guest is restarted by `on_failure: restart`, so it is forced off if it does not shut down. */
    hasFailed: z.boolean().optional(),
  }),
  /**
   * The host does not own the VM. With `forget` it also drops its outdated record, because the owner is known to store
   * a newer one.
   */
  z.object({
    kind: z.literal("destroy"),
    vm: VmIdSchema,
    owner: NodeIdSchema.nullable(),
    forget: z.boolean(),
    /** It is committed that the VM's disks have left the host in the move to this placement, so it deletes its images. */
    disksLeftTo: PlacementNameSchema.optional(),
  }),
  /**
   * The host prepares a paused, gated target for a live migration under this placement. It owns the VM only after a
   * `run` order.
   */
  z.object({
    kind: z.literal("incoming"),
    vm: VmIdSchema,
    placement: PlacementNameSchema,
    from: NodeIdSchema,
    record: VmRecordSchema,
    disks: DiskMoveSchema.optional(),
  }),
  /** The host owns the VM, and must migrate it live. If that fails, it remains the owner. */
  z.object({
    kind: z.literal("migrate"),
    /** An operator's limit for this migration, which overrides `migration_bandwidth`. */
    bandwidthMibPerS: MigrationBandwidthSchema.optional(),
    /** What the host writes into the VM's record once the VM has left. */
    mark: MoveMarkSchema.optional(),
    vm: VmIdSchema,
    placement: PlacementNameSchema,
    to: NodeIdSchema,
    target: PlacementNameSchema,
    disks: DiskMoveSchema.optional(),
  }),
]);
export type VmOrder = z.infer<typeof VmOrderSchema>;

/**
 * The orders of the master of `term` for one incarnation of one host. An assignment without orders only asks for a
 * report.
 */
export const VmAssignmentSchema = z.object({
  term: TermSchema,
  view: ViewNameSchema,
  /** Increases with every change of the orders for this host. */
  number: z.int().min(0),
  from: NodeIdSchema,
  to: NodeIdSchema,
  incarnation: z.int().min(0),
  /** The master knows that the host is being stopped, and the orders cover every VM there. */
  clears: z.boolean().optional(),
  /**
   * The VMs that the host marks by itself: the bound ones, or all, because the stop of another host is about to take the
   * quorum away. Without it, the host ends those marks.
   */
  mayMark: z.enum(["bound", "all"]).optional(),
  /** Without it the host has no lease grace, but its open gates keep the end that they have. */
  grace: HostGraceSchema.optional(),
  /** Sorted by VM, with at most one order per VM. */
  orders: z.array(VmOrderSchema),
});
export type VmAssignment = z.infer<typeof VmAssignmentSchema>;

/** One chunk of the connection between two hosts' libvirt during a live migration. Chunks are ordered by `number`. */
export const VmTunnelSchema = z.object({
  id: z.string(),
  from: NodeIdSchema,
  number: z.int().min(0),
  /** The bytes in base64. Null means that the sender has closed the connection. */
  data: z.string().nullable(),
});
export type VmTunnel = z.infer<typeof VmTunnelSchema>;
