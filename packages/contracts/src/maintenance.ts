/** A rolling reboot and a shutdown of the cluster. Both are one entry of the cluster's records (ADR 85). */
import { z } from "zod";
import { NodeIdSchema } from "./cluster-config.ts";
import { IssuerSchema } from "./messages/issuer.ts";

export const MAINTENANCE_KEY = "maintenance";

/** For this long `status` shows a rolling reboot that has ended, and `--all` continues one that was not completed. */
export const RECENT_RUN_MS = 86_400_000;

const runShape = {
  id: z.string().regex(/^[\w-]{1,40}$/),
  by: IssuerSchema.optional(),
  /** Each host's boot id, by node id. An order holds only for that boot, so no host carries it out twice. */
  boots: z.record(z.string(), z.string()),
};

const RebootStepSchema = z.object({
  node: NodeIdSchema,
  phase: z.enum(["check", "drain", "update", "reboot", "rejoin", "return"]),
  /** The VMs that the host ran before its drain. */
  vms: z.array(z.string()),
});
export type RebootStep = z.infer<typeof RebootStepSchema>;

const RebootRunSchema = z.object({
  ...runShape,
  /** Whether each host runs its own update script. Nothing here can name or change that script. */
  update: z.boolean(),
  ifNeeded: z.boolean(),
  hosts: z.array(z.object({ node: NodeIdSchema, state: z.enum(["pending", "rebooted", "skipped"]) })),
  /** The VMs that the plan showed as interrupted. The run stops rather than interrupt another. */
  interrupts: z.array(z.string()),
  /** The VMs that the plan showed as moving with their local disks. 1.1.0 drops the field, and stops at such a VM. */
  withDisks: z.array(z.string()).optional(),
  /** The VMs that were not in a state to be moved back. */
  leftAway: z.array(z.string()),
  /** It is kept after the end, so that the next run knows where this one was. */
  step: RebootStepSchema,
  /** The drain that this run has to end. With `isKept` it stays, because the host's update has not succeeded. */
  drain: z.object({ untilMs: z.int(), isKept: z.boolean() }).nullable(),
  end: z
    .object({ state: z.enum(["done", "stopped", "cancelled"]), why: z.string(), atMs: z.int() })
    .nullable(),
});
export type RebootRun = z.infer<typeof RebootRunSchema>;

export const ShutdownRunSchema = z.object({ ...runShape, withinMs: z.int().min(1) });
export type ShutdownRun = z.infer<typeof ShutdownRunSchema>;

export const MaintenanceSchema = z.object({
  reboot: RebootRunSchema.nullable(),
  shutdown: ShutdownRunSchema.nullable(),
});
export type Maintenance = z.infer<typeof MaintenanceSchema>;

/** What a host's supervisor says about its own part. */
export const HostMaintenanceSchema = z.object({
  /** The runs that it has read last. It no longer acts on earlier ones. */
  runs: z.array(z.string()),
  isGoingDown: z.boolean(),
  /** A restart or an upgrade of Quorate goes on after its command has returned. */
  isReplacingProcesses: z.boolean(),
  needsReboot: z.boolean(),
  /** Sentences that say why it cannot do that, with the remedy. */
  cannotReboot: z.string().nullable(),
  cannotUpdate: z.string().nullable(),
  /** The last update in this boot. */
  update: z.object({ run: z.string(), state: z.enum(["running", "done", "failed"]) }).nullable(),
  /** Why it could not carry out its order. */
  failure: z.object({ run: z.string(), why: z.string() }).nullable(),
  /** Set on the master: what the rolling reboot waits for. */
  waits: z.string().nullable(),
});
export type HostMaintenance = z.infer<typeof HostMaintenanceSchema>;

/**
 * How a VM would leave a host that is drained and then rebooted. With `stop`, it is shut down with the host. With
 * `paused`, the drain leaves it alone, and it is live-migrated when the host stops.
 */
export const LeavingVmSchema = z.object({
  vm: z.string(),
  how: z.enum(["live", "after-backup", "restart", "stop", "paused"]),
  /** A sentence, or empty for `live`. */
  why: z.string(),
  /** For a VM that only its local disks keep on the host: the hosts that have room for its memory, the best first. */
  disksTo: z.array(NodeIdSchema).optional(),
  /** Set in a plan in which the VM takes its disks along: their data. */
  dataMib: z.int().min(0).optional(),
});
export type LeavingVm = z.infer<typeof LeavingVmSchema>;
