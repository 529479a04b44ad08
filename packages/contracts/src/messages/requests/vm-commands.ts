/** The failover-actuator's requests that define, change and move VMs. */
import { z } from "zod";
import { TermSchema } from "../voter-state.ts";
import { NodeIdSchema } from "../../cluster-config.ts";
import { DefinitionCopySchema } from "../cluster-records.ts";
import { ReasonSchema } from "../reason.ts";
import {
  DEFINITION_LIMIT_BYTES,
  PlacementNameSchema,
  VmIdSchema,
  VmMoveSchema,
  VmRecordSchema,
} from "../../vm/record.ts";
import {
  PlanSentencesSchema,
  PolicyChangeSchema,
  ReleasedVmSchema,
  VmCommandSchema,
} from "../../vm/command.ts";
import { FirmwareContentsSchema } from "../../vm/firmware.ts";
import { DiskMoveSchema } from "../../vm/disk-move.ts";
import { MigrationBandwidthSchema } from "../../vm/migration.ts";
import { MovePurposeSchema } from "../../vm/balancing.ts";
import { answer, verb, OptionalIssuerSchema } from "./verb.ts";

const DesiredStateSchema = z.enum(["running", "stopped", "undefined"]);

/** The outcome of a command that a quorum has stored. It is missing if there was nothing to store. */
const RecordedCommandSchema = z
  .object({
    /** The host that stores the VM's record. */
    node: NodeIdSchema,
    /** False until that host has confirmed the command. */
    isDone: z.boolean(),
  })
  .optional();

/** What a `vm define` changes. `autostart` means that it turns libvirt's autostart of the domain off. */
const DefinitionChangeSchema = z.enum(["new", "definition", "prio", "wanted", "autostart"]);
export type DefinitionChange = z.infer<typeof DefinitionChangeSchema>;

