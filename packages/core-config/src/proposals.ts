import type { ConfigRef, QuorumMessage } from "@quorate/contracts";
import { formatRef, sameContent, sameRef } from "./revisions.ts";
import { answer, change, committedRef, type StepContext, freshQuorum } from "./context.ts";
import {
  type Proposal,
  PROPOSAL_LIMIT_US,
  PROPOSALS_MAX,
  type ProposalResult,
  type ConfigStoreInput,
  type ConfigStoreState,
} from "./state.ts";

export function isMaster(quorum: QuorumMessage | null, self: number): boolean {
  return quorum !== null && quorum.role === "master" && quorum.leader === self;
}

/** The refusal for a proposal that this node can neither decide nor forward. */
function notHere(context: StepContext, quorum: QuorumMessage | null): ProposalResult {
  if (quorum === null || quorum.quorate === "no") {
    return {
      ok: false,
      code: "NOT_QUORATE",
      message:
        quorum === null
          ? `Node ${context.state.self} does not know who is master: its quorum-evaluator does not answer.`
          : `Node ${context.state.self} has no quorum, so nothing can be committed. Nothing was changed.`,
      hint: "`quorate status` shows which nodes are missing, and `quorate log` says why.",
    };
  }
  return {
    ok: false,
    code: "NOT_MASTER",
    message: `Node ${context.state.self} is not the master${
      quorum.leader === null ? ", and there is no master at present" : `; node ${quorum.leader} is`
    }. Nothing was changed.`,
    hint: "Wait until there is a master (`quorate status`), then try again.",
  };
}

export function onPropose(context: StepContext, input: Extract<ConfigStoreInput, { kind: "propose" }>): void {
  const quorum = freshQuorum(context.state, context.nowUs);
  const proposal: Proposal = {
    id: input.id,
    base: input.base,
    text: input.text,
    reason: input.reason,
    forwarded: input.forwarded,
    ...(input.renews === true ? { renews: true } : {}),
    deadlineUs: context.nowUs + PROPOSAL_LIMIT_US,
  };
  if (!isMaster(quorum, context.state.self)) {
    if (
      quorum !== null &&
      quorum.leader !== null &&
      quorum.leader !== context.state.self &&
      !input.forwarded
    ) {
      context.effects.push({ kind: "forward", id: input.id, to: quorum.leader, proposal });
    } else {
      answer(context, input.id, notHere(context, quorum));
    }
    return;
  }
  if (context.state.proposals.length >= PROPOSALS_MAX) {
    answer(context, input.id, {
      ok: false,
      code: "ALREADY_RUNNING",
      message: `${PROPOSALS_MAX} changes are waiting already. Nothing was changed.`,
      hint: "Try again in a few seconds.",
    });
    return;
  }
  change(context, { proposals: [...context.state.proposals, proposal] });
}

function unknownOutcome(ref: ConfigRef): ProposalResult {
  return {
    ok: false,
    code: "REQUEST_TIMEOUT",
    message: `No quorum confirmed ${formatRef(ref)} in time. It is not known whether the change was made.`,
    hint: "Check with `quorate config log` and `quorate status` before you try again.",
  };
}

/** Fails and forgets the proposal in flight when its revision certainly never reached the disk. */
export function dropUnstored(context: StepContext, ref: ConfigRef, message: string): void {
  const { inFlight } = context.state;
  // Refs must match exactly. If only a later restamp failed, the proposal's own revision is stored.
  if (inFlight === null || !sameRef(inFlight.ref, ref)) return;
  change(context, { inFlight: null });
  answer(context, inFlight.id, {
    ok: false,
    code: "DISK_FULL",
    message: `The master could not store the change: ${message} Nothing was changed.`,
    hint: `Free space in the state directory of node ${context.state.self}, then try again.`,
  });
}

/** Answers every proposal whose outcome is known: committed, superseded, timed out, or waiting on a former master. */
export function settleProposals(context: StepContext): void {
  const { state, nowUs } = context;
  const quorum = freshQuorum(state, nowUs);
  const committed = quorum === null ? null : committedRef(quorum);
  const { inFlight } = state;
  if (inFlight !== null) {
    let result: ProposalResult | null = null;
    if (committed !== null && sameContent(committed, inFlight.ref)) {
      result = { ok: true, ref: committed };
    } else if (committed !== null && committed.version === inFlight.ref.version) {
      // Each committed version has exactly one content, so the proposed one was never committed and never will be.
      result = {
        ok: false,
        code: "CONFIG_STALE",
        message: `A new master committed another ${formatRef(committed)}. This change was not made.`,
        hint: "Make the change again in the output of `quorate config show`, then apply it.",
      };
    } else if (nowUs >= inFlight.deadlineUs) {
      result = unknownOutcome(inFlight.ref);
    }
    if (result !== null) {
      change(context, { inFlight: null });
      answer(context, inFlight.id, result);
    }
  }
  const leads = isMaster(quorum, state.self);
  const waiting: Proposal[] = [];
  for (const proposal of state.proposals) {
    if (!leads) answer(context, proposal.id, notHere(context, quorum));
    else if (nowUs >= proposal.deadlineUs) {
      answer(context, proposal.id, whyNotTaken(state, quorum));
    } else waiting.push(proposal);
  }
  if (waiting.length !== state.proposals.length) change(context, { proposals: waiting });
}

/** The answer to a proposal that timed out while it was waiting in the queue. */
function whyNotTaken(
  { unreadRecords, stored }: ConfigStoreState,
  quorum: QuorumMessage | null,
): ProposalResult {
  const answer = { ok: false, code: "REQUEST_TIMEOUT" } as const;
  if (quorum?.joint === true)
    return {
      ...answer,
      message: "An earlier change of nodes, votes or the token is not complete yet. Nothing was changed.",
      hint: "That takes about one token timeout. `quorate status` shows it as JOINT. Then try again.",
    };
  if (unreadRecords !== null && quorum?.committed != null && sameRef(quorum.committed, stored.ref))
    return {
      ...answer,
      message:
        "Nodes and votes cannot change until the master has read the VM records from enough hosts. Nothing was changed.",
      hint: "Start the hosts that `quorate status` shows as missing, and finish an upgrade that is under way. Then try again.",
    };
  return {
    ...answer,
    message: "An earlier change was not completed in time. Nothing was changed.",
    hint: "`quorate status` shows what prevents it. Then try again.",
  };
}
