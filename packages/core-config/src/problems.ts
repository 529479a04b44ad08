import type { Problem, ReceivedReason } from "@quorate/contracts";
import { formatRef } from "./revisions.ts";
import { freshQuorum, isBehindEvaluator } from "./context.ts";
import type { ConfigStoreState } from "./state.ts";

/** The config store's current problems, worst first. Empty when it is healthy. */
export function configStoreProblems(state: ConfigStoreState, nowUs: number): ReceivedReason[] {
  const problems: ReceivedReason[] = [];
  const quorum = freshQuorum(state, nowUs);
  if (state.storeProblem !== null) problems.push(state.storeProblem);
  if (quorum !== null && isBehindEvaluator(state, quorum)) {
    problems.push({
      code: "REGISTER_BEHIND",
      message:
        `The disk of this node holds an old configuration, ${formatRef(state.stored.ref)}, although it had already stored ` +
        `${formatRef(quorum.stored)}. That one is fetched from another node. Check the disk.`,
    } satisfies Problem);
  }
  if (state.refused !== null) problems.push(state.refused.reason);
  if (quorum === null) {
    problems.push({
      code: "EVALUATOR_SILENT",
      message:
        "The quorum-evaluator of this node does not answer. Until it does, the configuration is neither changed nor fetched.",
    } satisfies Problem);
  }
  return problems;
}
