/** The commands for VMs that the failover-actuator decides, and the sentences of their plans (ADR 112). */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";
import { MovePurposeSchema } from "./balancing.ts";
import { AbsolutePathSchema } from "./disk-move.ts";
import { MigrationBandwidthSchema } from "./migration.ts";
import { PlacementNameSchema, VmIdSchema, VmMoveSchema } from "./record.ts";
import { VmRulesSchema } from "./rules.ts";

/** The guest is forced off instead of asked to shut down. The caller asks its host for that with `machine-force-off`. */
const force = z.boolean().optional();

const SELECTION = {
  /** In the order in which they get the command. */
  vms: z.array(VmIdSchema).min(1),
  /** The operator has said `--all` instead of naming them. */
  all: z.boolean().optional(),
};

export const VmCommandSchema = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("start"),
    ...SELECTION,
    /** The caller waits until the VMs are ready. */
    waits: z.boolean().optional(),
  }),
  z.object({ kind: z.literal("stop"), ...SELECTION, force }),
  z.object({
    kind: z.literal("restart"),
    vm: VmIdSchema,
    force,
    /** The VMs that the caller restarts afterwards. The command is refused unless they run too. */
    later: z.array(VmIdSchema).optional(),
    /** Set when the command is repeated. It is refused unless this instance still runs, so nothing restarts twice. */
    placement: PlacementNameSchema.optional(),
  }),
  z.object({ kind: z.literal("forget"), vm: VmIdSchema, force }),
  z.object({
    kind: z.literal("protect"),
    names: z.union([z.literal("all"), z.array(VmIdSchema)]),
    /** False for `vm unprotect`. */
    isWanted: z.boolean(),
  }),
  z.object({ kind: z.literal("release"), vm: VmIdSchema, undo: z.boolean() }),
  z.object({ kind: z.literal("rename"), vm: VmIdSchema, to: VmIdSchema }),
  z.object({
    kind: z.literal("policy"),
    vm: VmIdSchema,
    prio: z.int().optional(),
    move: VmMoveSchema.optional(),
    /** Null restores the cluster's value. */
    relocateAfterMs: z.int().min(0).nullable().optional(),
    /** The text of each rule's flag that was given, by the rule's key. */
    rules: z.record(z.string(), z.string()).optional(),
    /** The rules that were not given are removed. */
    clearsRules: z.boolean().optional(),
  }),
  z.object({
    kind: z.literal("move"),
    vm: VmIdSchema,
    to: NodeIdSchema,
    force,
    bandwidthMibPerS: MigrationBandwidthSchema.optional(),
    purpose: MovePurposeSchema.optional(),
    /** The local disks go along, into `directory` or else to the paths that they have now. */
    withDisks: z
      .object({
        directory: AbsolutePathSchema.optional(),
        /** The new process keeps no write to them in its host's page cache. */
        bypassesCache: z.literal(true).optional(),
      })
      .optional(),
  }),
]);
export type VmCommand = z.infer<typeof VmCommandSchema>;
export type VmCommandOf<Kind extends VmCommand["kind"]> = Extract<VmCommand, { kind: Kind }>;

export const PlanSentencesSchema = z.object({
  /** What the command will do. A preview and a request for confirmation show it. */
  effects: z.array(z.string()),
  /** What stands in its way, although the command is accepted. */
  obstacles: z.array(z.string()),
  /** What the command prints once it is stored. */
  outcome: z.array(z.string()),
  /** Further consequences, which follow both `effects` and `outcome`. */
  notes: z.array(z.string()),
});
export type PlanSentences = z.infer<typeof PlanSentencesSchema>;

/** What a VM's host says about the VM for `vm release`. */
export const ReleasedVmSchema = z.object({
  isRunning: z.boolean(),
  /** What the VM still needs of Quorate. */
  dependsOn: z.array(z.enum(["drbd", "nfs-client", "reservation", "storage-gate"])),
  /** The paths of the logical volumes that Quorate has activated for it. */
  volumes: z.array(z.string()),
});
export type ReleasedVm = z.infer<typeof ReleasedVmSchema>;

/** What `vm policy` finds and changes. */
export const PolicyChangeSchema = z.object({
  isChanged: z.boolean(),
  /** The host that has the VM's record. Null if only the configuration names the VM. */
  node: NodeIdSchema.nullable(),
  /** The policies of the VM's record before the command, if the command changes them. */
  previous: z.object({ prio: z.int(), move: VmMoveSchema, relocateAfterMs: z.int().nullable() }).optional(),
  /** Missing unless the command sets rules. */
  rules: z
    .object({
      before: VmRulesSchema.optional(),
      after: VmRulesSchema.optional(),
      warnings: z.array(z.string()),
      /** The version of the configuration, if one was committed. */
      version: z.int().optional(),
    })
    .optional(),
});
export type PolicyChange = z.infer<typeof PolicyChangeSchema>;

/** The VMs of one command are committed in batches of this size, each of which may wait for a quorum and for the hosts. */
export const COMMAND_BATCH_SIZE = 50;

/** A request about replicated disks may inspect the disks of two hosts, one after the other, and then wait for a quorum. */
export const REPLICATION_LIMIT_MS = 100_000;