export const VM_COMMANDS = {
  /** Decides a command and carries it out. With `isDryRun`, it answers or fails in the same way, and changes nothing. */
  "machine-command": verb(() => ({
    request: z.object({ command: VmCommandSchema, isDryRun: z.boolean(), by: OptionalIssuerSchema }),
    answer: answer({
      ...PlanSentencesSchema.shape,
      /** The VMs for which a quorum has stored the command. `isDone` is false until `node` has confirmed it. */
      machines: z.array(z.object({ vm: VmIdSchema, node: NodeIdSchema, isDone: z.boolean() })),
      /** The parts of the configuration that change with the VM. */
      updated: z.array(z.enum(["groups", "rules"])),
      /** For a restart, the placement of the instance that ends. */
      restarted: PlacementNameSchema.optional(),
      policy: PolicyChangeSchema.optional(),
      /** For a move with disks, their data. */
      dataMib: z.int().min(0).optional(),
      /** For a release. `found` is missing if it is undone. */
      released: z.object({ isChanged: z.boolean(), found: ReleasedVmSchema.optional() }).optional(),
    }),
  })),
  /** Makes a VM managed on this node, or changes its definition. */
  "machine-define": verb(() => ({
    request: z.object({
      xml: z.string().max(DEFINITION_LIMIT_BYTES),
      prio: z.int().nullable(),
      /** The new desired state. Null leaves it unchanged. */
      wanted: DesiredStateSchema.nullable(),
      /** libvirt already runs the VM on this host, and Quorate adopts it without a restart. */
      running: z.boolean().optional(),
      /** The XML is that of a domain of this host's libvirt, whose own definition is removed. */
      undefine: z.boolean().optional(),
      /** The master chooses the host for a new VM's first start. */
      anywhere: z.boolean().optional(),
      /** The host for a new VM, if it is not the one that receives the request. */
      node: NodeIdSchema.optional(),
      /** Set when restoring a backup: the VM must be new, and gets these policies. */
      restored: VmRecordSchema.pick({ move: true, relocateAfterMs: true }).optional(),
      /** With `restored`: the VM's UEFI variables and TPM state. */
      firmware: FirmwareContentsSchema.optional(),
      copy: DefinitionCopySchema.optional(),
      /** The XML may name a disk with old data. */
      force: z.boolean().optional(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({
      vm: VmIdSchema,
      obstacles: z.array(z.string()),
      /** Whether it has local disks that can be replicated. It comes with `obstacles`, except from 1.1.0. */
      replicable: z.boolean().optional(),
      elsewhere: z.array(z.string()).optional(),
      /** What worked under plain libvirt but fails when the VM runs as its own Unix user. */
      warnings: z.array(z.string()).optional(),
      recorded: RecordedCommandSchema,
      /** Empty if nothing was written. */
      changes: z.array(DefinitionChangeSchema).optional(),
    }),
  })),
  /**
   * Answers what `machine-define` would change, or fails as it would. It is a request of its own because an earlier
   * version would ignore a flag, and define the VM.
   */
  "machine-define-check": verb(() => ({
    request: z.object({
      xml: z.string().max(DEFINITION_LIMIT_BYTES),
      prio: z.int().nullable(),
      wanted: DesiredStateSchema.nullable(),
      node: NodeIdSchema.optional(),
      copy: DefinitionCopySchema.optional(),
      force: z.boolean().optional(),
    }),
    answer: answer({
      vm: VmIdSchema,
      changes: z.array(DefinitionChangeSchema),
      obstacles: z.array(z.string()),
      /** Whether it has local disks that can be replicated. It comes with `obstacles`, except from 1.1.0. */
      replicable: z.boolean().optional(),
      elsewhere: z.array(z.string()),
      warnings: z.array(z.string()).optional(),
      /** The UUID and the written disks that the VM has and the new definition lacks. */
      replaces: z.array(z.string()),
      /** Those of the warnings that name a disk with old data. Without `force`, such XML is refused. */
      outdated: z.array(z.string()),
    }),
  })),
  /**
   * The form in which 1.1.0 sends a start, stop, forget or policy. The state "undefined" ends the VM's management and
   * keeps its disks.
   */
  "machine-wish": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      /** The new desired state. Null leaves it unchanged. */
      wanted: DesiredStateSchema.nullable(),
      prio: z.int().nullable(),
      /** Whether the VM is moved by live migration or by a restart. Null leaves that unchanged. */
      move: VmMoveSchema.nullable(),
      /** If this is missing, the value is unchanged. Null restores the cluster's value. */
      relocateAfterMs: z.int().min(0).nullable().optional(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ recorded: RecordedCommandSchema }),
  })),
  /** Names the image to start from for each disk that is in doubt. */
  "machine-choose-images": verb(() => ({
    request: z.object({ vm: VmIdSchema, images: z.array(z.string()), by: OptionalIssuerSchema }),
    answer: answer({}),
  })),
  /** Begins a hold of a stopped VM's disks on this node, or ends one on any node. Without an id, any hold is ended. */
  "machine-hold": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      action: z.enum(["begin", "end"]),
      id: z.uuid().nullable(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ isChanged: z.boolean() }),
  })),
  /** Returns the command line that runs its further arguments under the hold, once the disks are ready on this node. */
  "machine-hold-launcher": verb(() => ({
    request: z.object({ vm: VmIdSchema, id: z.uuid() }),
    answer: answer({ launcher: z.array(z.string()).nullable() }),
  })),
  /** Hands a VM of this node back to libvirt, or undoes that. A running VM must be unprotected, except for `check`. */
  "machine-release": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      action: z.enum(["check", "release", "undo"]),
      by: OptionalIssuerSchema,
    }),
    answer: answer(ReleasedVmSchema.shape),
  })),
  /** Lets VMs that run on this node continue without a lease, or makes them require one again. */
  "machine-protection": verb(() => ({
    request: z.object({ vms: z.array(VmIdSchema), protected: z.boolean(), by: OptionalIssuerSchema }),
    answer: answer({ refused: z.array(z.object({ vm: VmIdSchema, why: z.string() })) }),
  })),
  /**
   * Like `machine-restart`, but only for the instance of this placement, so that a repetition restarts nothing twice, and
   * only if the VM could start again. It is a request of its own because an older master would ignore these conditions.
   */
  "machine-restart-instance": verb(() => ({
    request: z.object({ vm: VmIdSchema, placement: PlacementNameSchema, by: OptionalIssuerSchema }),
    answer: answer({}),
  })),
  /**
   * Lets this node force the instance of this placement off, as soon as it is to stop. That holds for a few seconds, so the
   * caller repeats the request.
   */
  "machine-force-off": verb(() => ({
    request: z.object({ vm: VmIdSchema, placement: PlacementNameSchema, by: OptionalIssuerSchema }),
    answer: answer({}),
  })),
  /**
   * Asks the master to cancel a VM's restart, or its running or requested live migration. It answers as soon as it has accepted the
   * order.
   */
  "machine-cancel-move": verb(() => ({
    request: z.object({ vm: VmIdSchema, by: OptionalIssuerSchema }),
    answer: answer({ from: NodeIdSchema, to: NodeIdSchema }),
  })),
  /** Asks the master to move a VM to another host. It answers as soon as it has accepted the order. */
  "machine-move": verb(() => ({
    request: z.object({
      vm: VmIdSchema,
      to: NodeIdSchema,
      bandwidthMibPerS: MigrationBandwidthSchema.optional(),
      /** Set for a move from `machine-plan-moves`. It obeys the VM's groups, and never becomes a restart. */
      purpose: MovePurposeSchema.optional(),
      disks: DiskMoveSchema.optional(),
      by: OptionalIssuerSchema,
    }),
    answer: answer({ term: TermSchema }),
  })),
  /**
   * Announces that this node is being stopped, so its VMs must leave within `leftMs`. The caller repeats the request
   * until `mayGo` is true, and ten seconds without one cancel the stop. With `keepsLocal`, VMs that cannot be
   * migrated live keep running behind closed gates. With `stopsCluster`, all are shut down where they are. With
   * `canWait`, the caller would rather give the stop up than have a guest forced off. With `usesAllTime`, a guest may take
   * all of `leftMs` to shut down. With `hostStaysUp`, only Quorate stops, so bound VMs keep running.
   */
  "machine-leave": verb(() => ({
    request: z.object({
      leftMs: z.int().min(0),
      keepsLocal: z.boolean().optional(),
      stopsCluster: z.boolean().optional(),
      canWait: z.boolean().optional(),
      usesAllTime: z.boolean().optional(),
      hostStaysUp: z.boolean().optional(),
    }),
    answer: answer({
      /** What is happening to each VM that is still on this host. */
      left: z.array(z.object({ vm: VmIdSchema, now: z.string() })),
      /** What the node still waits for once no VM is left, or null if nothing. */
      waits: z.string().nullable(),
      mayGo: z.boolean(),
    }),
  })),
  /** The form in which 1.1.0 sends a rename. `isRepeated` means that an earlier request has already done so. */
  "machine-rename": verb(() => ({
    request: z.object({ vm: VmIdSchema, to: VmIdSchema, by: OptionalIssuerSchema }),
    answer: answer({ recorded: RecordedCommandSchema, isRepeated: z.boolean() }),
  })),
  /**
   * Gives the master an operator's confirmation that `node` is off. It fails with NODE_MAY_BE_ON if there is evidence
   * against that.
   */
  "machine-confirm-off": verb(() => ({
    request: z.object({ node: NodeIdSchema, by: OptionalIssuerSchema }),
    answer: answer({
      term: TermSchema,
      /** The VMs that waited for this confirmation: `placed` start now, and `left` still wait for another reason. */
      placed: z.array(z.object({ vm: VmIdSchema, to: NodeIdSchema })),
      left: z.array(z.object({ vm: VmIdSchema, reason: ReasonSchema })),
    }),
  })),
} as const;
