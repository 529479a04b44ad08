/**
 * What a master and the hosts of virtual machines say to each other. Every message is a complete statement of the
 * sender's present knowledge, repeated until taken: a lost one heals by the next.
 * See docs/adr/0013-placements-live-with-the-owner.md.
 */
import { z } from "zod";
import { TermSchema } from "./ballot.ts";
import { NodeIdSchema, WatchdogConfigSchema } from "./cluster-config.ts";
import { UnnamedPortalSchema } from "./vm-portals.ts";
import { MigrationBandwidthSchema, MigrationProgressSchema, ProcessorSchema } from "./vm-migration.ts";

/** A VM's name, as libvirt has it. Older versions reject blanks: see the feature `names-with-blanks`. */
export const VmIdSchema = z.string().regex(/^[A-Za-z0-9](?:[A-Za-z0-9_.+ -]{0,61}[A-Za-z0-9_.+-])?$/);
export type VmId = z.infer<typeof VmIdSchema>;

/**
 * A definition is parsed in one go by the process that keeps the leases alive, on every host that gets it. libvirt's own
 * are of 5 to 20 KiB; one of 255 disks has 3500 tags. What is within the limits takes 30 ms at the worst.
 */
export const DEFINITION_LIMIT_BYTES = 256 * 1024;
/** Counted by `<`: every tag, comment and the like. */
export const DEFINITION_LIMIT_TAGS = 4000;
/** Counted by `xmlns`. libvirt's own have one or two; each that is nested is copied by the parser for all inside it. */
export const DEFINITION_LIMIT_NAMESPACES = 64;

/**
 * Names one placement for ever: one machine, one owner, one start. What was given up under it is never started under
 * it again. {0, 0} is the placement of a machine that was found on its host before any master spoke.
 */
export const PlacementNameSchema = z.object({
  term: TermSchema,
  /** Rises within the term with every decision of its master, over restarts of its process too. */
  number: z.int().min(0),
});
export type PlacementName = z.infer<typeof PlacementNameSchema>;

export const ViewNameSchema = z.object({ term: TermSchema, number: z.int().min(0) });
export type ViewName = z.infer<typeof ViewNameSchema>;

/**
 * How a machine leaves a host that is drained, or is moved: with its memory; shut down there and started here; or the one
 * and, where that is broken off, the other. `live` unless its record says otherwise.
 */
export const VmMoveSchema = z.enum(["live", "restart", "live-or-restart"]);
export type VmMove = z.infer<typeof VmMoveSchema>;

/** The upper limit of `machines.relocate_after`, and of a VM's own value: one day. */
export const RELOCATE_AFTER_MAXIMUM_MS = 86_400_000;

/**
 * Among what a machine was given while it runs: its process and its interfaces are libvirt's own, and no gate tells them from
 * others'. In words, as the rest of it: what does not know it shows it.
 */
export const OUTSIDE_PROCESS = "a process that libvirt started by itself";

