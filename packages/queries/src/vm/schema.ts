/** The schemas of `quorate vm list --json` and `quorate plan --json`. Only generators need them at run time. */
import {
  FailbackWaitSchema,
  GuestHealthSchema,
  MarkCauseSchema,
  MigrationProgressSchema,
  NodeIdSchema,
  ReplicatedVmSchema,
  REQUESTS,
  UnmetRequirementSchema,
  VmMoveSchema,
  VmRecordSchema,
  VmRulesSchema,
} from "@quorate/contracts";
import { z } from "zod";

const { wanted, storage } = VmRecordSchema.shape;
const texts = z.array(z.string()).readonly();

const VmLineSchema = z
  .object({
    vm: z.string(),
    node: NodeIdSchema.nullable(),
    keeper: NodeIdSchema.describe("The host that keeps its newest record, whether it is stopped or running."),
    state: z
      .string()
      .describe(
        "As its host reports it. `down`: its host is fenced. `unknown`: its host or that host's libvirt is silent, or reports a state that Quorate does not know. `crashed`: its guest has panicked. `suspended`: its guest sleeps. `shutting down`: its guest has ended. `stalled`: a post-copy migration has failed.",
      ),
    wanted,
    prio: z.int(),
    memoryMib: z.int(),
    vcpus: z.int(),
    storage,
    snapshot: z
      .string()
      .nullable()
      .describe("The file of its host alone that it writes to since a snapshot; null: none."),
    replication: ReplicatedVmSchema.omit({ vm: true })
      .optional()
      .describe(
        "Its replicated disks and their copies; missing: it has none. A copy's `state` is null while its host does not report.",
      ),
    obstacles: texts.describe("Why a lease alone does not fence it; empty when it does."),
    replicable: z
      .boolean()
      .optional()
      .describe(
        "Whether it has local disks that can be replicated. Missing if it has no obstacles, or if only hosts of 1.1.0 have answered.",
      ),
    failoverEnded: z
      .enum(["instance", "definition"])
      .optional()
      .describe(
        "Set if a change outside Quorate has caused those obstacles: of the running instance alone, or of its definition.",
      ),
    hasLocalDisk: z
      .literal(true)
      .optional()
      .describe(
        "Set if it runs with a local disk that its definition lacks, and so cannot be live-migrated.",
      ),
    hostNetworks: texts
      .optional()
      .describe(
        "The NAT, routed and isolated networks that keep it on its host. The rule `leave_network` lifts that.",
      ),
    leavesNetworks: z
      .literal(true)
      .optional()
      .describe(
        "Set if it is on such a network and dates from 1.1.0, so that `leave_network` defaults to yes.",
      ),
    unpreparedDisks: texts
      .optional()
      .describe("The attached disks that would give its guest I/O errors in an outage."),
    elsewhere: texts.describe("What is otherwise with it once another host starts it."),
    offers: z
      .object({
        lacking: z.array(UnmetRequirementSchema),
        unchecked: z
          .array(NodeIdSchema)
          .describe("Other hosts of which it is not known whether they could start it."),
        able: z.array(NodeIdSchema).describe("Other hosts that have all that it needs."),
      })
      .optional()
      .describe("What hosts lack for it; missing when none is known to lack anything and none is unchecked."),
    noOtherHost: z
      .string()
      .nullable()
      .optional()
      .describe(
        "Why no host but its own could start it now. Null: one could. Missing: no master of this version has checked it.",
      ),
    roomRemedy: z
      .string()
      .optional()
      .describe("With `noOtherHost`: how to make room, if a host lacks only memory."),
    diskInUse: z
      .boolean()
      .optional()
      .describe(
        "Another VM has one of its disks open, so it would not be started. `troubles` or `blocked` says which.",
      ),
    hasDevice: z.boolean().describe("Its host has a power device, which fences what a lease does not."),
    watchdogS: z
      .number()
      .nullable()
      .describe(
        "It was started under its host's watchdog of so many seconds, which fences it too, later; null: it was not.",
      ),
    unprotected: z
      .boolean()
      .describe(
        "It is to run on without Quorate (`quorate vm unprotect`), so it is neither moved nor started elsewhere.",
      ),
    runsWithoutQuorum: MarkCauseSchema.optional().describe(
      "Why it runs on without a quorum although no operator has asked for that: `disk` if only its host has its disk, `network` if it is on its host's own network, `departure` if the stop of another host has taken the quorum away. Missing: it is paused, unless it is `unprotected`.",
    ),
    resetsWithHost: z
      .boolean()
      .optional()
      .describe("True if a VM on its host relies on the watchdog, which resets that host without a quorum."),
    followsTools: z
      .boolean()
      .optional()
      .describe("True with `libvirt_tools: follow`, where `on_shutdown` defaults to `stay-off`."),
    heldOn: z.int().optional().describe("The node on which a command has its disks (`quorate vm hold`)."),
    unconfined: z
      .boolean()
      .optional()
      .describe("Never set. It marked the VMs on hosts with a version before 1.1.0."),
    pending: z
      .boolean()
      .optional()
      .describe("True while a command for it is stored by a quorum, and its host has not confirmed it."),
    move: VmMoveSchema.optional().describe("How it leaves a host, as set by `quorate vm policy --move`."),
    relocateAfterMs: z
      .int()
      .optional()
      .describe("Its own `relocate_after`; missing: the cluster's value applies."),
    rules: VmRulesSchema.omit({ vm: true })
      .optional()
      .describe("Its section `vm` in the configuration; missing: it has none."),
    health: GuestHealthSchema.optional().describe(
      "Whether its running guest is ready; missing: it has neither a probe nor a `ready_after`, or does not run.",
    ),
    failback: FailbackWaitSchema.optional().describe("Why it has not failed back to a host that it prefers."),
    movingTo: NodeIdSchema.nullable(),
    migration: MigrationProgressSchema.optional().describe(
      "The progress of its live migration, while memory is being sent.",
    ),
    ends: z
      .int()
      .optional()
      .describe("How often it has ended without running for a minute in between; missing below three."),
    restarts: z
      .int()
      .optional()
      .describe("How often it was restarted after a failure within the last hour, if that is limited."),
    resets: z
      .int()
      .optional()
      .describe("How often libvirt has reset its guest after a panic or a hang within the last hour."),
    isCrashLoop: z.boolean().optional().describe("True while it keeps failing."),
    stopping: z
      .object({
        hasLimit: z.boolean().optional().describe("It is forced off if it takes too long."),
        isOverdue: z.boolean().optional().describe("It has no limit, and has taken five minutes."),
      })
      .optional()
      .describe("Set while its guest is being asked to shut down."),
    restartHold: z
      .string()
      .optional()
      .describe("Why its failed guest is not restarted, although its rules ask for that."),
    troubles: texts.describe(
      "What is wrong with it where it is: its storage that does not answer that node, a resume that does not last.",
    ),
    blocked: z
      .string()
      .nullable()
      .describe("Why it does not run though it should; null when it does, or nobody leads."),
  })
  .readonly();
