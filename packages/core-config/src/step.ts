import {
  assertNever,
  compareConfigRefs,
  type PeersMessage,
  type QuorumMessage,
  type StepResult,
} from "@quorate/contracts";
import { type RevisionTools, formatRef, sameContent, sameRef } from "./revisions.ts";
import {
  change,
  committedRef,
  type StepContext,
  freshQuorum,
  isBehindEvaluator,
  refFacts,
  persistAgain,
  emitEvent,
} from "./context.ts";
import { canCatchUp, follow, onFetched, onFetchFailed, repair } from "./following.ts";
import { lead } from "./leading.ts";
import { dropUnstored, isMaster, onPropose, settleProposals } from "./proposals.ts";
import {
  ANNOUNCE_EVERY_US,
  type Hint,
  PERSIST_RETRY_US,
  type ConfigStoreEffect,
  type ConfigStoreInput,
  type ConfigStoreState,
} from "./state.ts";

/**
 * A third of a token. A new master first brings up the cluster address, for which clients are waiting. The restamp,
 * which writes to every disk in the cluster, comes afterwards.
 */
const STAMP_WAIT_US_PER_TOKEN_MS = 333;

/** A fifth of a token, within which a running evaluator has received an announcement. */
const HEARD_WITHIN_US_PER_TOKEN_MS = 200;

function onQuorum(context: StepContext, message: QuorumMessage): void {
  const before = context.state.quorum;
  // Both stamps come from this host's clock, so an older one is a reordered message.
  if (before !== null && message.stampUs < before.stampUs) return;
  const { self } = context.state;
  const leads = isMaster(message, self);
  const hasWon = leads && before !== null && !isMaster(before, self);
  const isOtherLeader = before === null || before.leader !== message.leader || before.term !== message.term;
  change(context, {
    quorum: message,
    leaderlessSinceUs: message.leader === null ? (context.state.leaderlessSinceUs ?? context.nowUs) : null,
    mastershipIsNew: leads && (hasWon || context.state.mastershipIsNew),
    ...(hasWon
      ? { stampNotBeforeUs: context.nowUs + context.state.config.tokenMs * STAMP_WAIT_US_PER_TOKEN_MS }
      : {}),
    ...(isOtherLeader ? { fetching: null, fetchFailures: 0, fetchNotBeforeUs: context.nowUs } : {}),
  });
  announceMissed(context);
}

/**
 * Repeats an announcement that the evaluator missed, as after a restart. Its vote does not count for the revision until
 * it knows of it.
 */
function announceMissed(context: StepContext): void {
  const { quorum, stored, announcedAtUs, config } = context.state;
  if (quorum === null || quorum.term !== stored.ref.term) return;
  const isOlder = compareConfigRefs(quorum.stored, stored.ref) < 0;
  if (isOlder && quorum.stampUs > announcedAtUs + config.tokenMs * HEARD_WITHIN_US_PER_TOKEN_MS)
    announce(context);
}

function onPeers(context: StepContext, message: PeersMessage): void {
  const hints: Hint[] = [];
  for (const peer of message.peers)
    if (peer.config !== null) hints.push({ node: peer.node, ref: peer.config });
  const joinedOnRing0 = message.peers
    .filter(({ links }) => links.some(({ ring, hears, heard }) => ring === 0 && hears && heard))
    .map(({ node }) => node);
  change(context, { hints: hints.sort((left, right) => left.node - right.node), joinedOnRing0 });
}

function announce(context: StepContext): void {
  change(context, { announcedAtUs: context.nowUs });
  context.effects.push({ kind: "announce", revision: context.state.stored });
}

function onPersisted(context: StepContext, input: Extract<ConfigStoreInput, { kind: "persisted" }>): void {
  const { persisting, stored, storeProblem } = context.state;
  if (persisting === null || !sameRef(persisting.ref, input.ref)) return;
  const verdict = context.tools.read(persisting.text, `version ${persisting.ref.version}`);
  change(context, {
    persisting: null,
    stored: persisting,
    storeProblem: null,
    refused: null,
    ...(verdict.ok ? { config: verdict.config } : {}),
  });
  announce(context);
  emitEvent(
    context,
    { type: "stored", old: stored.ref, new: persisting.ref, from: persisting.from },
    persisting.reason,
  );
  if (storeProblem !== null) {
    const message = "The configuration can be written to the state directory again.";
    emitEvent(
      context,
      { type: "store-recovered", ref: persisting.ref },
      { code: "STORE_RECOVERED", message },
    );
  }
}