/** One machine as its owner's inventory has it. The owner is its only writer. */
export const VmRecordSchema = z.object({
  vm: VmIdSchema,
  /** Under which the writer owns, or owned, the machine. */
  placement: PlacementNameSchema,
  /** Rises with every change that the writer makes under one placement. */
  revision: z.int().min(0),
  /** The serial of the newest command in the cluster's records that it contains (ADR 51). Missing: none. */
  applied: z.int().min(0).optional(),
  /** Names the definition (the domain's XML) among the documents: its SHA-256, hex. */
  definition: z.string(),
  memoryMib: z.int().min(0),
  vcpus: z.int().min(0),
  /** Higher is placed first. */
  prio: z.int(),
  wanted: z.enum(["running", "stopped", "undefined"]),
  /** `local`: its disks lie on the writer's host only. */
  storage: z.enum(["shared", "local"]),
  /** The storages that its disks need, by name, sorted. */
  storages: z.array(z.string()),
  /**
   * The file of the writer's host alone that the guest writes to since somebody made a snapshot of a disk which others
   * reach too: from that disk it would go back in time. Null or missing: none.
   */
  snapshot: z.string().nullable().optional(),
  move: VmMoveSchema.optional(),
  /** The host for its first start, if that can take it. The host that starts it drops this. */
  firstNode: NodeIdSchema.optional(),
  /** Overrides `machines.relocate_after` for this VM. Null or missing: the cluster's value applies. */
  relocateAfterMs: z.int().min(0).nullable().optional(),
  /** False when something of it passes by the gates (macvtap, hostdev …): a lease alone does not fence it. */
  gated: z.boolean(),
  /**
   * What runs under this placement, from before its start: the definition may have been changed since, and counts from
   * the next start. Null or missing: nothing was started, or by a version that did not say.
   */
  started: z
    .object({
      definition: z.string(),
      gated: z.boolean(),
      /** What it was given while it runs and its definition has not, in words: a restart loses it. */
      given: z.array(z.string()).optional(),
      /** Its memory and CPUs, where it runs with more than its next start gives it. */
      size: z.object({ memoryMib: z.int().min(0), vcpus: z.int().min(0) }).optional(),
    })
    .nullable()
    .optional(),
  /**
   * Whether the writer itself has paused the guest, for want of a lease: then it resumes it too, in its next life as in this
   * one. Missing: by a version that did not say.
   */
  suspended: z.boolean().optional(),
  /** Its host's node is away for a moment, and it runs on there: the others wait a while before they start it elsewhere. */
  returns: z.boolean().optional(),
  /**
   * A promise of whoever keeps the record: since it stands, nothing that the gates do not hold was started here but under
   * an armed watchdog which resets the host this long after it was fed last, at the most. Never withdrawn: who has it
   * starts the machine so, or not at all. Missing: no promise.
   */
  watchdogUs: z.int().min(1).optional(),
  /**
   * An operator wants what runs under this placement to run on without a lease (ADR 46), since this revision. `asked`: until all
   * hosts have stored its mark; `open`: its gates have no end; `ending`: until they have one again.
   */
  unprotected: z.object({ revision: z.int().min(0), stage: z.enum(["asked", "open", "ending"]) }).optional(),
  /**
   * The placement is over on the writer's host: nothing is left of it and nothing will be started under it. Written
   * before it is said. `to` is the placement that a live migration went to.
   */
  released: z.object({ to: PlacementNameSchema.nullable() }).nullable(),
});
export type VmRecord = z.infer<typeof VmRecordSchema>;

/** On every host's disk: this machine may run on that node without a lease, until a newer record says otherwise. */
export const UnprotectedMarkSchema = z.object({
  vm: VmIdSchema,
  node: NodeIdSchema,
  placement: PlacementNameSchema,
  revision: z.int().min(0),
});
export type UnprotectedMark = z.infer<typeof UnprotectedMarkSchema>;

/** A host's inventory as it lies on its disk. */
export const VmInventoryFileSchema = z.object({
  records: z.array(VmRecordSchema),
  marks: z.array(UnprotectedMarkSchema).optional(),
  /** In the file only: records of forgotten VMs with blanks in their names, for which an older version would refuse it. */
  forgotten: z.array(VmRecordSchema).optional(),
});
export type VmInventory = z.infer<typeof VmInventoryFileSchema>;
/** The number of the newest life of the process that keeps it. */
export const VmLifeFileSchema = z.object({
  incarnation: z.int().min(0),
  /** The host's newest placement under a version that did not save firmware state. Such a version drops this field. */
  firmwareUnsavedUntil: PlacementNameSchema.optional(),
});
/** The watchdog that this host armed and has not taken down. */
export const ArmedWatchdogFileSchema = z.object({ watchdog: WatchdogConfigSchema.nullable() });

