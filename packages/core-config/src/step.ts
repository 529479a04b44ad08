import {
  assertNever,
  compareConfigRefs,
  type PeersMessage,
  type QuorumMessage,
  type Stepped,
} from "@quorate/contracts";
import { type DocumentTools, formatRef, sameContent, sameRef } from "./documents.ts";
import {
  change,
  committedRef,
  type Draft,
  freshQuorum,
  isBehindEvaluator,
  refFacts,
  persistAgain,
  tell,
} from "./draft.ts";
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

function onQuorum(draft: Draft, message: QuorumMessage): void {
  const before = draft.state.quorum;
  // Both stamps come from this host's clock, so an older one is a reordered message.
  if (before !== null && message.stampUs < before.stampUs) return;
  const { self } = draft.state;
  const leads = isMaster(message, self);
  const hasWon = leads && before !== null && !isMaster(before, self);
  const isOtherLeader = before === null || before.leader !== message.leader || before.term !== message.term;
  change(draft, {
    quorum: message,
    leaderlessSinceUs: message.leader === null ? (draft.state.leaderlessSinceUs ?? draft.nowUs) : null,
    mastershipIsNew: leads && (hasWon || draft.state.mastershipIsNew),
    ...(hasWon
      ? { stampNotBeforeUs: draft.nowUs + draft.state.config.tokenMs * STAMP_WAIT_US_PER_TOKEN_MS }
      : {}),
    ...(isOtherLeader ? { fetching: null, fetchFailures: 0, fetchNotBeforeUs: draft.nowUs } : {}),
  });
  announceMissed(draft);
}

/**
 * Repeats an announcement that the evaluator missed, as after a restart. Its vote does not count for the revision until
 * it knows of it.
 */
function announceMissed(draft: Draft): void {
  const { quorum, stored, announcedAtUs, config } = draft.state;
  if (quorum === null || quorum.term !== stored.ref.term) return;
  const isOlder = compareConfigRefs(quorum.stored, stored.ref) < 0;
  if (isOlder && quorum.stampUs > announcedAtUs + config.tokenMs * HEARD_WITHIN_US_PER_TOKEN_MS)
    announce(draft);
}

function onPeers(draft: Draft, message: PeersMessage): void {
  const hints: Hint[] = [];
  for (const peer of message.peers)
    if (peer.config !== null) hints.push({ node: peer.node, ref: peer.config });
  change(draft, { hints: hints.sort((left, right) => left.node - right.node) });
}

function announce(draft: Draft): void {
  change(draft, { announcedAtUs: draft.nowUs });
  draft.effects.push({ kind: "announce", document: draft.state.stored });
}

function onPersisted(draft: Draft, input: Extract<ConfigStoreInput, { kind: "persisted" }>): void {
  const { persisting, stored, storeProblem } = draft.state;
  if (persisting === null || !sameRef(persisting.ref, input.ref)) return;
  const verdict = draft.tools.read(persisting.text, `version ${persisting.ref.version}`);
  change(draft, {
    persisting: null,
    stored: persisting,
    storeProblem: null,
    refused: null,
    ...(verdict.ok ? { config: verdict.config } : {}),
  });
  announce(draft);
  tell(
    draft,
    { type: "stored", old: stored.ref, new: persisting.ref, from: persisting.from },
    persisting.reason,
  );
  if (storeProblem !== null) {
    const message = "The disk of the state folder accepts the configuration again.";
    tell(draft, { type: "store-recovered", ref: persisting.ref }, { code: "STORE_RECOVERED", message });
  }
}

function onPersistFailed(draft: Draft, input: Extract<ConfigStoreInput, { kind: "persist-failed" }>): void {
  const { persisting, persistingMayExist, storeProblem } = draft.state;
  if (persisting === null || !sameRef(persisting.ref, input.ref)) return;
  const isAbsent = input.surelyAbsent && !persistingMayExist;
  change(draft, {
    persisting: null,
    // A revision that may be on disk keeps its (term, version), because other content there would fork the config
    // store.
    persistAgain: isAbsent ? null : persisting,
    persistNotBeforeUs: draft.nowUs + PERSIST_RETRY_US,
    storeProblem: input.reason,
  });
  if (storeProblem === null) tell(draft, { type: "store-failed", ref: input.ref }, input.reason);
  if (isAbsent) dropUnstored(draft, input.ref, input.reason.message);
}

function tellCommitted(draft: Draft, quorum: QuorumMessage): void {
  const committed = committedRef(quorum);
  const { committedTold } = draft.state;
  if (committed === null || (committedTold !== null && compareConfigRefs(committed, committedTold) <= 0))
    return;
  change(draft, { committedTold: committed });
  // A new master's stamp on the same content is reported as stored, but not as another commit.
  if (committedTold !== null && sameContent(committed, committedTold)) return;
  const message = `A quorum has stored the configuration: ${formatRef(committed)}.`;
  tell(
    draft,
    { type: "committed", old: committedTold, new: committed },
    { code: "COMMITTED", message, facts: refFacts(committed) },
  );
}

/** Compares the desired state with the actual one and takes the next action. Every step ends with this. */
function converge(draft: Draft): void {
  const { state, nowUs } = draft;
  if (nowUs - state.announcedAtUs >= ANNOUNCE_EVERY_US) announce(draft);
  settleProposals(draft);
  if (state.persistAgain !== null && state.persisting === null && nowUs >= state.persistNotBeforeUs) {
    persistAgain(draft, state.persistAgain);
  }
  const quorum = freshQuorum(draft.state, nowUs);
  if (quorum === null) return;
  tellCommitted(draft, quorum);
  if (isBehindEvaluator(draft.state, quorum) && !canCatchUp(draft, quorum)) repair(draft, quorum);
  else if (isMaster(quorum, draft.state.self)) lead(draft, quorum);
  else follow(draft, quorum);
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
  tools: DocumentTools,
): Stepped<ConfigStoreState, ConfigStoreEffect> {
  const draft: Draft = { state, effects: [], nowUs, tools };
  switch (input.kind) {
    case "tick":
      break;
    case "quorum":
      onQuorum(draft, input.message);
      break;
    case "peers":
      onPeers(draft, input.message);
      break;
    case "fetched":
      onFetched(draft, input);
      break;
    case "fetch-failed":
      onFetchFailed(draft, input);
      break;
    case "persisted":
      onPersisted(draft, input);
      break;
    case "persist-failed":
      onPersistFailed(draft, input);
      break;
    case "propose":
      onPropose(draft, input);
      break;
    default:
      assertNever(input);
  }
  converge(draft);
  const { effects } = draft;
  const reasons = effects.filter((effect) => effect.kind === "event").map(({ reason }) => reason);
  return { state: draft.state, effects, reasons, wakeAtUs: nowUs + tickUs(draft.state, nowUs) };
}
