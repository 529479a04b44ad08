/** The files in which the failover-actuator keeps its state about VMs. */
import { z } from "zod";
import { NodeIdSchema, WatchdogConfigSchema } from "../cluster-config.ts";
import { DiskMoveSchema } from "./disk-move.ts";
import { PlacementNameSchema, VmIdSchema, VmRecordSchema } from "./record.ts";

/** The files that this host creates as the target of a move with disks. Unless they are kept, they are deleted again. */
const DiskArrivalSchema = z.object({
  vm: VmIdSchema,
  placement: PlacementNameSchema,
  paths: z.array(z.string()),
  /** This host has claimed the VM, so the files are its disks. */
  isKept: z.boolean(),
});
export type DiskArrival = z.infer<typeof DiskArrivalSchema>;

const VmInventorySchema = z.object({
  records: z.array(VmRecordSchema),
  /** The targets of live migrations that have no record yet. */
  arrivals: z.array(z.object({ vm: VmIdSchema, placement: PlacementNameSchema })).optional(),
  diskArrivals: z.array(DiskArrivalSchema).optional(),
  /** Every VM that relies on the armed watchdog has a record in this file. */
  coversWatchdog: z.boolean().optional(),
});
export type VmInventory = z.infer<typeof VmInventorySchema>;

/** The file that holds a host's inventory. */
export const VmInventoryFileSchema = VmInventorySchema.extend({
  /** Up to 1.1.0, the records of forgotten VMs with blanks in their names were stored apart. */
  forgotten: z.array(VmRecordSchema).default([]),
}).transform(
  ({ records, forgotten, ...rest }): VmInventory => ({ records: [...records, ...forgotten], ...rest }),
);

/** The file `life.state`, which counts the incarnations of the failover-actuator. */
export const VmIncarnationFileSchema = z.object({
  incarnation: z.int().min(0),
  /** The host's newest placement under a version that did not save firmware state. Such a version drops this field. */
  firmwareUnsavedUntil: PlacementNameSchema.optional(),
  /** The start guard's hook looks for this field. A version that does not know the guard drops it, which lifts the guard. */
  permitsStarts: z.boolean().optional(),
  /** The first incarnation after the last one of a version that could leave holes in a copy. Such a version drops this field. */
  verifyingSince: z.int().optional(),
});
/** The file that names the watchdog that this host has armed and not yet disarmed. */
export const ArmedWatchdogFileSchema = z.object({ watchdog: WatchdogConfigSchema.nullable() });

/** An outgoing live migration, as the failover-actuator notes it in the run directory for its next incarnation. */
export const MigrationNoteSchema = z.object({
  vm: VmIdSchema,
  placement: PlacementNameSchema,
  to: NodeIdSchema,
  target: PlacementNameSchema,
  destination: z.object({ address: z.string(), port: z.int() }),
  disks: DiskMoveSchema.optional(),
});
export type MigrationNote = z.infer<typeof MigrationNoteSchema>;