/**
 * `incoming`: a live migration's target, paused, its memory not yet complete; `incoming-complete`: complete, paused;
 * `moved-out`: its source after it, stopped for good; `ended`: there, and will never run again.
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

/** A copy of a machine on a host, in whatever state. None in a report means that there is none. */
export const InstanceReportSchema = z.object({
  vm: VmIdSchema,
  state: InstanceStateSchema,
  /** The placement that it was started under; null for one that nobody here ordered. */
  placement: PlacementNameSchema.nullable(),
  /** Its owner still has the word of a master on it and the lease has not lapsed since. */
  confirmed: z.boolean(),
  /** Its host was out of the view since its last confirmation: it may have been relocated meanwhile. */
  wasOut: z.boolean(),
  /** With `wasOut`: the term of the view from which the host first learnt of it. Missing: unknown. */
  outInTerm: TermSchema.optional(),
  /** Its host's watchdog, which was promised for it, is lost: nobody may count on that. */
  unguarded: z.boolean().optional(),
  /** So often in a row it was found paused though nobody had paused it: it is resumed later and later. */
  relapses: z.int().min(2).optional(),
  /** Paused, and not by its host: left alone until whoever did it resumes it. */
  held: z.boolean().optional(),
  /** Beside `held`: the guest has panicked and libvirt preserves it, or the guest's watchdog has paused it. */
  pausedBy: z.enum(["panic", "watchdog"]).optional(),
  /** Bridges of its NICs on which other hosts reach each other and not this one: nobody reaches it there. */
  cutOff: z.array(z.string()).optional(),
  /** By node, the bridges that stand for those on a host which maps the VM's libvirt networks to others. */
  cutOffAs: z.record(z.string(), z.array(z.string())).optional(),
  /** Its storage has not served it here for `storage_patience`: it may be ended, and started where that answers. */
  stranded: z.boolean().optional(),
  /** It runs on behind closed gates while its host's node is away for a moment. */
  stays: z.boolean().optional(),
  /** Its gates are open without an end. */
  unprotected: z.boolean().optional(),
  /** The live migration of which this is the source. A new master takes it over by this. */
  migration: z
    .object({
      to: NodeIdSchema,
      target: PlacementNameSchema,
      /** The source is cancelling it. It may still complete. */
      cancelling: z.boolean().optional(),
      progress: MigrationProgressSchema.optional(),
    })
    .optional(),
});
export type InstanceReport = z.infer<typeof InstanceReportSchema>;

/** Why a placement came to nothing on a host. */
export const InstanceFailureSchema = z.object({
  vm: VmIdSchema,
  placement: PlacementNameSchema,
  /** The target of the live move that failed; null or missing: something else did. */
  move: PlacementNameSchema.nullable().optional(),
  code: z.string(),
  message: z.string(),
  /** What an operator can do about a failed live migration. */
  hint: z.string().optional(),
});
export type InstanceFailure = z.infer<typeof InstanceFailureSchema>;

/** A host to everybody: what it has. Sent only after it has looked. On change and every T/2. */
export const VmReportSchema = z.object({
  node: NodeIdSchema,
  /** Rises with every life of the process; a statement to an earlier life counts for nothing. */
  incarnation: z.int().min(0),
  sequence: z.int().min(0),
  /** The newest statement carried in; nothing older will ever be obeyed by this life or a later one. */
  adopted: PlacementNameSchema,
  view: ViewNameSchema,
  /** Sorted by machine. */
  copies: z.array(InstanceReportSchema),
  records: z.array(VmRecordSchema),
  /** Those on its disk, sorted by machine. */
  marks: z.array(UnprotectedMarkSchema).optional(),
  /** This life found its records damaged: a machine that it does not name it may have had all the same. */
  recordsLost: z.boolean().optional(),
  failures: z.array(InstanceFailureSchema),
  memoryMib: z.int().min(0),
  vcpus: z.int().min(0),
  /** Names of storages that this host cannot reach. */
  storageGone: z.array(z.string()),
  /** Devices on which other hosts reach each other and not this one. */
  networkGone: z.array(z.string()).optional(),
  /** Bridges that its machines are on. */
  bridges: z.array(z.string()).optional(),
  /** Its hypervisor does not say what is here: nothing is given to this host. */
  hypervisorSilent: z.boolean().optional(),
  /** The timeout of the watchdog that the host can arm, in microseconds; null: it has none. */
  watchdogUs: z.int().min(0).nullable().optional(),
  /** It is being stopped for good: nothing is given to it, and what runs there leaves. */
  leaving: z.boolean().optional(),
  /** Only for a while: what cannot be moved live runs on there. */
  keepsLocal: z.boolean().optional(),
  /** This host's processor. Released versions do not report it. */
  processor: ProcessorSchema.optional(),
  /** The VMs here that were given that processor as it is, and so migrate only to a host with a like one. */
  hostCpuVms: z.array(VmIdSchema).optional(),
  /** iSCSI portals that VMs here are connected to and that nothing names. */
  portals: z.array(UnnamedPortalSchema).optional(),
  /** This host hears one of an earlier version, or did until a moment ago. */
  upgrading: z.boolean().optional(),
  /** Those of VM_FEATURES that this host's version has. */
  features: z.array(z.string()).optional(),
  /** The digest of its `HostOffer`. Missing: by a version that makes none. */
  offer: z.string().optional(),
  /** The revision of its `FirmwareIndex`. Missing: that is empty. */
  firmware: z.string().optional(),
});
export type VmReport = z.infer<typeof VmReportSchema>;

