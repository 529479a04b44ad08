/** How long VMs' open gates outlast their host's node lease (ADR 94). */
import { z } from "zod";
import { NodeIdSchema } from "../cluster-config.ts";
import { VmIdSchema } from "./record.ts";

/** No gate stays open for longer than this after the last voter state that a quorum has granted. */
export const LONGEST_VM_LEASE_US = 30_000_000;

const GraceSchema = z.int().min(0).max(LONGEST_VM_LEASE_US);

export const GraceTimesSchema = z.object({
  defaultUs: GraceSchema,
  /** The VMs whose grace differs from the default. */
  vms: z.record(VmIdSchema, GraceSchema),
});
export type GraceTimes = z.infer<typeof GraceTimesSchema>;

/** A host that is not among `nodes` has no grace. */
const GraceTableSchema = GraceTimesSchema.extend({ nodes: z.array(NodeIdSchema) });
export type GraceTable = z.infer<typeof GraceTableSchema>;

/** The value of the key `lease-grace` in the cluster's records. */
export const LeaseGraceSchema = z.object({
  /** Increases with every change. */
  epoch: z.int().min(1),
  /** What masters give to the hosts. */
  granted: GraceTableSchema,
  /** The longest of earlier epochs, for as long as a gate may still be open under them. */
  earlier: GraceTableSchema.optional(),
});
export type LeaseGrace = z.infer<typeof LeaseGraceSchema>;

/** What one host may use. */
export const HostGraceSchema = GraceTimesSchema.extend({ epoch: z.int().min(1) });
export type HostGrace = z.infer<typeof HostGraceSchema>;