/** One VM, combined from its owner's report and the master's decisions. */
export type VmLine = z.infer<typeof VmLineSchema>;

export const VmListSchema = z.object({
  machines: z.array(VmLineSchema),
  hosts: z
    .array(
      z.object({
        node: NodeIdSchema,
        memoryMib: z.int(),
        vcpus: z.int(),
        unmanagedMib: z
          .int()
          .optional()
          .describe("The memory of its running unmanaged VMs; missing: none is known."),
      }),
    )
    .describe("What each host has for VMs."),
  masterKnown: z.boolean(),
  forgotten: z
    .array(z.object({ vm: z.string(), node: NodeIdSchema }))
    .optional()
    .describe(
      "VMs that may still run, because that host has not confirmed their `vm forget`; missing: none.",
    ),
});
/** The output of `quorate vm list --json`. */
export type VmList = z.infer<typeof VmListSchema>;

const [planned] = REQUESTS["failover-actuator"]["machine-plan"].answer.options;
const { elsewhere, placed, left, unreachable, orderedWithinMs } = planned.shape;

export const VmPlanSchema = z.object({
  down: z.array(NodeIdSchema),
  placed,
  left,
  unreachable: unreachable.describe("Storages that do not answer a host that would be left."),
  orderedWithinMs: orderedWithinMs.describe("From the death on, until the starts are ordered."),
  elsewhere: elsewhere.unwrap(),
});
/**
 * The output of `quorate plan --json`: what would happen to the VMs without these nodes. The real placement code
 * computes it.
 */
export type VmPlan = z.infer<typeof VmPlanSchema>;