/** What a master wants of one machine on one host. A machine that no order names is left as it is, gates shut. */
export const VmOrderSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("run"),
    vm: VmIdSchema,
    /** Yours under this name. A copy of another one is destroyed first. */
    placement: PlacementNameSchema,
    /** For a start: everything a host needs to become the machine's writer. */
    record: VmRecordSchema,
    /** A start waits this long from the receipt: what the fenced owner sent may still be on its way. */
    waitUs: z.int().min(0),
    /** No other host can take it: it stays behind if its own is being stopped only for a while. */
    stays: z.boolean().optional(),
    /** Every host has stored the mark of the record's `unprotected`. */
    marked: z.boolean().optional(),
  }),
  /** Yours, and must not run. */
  z.object({ kind: z.literal("stop"), vm: VmIdSchema, placement: PlacementNameSchema }),
  /** Not yours. `forget`: its record here is outdated, and the newer one is known to be kept by its owner. */
  z.object({
    kind: z.literal("destroy"),
    vm: VmIdSchema,
    owner: NodeIdSchema.nullable(),
    forget: z.boolean(),
  }),
  /** A live migration will come; start it paused and gated under this name. It is not yours until a `run`. */
  z.object({
    kind: z.literal("incoming"),
    vm: VmIdSchema,
    placement: PlacementNameSchema,
    from: NodeIdSchema,
    record: VmRecordSchema,
  }),
  /** Yours; move it live. Without success it stays yours. */
  z.object({
    kind: z.literal("migrate"),
    /** An operator's limit for this migration, which overrides `migration_bandwidth`. */
    bandwidthMibPerS: MigrationBandwidthSchema.optional(),
    vm: VmIdSchema,
    placement: PlacementNameSchema,
    to: NodeIdSchema,
    target: PlacementNameSchema,
  }),
]);
export type VmOrder = z.infer<typeof VmOrderSchema>;

/** The master of `term` to one life of one host. Without orders it only asks. */
export const VmAssignmentSchema = z.object({
  term: TermSchema,
  view: ViewNameSchema,
  /** Rises with every change of the orders to this host. */
  number: z.int().min(0),
  from: NodeIdSchema,
  to: NodeIdSchema,
  incarnation: z.int().min(0),
  /**
   * The master knows that the host is being stopped, and says of each machine there what becomes of it. Missing: by a
   * version that does not care.
   */
  clears: z.boolean().optional(),
  /** Marks that the host lacks, and those of its own that a newer record has ended. What is not named stays. */
  marks: z.object({ add: z.array(UnprotectedMarkSchema), remove: z.array(UnprotectedMarkSchema) }).optional(),
  /** Sorted by machine, one for each at most. */
  orders: z.array(VmOrderSchema),
});
export type VmAssignment = z.infer<typeof VmAssignmentSchema>;

/** A piece of what one host's libvirt says to another's for a live move, in the order of `number`. */
export const VmTunnelSchema = z.object({
  id: z.string(),
  from: NodeIdSchema,
  number: z.int().min(0),
  /** In base64. Null: that side has hung up. */
  data: z.string().nullable(),
});
export type VmTunnel = z.infer<typeof VmTunnelSchema>;
