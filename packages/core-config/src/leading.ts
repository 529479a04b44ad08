import { compareConfigRefs, type ConfigRef, type QuorumMessage, type Reason } from "@quorate/contracts";
import { objectionToChange, waitsForRecords } from "./change-rules.ts";
import { formatRef, type StoredRevision, sameContent, sameRef } from "./revisions.ts";
import {
  answer,
  canPersist,
  change,
  committedRef,
  type StepContext,
  refFacts,
  refuse,
  startPersist,
  emitEvent,
} from "./context.ts";
import { type Proposal, type ProposalResult, READMISSION_PAUSE_US, REFUSED_FOR_US } from "./state.ts";

type Failed = Extract<ProposalResult, { ok: false }>;

function failure(code: Failed["code"], message: string, hint: string): Failed {
  return { ok: false, code, message, hint };
}

/**
 * Stamps this node's newest revision with its own term. The election ensured that it is at least as new as those of a
 * quorum. No change may follow until it is committed, because a commit counts voter states of one term only.
 */
function restamp(context: StepContext, quorum: QuorumMessage): void {
  const { stored, self, mastershipIsNew } = context.state;
  const ref: ConfigRef = { ...stored.ref, term: quorum.term };
  // A master that only raises its term has won no new mastership, so priorities that an operator has set since must
  // stay.
  const isContinuation = stored.from === self && !mastershipIsNew;
  change(context, { mastershipIsNew: false });
  startPersist(context, {
    ref,
    text: stored.text,
    from: self,
    stickinessDue: !isContinuation || stored.stickinessDue,
    reason: {
      code: "RESTAMPED",
      message: `This node, master of term ${quorum.term}, continues with version ${ref.version} of the configuration unchanged.`,
      facts: refFacts(ref),
    },
  });
}

/**
 * Proposes the next version. It is stored here first, then fetched by the others, and committed once a quorum has it.
 */
function proposeRevision(context: StepContext, revision: StoredRevision): void {
  emitEvent(context, { type: "proposed", old: context.state.stored.ref, new: revision.ref }, revision.reason);
  startPersist(context, revision);
}

/**
 * Makes the mastership sticky: a master that won while another node ranked higher takes the highest priority itself.
 * Returns whether it proposed a revision.
 */
function takeHighestPriority(context: StepContext, quorum: QuorumMessage): boolean {
  const { stored, self } = context.state;
  const settled = () => {
    change(context, { stored: { ...stored, stickinessDue: false } });
    return false;
  };
  const swapped = context.tools.swapPrioWithHighest(stored.text, self);
  if (swapped.ok && swapped.text === stored.text) return settled();
  const version = stored.ref.version + 1;
  const edited = swapped.ok ? context.tools.withVersion(swapped.text, version) : swapped;
  const verdict = edited.ok ? context.tools.read(edited.text, `version ${version}`) : edited;
  if (!edited.ok || !verdict.ok) {
    const reason: Reason = verdict.ok
      ? { code: "STICKINESS_FAILED", message: "The priorities could not be swapped." }
      : verdict.reason;
    refuse(context, { ...stored.ref, version }, self, reason, REFUSED_FOR_US);
    return settled();
  }
  const ref = { term: quorum.term, version, digest: context.tools.digest(edited.text) };
  const before = context.state.config.nodes.find((node) => node.id === self)?.prio ?? 0;
  const after = verdict.config.nodes.find((node) => node.id === self)?.prio ?? 0;
  proposeRevision(context, {
    ref,
    text: edited.text,
    from: self,
    stickinessDue: false,
    reason: {
      code: "MASTERSHIP_STICKS",
      message: `Node ${self} became master and took the highest priority: ${after} instead of ${before}.`,
      facts: { ...refFacts(ref), node: self, prioBefore: before, prioAfter: after },
    },
  });
  return true;
}

/**
 * Proposes the same content with the next version number, because an amnesic node may vote again only once a version
 * newer than the first one that it saw is committed. The pauses grow, so that a node that never recovers does not fill
 * the history.
 */
