/** What one master tells later ones about a host that is off or was stopped (ADR 115). */
import { z } from "zod";
import { type NodeId, NodeIdSchema } from "../cluster-config.ts";
import { PlacementNameSchema, VmIdSchema } from "./record.ts";

const StoredProofSchema = z.object({
  source: z.enum(["operator", "device", "departure"]),
  /** The host's last failover-actuator, if the master has heard one. Each boot begins a new incarnation. */
  incarnation: z.int().min(0).nullable(),
  /** The placements that the host had not released. */
  placements: z.record(VmIdSchema, PlacementNameSchema),
  /** The VMs that a departure may have left running. It proves nothing about them. */
  mayRun: z.array(VmIdSchema),
});
export type StoredProof = z.infer<typeof StoredProofSchema>;

/** The value of the key `host-proofs` in the cluster's records. "announced" proves nothing, but precedes every proof. */
export const StoredProofsSchema = z.record(
  NodeIdSchema,
  z.union([z.literal("announced"), StoredProofSchema]),
);
export type StoredProofs = Readonly<Record<NodeId, "announced" | StoredProof>>;
