import { z } from "zod";
import {
  BootIdSchema,
  ConfigRefSchema,
  OtherHostSchema,
  TermSchema,
  ViewSchema,
} from "./messages/voter-state.ts";
import { NodeIdSchema } from "./cluster-config.ts";
import { VotersSchema } from "./voters.ts";

/** The quorum-evaluator's state that must survive a crash (INV-6). It is written to disk before anything is sent. */
export const EvaluatorStateSchema = z.object({
  format: z.literal(1),
  node: NodeIdSchema,
  /** The boot in which this was written. `quorate init` leaves it null. */
  bootId: BootIdSchema.nullable(),
  term: TermSchema,
  /** The node that this node voted for in `term`, or that it knows to have won that term. */
  follows: NodeIdSchema.nullable(),
  /** This node's masterships and candidacies up to this term have ended and are never resumed. */
  overTerm: TermSchema,
  successor: NodeIdSchema.nullable(),
  /**
   * Set when this node handed over because it could not serve: the nodes that have failed as master, including this
   * one.
   */
  tried: z.array(NodeIdSchema),
  /**
   * The first config version in which this node, as master of `term`, had the highest priority. If another node
   * outranks it in a later version, an operator asked for that.
   */
  stickyVersion: z.int().nullable(),
  view: ViewSchema,
  out: z.boolean(),
  amnesic: z.boolean(),
  /** While the node is amnesic, the first config version that it saw. Only a later committed version readmits it. */
  amnesicSinceVersion: z.int().nullable(),
  stored: ConfigRefSchema,
  voters: VotersSchema,
  /**
   * The last config revision that changed the voters or their votes. A node that has not stored it is granted no lease.
   */
  electorateRef: ConfigRefSchema,
  /** Earlier sets of voters whose quorum is also required, until the change is committed and T(1 + rho) has passed. */
  jointWith: z.array(VotersSchema),
  /** Increases with every order to close the gate and with every election won. */
  generation: z.int().min(0),
  /** How this node regards the other host of a two-node cluster during this boot. Absent means `unknown`. */
  other: z.object({ node: NodeIdSchema, is: OtherHostSchema.exclude(["unknown"]) }).optional(),
});
export type EvaluatorState = z.infer<typeof EvaluatorStateSchema>;