function readmit(context: StepContext, quorum: QuorumMessage): boolean {
  const { stored, readmissions } = context.state;
  if (quorum.readmit.length === 0) {
    if (readmissions.inARow > 0) change(context, { readmissions: { inARow: 0, notBeforeUs: context.nowUs } });
    return false;
  }
  if (context.nowUs < readmissions.notBeforeUs) return false;
  const inARow = readmissions.inARow + 1;
  const pauseUs = READMISSION_PAUSE_US * 2 ** Math.min(inARow - 1, 8);
  change(context, { readmissions: { inARow, notBeforeUs: context.nowUs + pauseUs } });
  const version = stored.ref.version + 1;
  const edited = context.tools.withVersion(stored.text, version);
  if (!edited.ok) return false;
  const ref = { term: quorum.term, version, digest: context.tools.digest(edited.text) };
  const who = quorum.readmit.join(", ");
  proposeRevision(context, {
    ref,
    text: edited.text,
    from: context.state.self,
    stickinessDue: false,
    reason: {
      code: "READMISSION",
      message: `Only the version number changed, so that nodes which had lost their stored votes can vote again: ${who}.`,
      facts: { ...refFacts(ref), nodes: who },
    },
  });
  return true;
}

/** Makes a revision from the oldest waiting proposal, answers why it cannot, or leaves it waiting. */
function takeProposal(context: StepContext, quorum: QuorumMessage, proposal: Proposal): void {
  const { stored, config, proposals, unreadRecords, joinedOnRing0 } = context.state;
  change(context, { proposals: proposals.slice(1) });
  const reply = (result: ProposalResult) => answer(context, proposal.id, result);
  // Content is compared and not the term, because a new master's stamp changes nothing that the proposer saw.
  if (!sameContent(proposal.base, stored.ref)) {
    return reply(
      failure(
        "CONFIG_STALE",
        `The change was made against ${formatRef(proposal.base)}, but ${formatRef(stored.ref)} is committed.`,
        "Make the change again in the output of `quorate config show`, then apply it.",
      ),
    );
  }
  const asIs = context.tools.withVersion(proposal.text, stored.ref.version);
  if (asIs.ok && asIs.text === stored.text && proposal.renews !== true)
    return reply({ ok: true, ref: stored.ref });
  const verdict = context.tools.read(proposal.text, "proposal");
  if (!verdict.ok) {
    const code = verdict.reason.code === "CONFIG_SYNTAX" ? "CONFIG_SYNTAX" : "CONFIG_INVALID";
    return reply(
      failure(
        code,
        verdict.reason.message,
        "Correct the file at that line. The running configuration stays in force.",
      ),
    );
  }
  const objection = objectionToChange(config, verdict.config, quorum, joinedOnRing0);
  if (objection !== null) return reply(failure(objection.code, objection.message, objection.hint));
  if (waitsForRecords(config, verdict.config, unreadRecords)) return change(context, { proposals });
  const version = stored.ref.version + 1;
  const edited = context.tools.withVersion(proposal.text, version);
  if (!edited.ok) {
    return reply(
      failure("CONFIG_INVALID", edited.reason.message, "Set config_version in the totem section."),
    );
  }
  const ref = { term: quorum.term, version, digest: context.tools.digest(edited.text) };
  change(context, { inFlight: { id: proposal.id, ref, deadlineUs: proposal.deadlineUs } });
  proposeRevision(context, {
    ref,
    text: edited.text,
    from: context.state.self,
    reason: proposal.reason,
    stickinessDue: false,
  });
}

/**
 * Takes the master's next action: restamp, wait for the commit, take the highest priority, then one change at a time.
 */
export function lead(context: StepContext, quorum: QuorumMessage): void {
  if (!canPersist(context)) return;
  const { stored } = context.state;
  // A later master's revision is stored, so this mastership is over, although the evaluator has not reported that yet.
  if (stored.ref.term > quorum.term) return;
  if (stored.ref.term < quorum.term) {
    if (context.nowUs >= context.state.stampNotBeforeUs) restamp(context, quorum);
    return;
  }
  const committed = committedRef(quorum);
  if (committed === null || compareConfigRefs(committed, stored.ref) !== 0) return;
  if (!sameRef(committed, stored.ref)) return;
  // No change may follow until a joint change has ended.
  if (quorum.joint) return;
  if (stored.stickinessDue && takeHighestPriority(context, quorum)) return;
  if (readmit(context, quorum)) return;
  const [proposal] = context.state.proposals;
  if (proposal !== undefined) takeProposal(context, quorum, proposal);
}