function onPersistFailed(
  context: StepContext,
  input: Extract<ConfigStoreInput, { kind: "persist-failed" }>,
): void {
  const { persisting, persistingMayExist, storeProblem } = context.state;
  if (persisting === null || !sameRef(persisting.ref, input.ref)) return;
  const isAbsent = input.surelyAbsent && !persistingMayExist;
  change(context, {
    persisting: null,
    // A revision that may be on disk keeps its (term, version), because other content there would fork the config
    // store.
    persistAgain: isAbsent ? null : persisting,
    persistNotBeforeUs: context.nowUs + PERSIST_RETRY_US,
    storeProblem: input.reason,
  });
  if (storeProblem === null) emitEvent(context, { type: "store-failed", ref: input.ref }, input.reason);
  if (isAbsent) dropUnstored(context, input.ref, input.reason.message);
}

function emitCommitted(context: StepContext, quorum: QuorumMessage): void {
  const committed = committedRef(quorum);
  const { lastCommitted } = context.state;
  if (committed === null || (lastCommitted !== null && compareConfigRefs(committed, lastCommitted) <= 0))
    return;
  change(context, { lastCommitted: committed });
  // A new master's stamp on the same content is reported as stored, but not as another commit.
  if (lastCommitted !== null && sameContent(committed, lastCommitted)) return;
  const message = `A quorum has stored the configuration: ${formatRef(committed)}.`;
  emitEvent(
    context,
    { type: "committed", old: lastCommitted, new: committed },
    { code: "COMMITTED", message, facts: refFacts(committed) },
  );
}

/** Compares the desired state with the actual one and takes the next action. Every step ends with this. */
function converge(context: StepContext): void {
  const { state, nowUs } = context;
  if (nowUs - state.announcedAtUs >= ANNOUNCE_EVERY_US) announce(context);
  settleProposals(context);
  if (state.persistAgain !== null && state.persisting === null && nowUs >= state.persistNotBeforeUs) {
    persistAgain(context, state.persistAgain);
  }
  const quorum = freshQuorum(context.state, nowUs);
  if (quorum === null) return;
  emitCommitted(context, quorum);
  if (isBehindEvaluator(context.state, quorum) && !canCatchUp(context, quorum)) repair(context, quorum);
  else if (isMaster(quorum, context.state.self)) lead(context, quorum);
  else follow(context, quorum);
}

/**
 * The tick interval while something is pending, and while idle. An idle core is woken by the evaluator's statuses
 * anyway.
 */
const TICK_BUSY_US = 250_000;
const TICK_IDLE_US = 3_000_000;

function tickUs(state: ConfigStoreState, nowUs: number): number {
  const { fetching, fetchFailures, persisting, persistAgain, proposals, inFlight, stampNotBeforeUs } = state;
  const works = fetching !== null || persisting !== null || inFlight !== null || proposals.length > 0;
  const waits = fetchFailures > 0 || persistAgain !== null || stampNotBeforeUs > nowUs;
  return works || waits ? TICK_BUSY_US : TICK_IDLE_US;
}

/**
 * One step of the config store. It guarantees that no revision is announced or served before `persisted`, that only one
 * `persist` runs at a time, and that every proposal is either forwarded or answered exactly once.
 */
export function stepConfigStore(
  state: ConfigStoreState,
  input: ConfigStoreInput,
  nowUs: number,
  tools: RevisionTools,
): StepResult<ConfigStoreState, ConfigStoreEffect> {
  const context: StepContext = { state, effects: [], nowUs, tools };
  switch (input.kind) {
    case "tick":
      break;
    case "quorum":
      onQuorum(context, input.message);
      break;
    case "peers":
      onPeers(context, input.message);
      break;
    case "records":
      change(context, { unreadRecords: input.unread });
      break;
    case "fetched":
      onFetched(context, input);
      break;
    case "fetch-failed":
      onFetchFailed(context, input);
      break;
    case "persisted":
      onPersisted(context, input);
      break;
    case "persist-failed":
      onPersistFailed(context, input);
      break;
    case "propose":
      onPropose(context, input);
      break;
    default:
      assertNever(input);
  }
  converge(context);
  const { effects } = context;
  const reasons = effects.filter((effect) => effect.kind === "event").map(({ reason }) => reason);
  return { state: context.state, effects, reasons, wakeAtUs: nowUs + tickUs(context.state, nowUs) };
}
