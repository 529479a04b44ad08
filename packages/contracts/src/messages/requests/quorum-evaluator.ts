import { z } from "zod";
import { TermSchema } from "../voter-state.ts";
import { NodeIdSchema } from "../../cluster-config.ts";
import { QuorumMessageSchema } from "../local.ts";
import { answer, verb, recording, OptionalIssuerSchema } from "./verb.ts";

export const EVALUATOR_REQUESTS = {
  recording,
  status: verb(() => ({ request: z.object({}), answer: answer({ quorum: QuorumMessageSchema }) })),
  /**
   * Asks this node, which must be master, to hand over to `target`. It answers as soon as it has accepted the order.
   */
  move: verb(() => ({
    request: z.object({ target: NodeIdSchema, by: OptionalIssuerSchema }),
    answer: answer({ term: TermSchema }),
  })),
  /**
   * Prepares this node to stop: it hands over if it is master, then asks to leave the view. It answers when that is
   * done.
   */
  drain: verb(() => ({ request: z.object({ by: OptionalIssuerSchema }), answer: answer({}) })),
} as const;
