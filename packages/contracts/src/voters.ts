import { z } from "zod";
import { type ClusterConfig, NodeIdSchema } from "./cluster-config.ts";

/**
 * The part of the configuration that the quorum-evaluator needs: the voters, their votes and priorities, and the token.
 */
export const VotersSchema = z.object({
  tokenMs: z.int().min(1),
  /** max(expected_votes, sum of the nodes' votes). */
  totalVotes: z.int().min(1),
  /** Sorted by id, the witness last. */
  nodes: z
    .array(
      z.object({
        id: NodeIdSchema,
        prio: z.int().min(0),
        votes: z.int().min(0),
        isWitness: z.literal(true).optional(),
      }),
    )
    .min(1),
});
export type Voters = z.infer<typeof VotersSchema>;

export function votersOf({ tokenMs, totalVotes, nodes, witness }: ClusterConfig): Voters {
  const hosts = nodes.map(({ id, prio, votes }) => ({ id, prio, votes }));
  const others =
    witness === undefined ? [] : [{ id: witness.id, prio: 0, votes: 1, isWitness: true as const }];
  return { tokenMs, totalVotes, nodes: [...hosts, ...others] };
}
