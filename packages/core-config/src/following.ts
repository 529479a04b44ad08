import {
  type ClusterConfig,
  compareConfigRefs,
  type ConfigRef,
  type Problem,
  type QuorumMessage,
  type Reason,
} from "@quorate/contracts";
import { formatRef, sameContent } from "./revisions.ts";
import {
  canPersist,
  change,
  committedRef,
  type StepContext,
  freshQuorum,
  isBehindEvaluator,
  refFacts,
  refuse,
  startPersist,
} from "./context.ts";
import {
  FETCH_LIMIT_US,
  type Fetching,
  fetchRetryUs,
  type Hint,
  LEADERLESS_LEAST_US,
  LEADERLESS_TOKENS,
  REFUSED_FOR_US,
  type ConfigStoreInput,
} from "./state.ts";

/** The newest revision that the master is known to have under the current term. */
function wantedFromLeader(context: StepContext, quorum: QuorumMessage): ConfigRef | null {
  const hint = context.state.hints.find((candidate) => candidate.node === quorum.leader)?.ref ?? null;
  const committed = committedRef(quorum);
  // A revision stamped with an older term is ignored. The master is about to restamp it, and only the new stamp counts.
  const candidates = [hint, committed].filter((ref) => ref !== null && ref.term === quorum.term);
  return candidates.reduce<ConfigRef | null>(
    (newest, ref) => (ref !== null && (newest === null || compareConfigRefs(ref, newest) > 0) ? ref : newest),
    null,
  );
}

function startFetch(
  context: StepContext,
  from: number,
  term: number,
  ref: ConfigRef,
  why: { repairing: ConfigRef | null; leaderless: boolean } = { repairing: null, leaderless: false },
): void {
  const attempt = context.state.nextAttempt;
  change(context, {
    nextAttempt: attempt + 1,
    fetching: { attempt, from, term, sinceUs: context.nowUs, ...why },
  });
  context.effects.push({ kind: "fetch", attempt, from, term, ref });
}

function mayFetch(context: StepContext, ref: ConfigRef): boolean {
  const { state, nowUs } = context;
  if (state.fetching !== null && nowUs - state.fetching.sinceUs <= FETCH_LIMIT_US) return false;
  if (nowUs < state.fetchNotBeforeUs) return false;
  const { refused } = state;
  return refused === null || nowUs >= refused.untilUs || compareConfigRefs(refused.ref, ref) !== 0;
}

/** Brings this node up to the master's revision, by fetching it or by restamping the same content. */
export function follow(context: StepContext, quorum: QuorumMessage): void {
  if (!canPersist(context)) return;
  const { leader } = quorum;
  if (leader === null) return followAnyPeer(context, quorum);
  if (leader === context.state.self) return;
  const wanted = wantedFromLeader(context, quorum);
  if (wanted === null) return;
  const { stored } = context.state;
  const order = compareConfigRefs(wanted, stored.ref);
  if (order < 0) return;
  if (order === 0) {
    if (wanted.digest !== stored.ref.digest) {
      refuse(context, wanted, leader, forked(stored.ref, wanted), REFUSED_FOR_US);
    } else if (stored.from !== leader && compareConfigRefs(quorum.stored, stored.ref) < 0) {
      // The revision came from a peer while no master was known, and the evaluator accepts it only as the master's.
      startPersist(context, { ...stored, from: leader });
    }
    return;
  }
  if (sameContent(wanted, stored.ref)) {
    const reason: Reason = {
      code: "RESTAMPED",
      message: `Node ${leader}, master of term ${wanted.term}, continues with version ${wanted.version} of the configuration unchanged.`,
      facts: refFacts(wanted),
    };
    startPersist(context, { ref: wanted, text: stored.text, from: leader, reason, stickinessDue: false });
    return;
  }
  if (mayFetch(context, wanted)) startFetch(context, leader, quorum.term, wanted);
}

/**
 * Fetches a newer revision from any peer when no master has been known for a while (ADR 14). The node list may have
 * changed while this node was away, so that it does not name the current master, whose heartbeats would then never be
 * accepted. The revision takes effect at once, as every revision does before it is committed. The evaluator accepts it
 * only when the master turns out to have it.
 */
function followAnyPeer(context: StepContext, quorum: QuorumMessage): void {
  const { state, nowUs } = context;
  const waitUs = Math.max(LEADERLESS_LEAST_US, LEADERLESS_TOKENS * state.config.tokenMs * 1000);
  if (state.leaderlessSinceUs === null || nowUs - state.leaderlessSinceUs < waitUs) return;
  const newest = state.hints.reduce<Hint | null>(
    (best, hint) => (best === null || compareConfigRefs(hint.ref, best.ref) > 0 ? hint : best),
    null,
  );
  if (newest === null || compareConfigRefs(newest.ref, state.stored.ref) <= 0) return;
  // A revision older than the one that the evaluator has reported as stored is never fetched.
  if (compareConfigRefs(newest.ref, quorum.stored) < 0 || !mayFetch(context, newest.ref)) return;
  startFetch(context, newest.node, quorum.term, newest.ref, { repairing: null, leaderless: true });
}

/** Whether the master's revision is at least as new as the one that the evaluator has reported as stored. */
export function canCatchUp(context: StepContext, quorum: QuorumMessage): boolean {
  if (quorum.leader === null || quorum.leader === context.state.self) return false;
  const wanted = wantedFromLeader(context, quorum);
  return wanted !== null && compareConfigRefs(wanted, quorum.stored) >= 0;
}

/**
 * Restores the revision that the evaluator has reported as stored after the disk lost it, for example through a
 * restored backup. Any peer with that content will do as a source, because the evaluator's digest verifies it. Until
 * then this node creates no revision, even as master.
 */
export function repair(context: StepContext, quorum: QuorumMessage): void {
  if (!canPersist(context)) return;
  const { stored } = context.state;
  if (sameContent(stored.ref, quorum.stored)) {
    const message = `The disk of this node had lost a part of its configuration, which was written again: ${formatRef(quorum.stored)}.`;
    startPersist(context, { ...stored, ref: quorum.stored, reason: { code: "REPAIRED", message } });
    return;
  }
  const source = sourceOfRepair(context, quorum);
  // No peer has that content. The cluster may have moved on, under a master that the local node list does not name.
  if (source === undefined) return followAnyPeer(context, quorum);
  if (!mayFetch(context, quorum.stored)) return;
  // A peer that has the content under an earlier term would refuse a request for this one.
  const ref = sameContent(source.ref, quorum.stored) ? source.ref : quorum.stored;
  startFetch(context, source.node, quorum.term, ref, { repairing: quorum.stored, leaderless: false });
}

/**
 * A peer that reports the lost content. Without one, a master asks its peers in turn: a peer does not report a revision
 * that it fetched while no master was known.
 */
function sourceOfRepair({ state }: StepContext, quorum: QuorumMessage): Hint | undefined {
  const { hints, self, fetchFailures } = state;
  const known = hints.find((hint) => sameContent(hint.ref, quorum.stored));
  return known ?? (quorum.leader === self ? hints[fetchFailures % hints.length] : undefined);
}

function forked(ours: ConfigRef, theirs: ConfigRef): Problem {
  return {
    code: "CONFIG_FORKED",
    message: `There are two different configurations with the same version ${theirs.version} and term ${theirs.term}. This node keeps its own.`,
    facts: { ours: ours.digest, theirs: theirs.digest, term: theirs.term, version: theirs.version },
  };
}

function failed(context: StepContext): void {
  const fetchFailures = context.state.fetchFailures + 1;
  change(context, {
    fetching: null,
    fetchFailures,
    fetchNotBeforeUs: context.nowUs + fetchRetryUs(fetchFailures),
  });
}

export function onFetchFailed(
  context: StepContext,
  input: Extract<ConfigStoreInput, { kind: "fetch-failed" }>,
): void {
  if (context.state.fetching?.attempt === input.attempt) failed(context);
}

/** Why a fetched revision is refused. Null when it is acceptable. */
function objectionToFetched(
  context: StepContext,
  fetching: Fetching,
  ref: ConfigRef,
  text: string,
): { reason: Reason; forUs: number } | null {
  const facts = { ...refFacts(ref), from: fetching.from };
  const digest = context.tools.digest(text);
  if (digest !== ref.digest) {
    const message = `Node ${fetching.from} sent a configuration that does not match the digest it had announced.`;
    return { reason: { code: "DIGEST_MISMATCH", message, facts: { ...facts, actual: digest } }, forUs: 0 };
  }
  const verdict = context.tools.read(text, `node ${fetching.from}, version ${ref.version}`);
  if (!verdict.ok) return { reason: { ...verdict.reason, facts }, forUs: REFUSED_FOR_US };
  const { config } = verdict;
  if (config.clusterName !== context.state.config.clusterName) {
    const message = `The configuration is for cluster ${config.clusterName}, but this node belongs to ${context.state.config.clusterName}.`;
    return { reason: { code: "FOREIGN_CLUSTER", message, facts }, forUs: REFUSED_FOR_US };
  }
  if (config.configVersion !== ref.version) {
    const message = `The configuration says config_version ${config.configVersion}, but was announced as version ${ref.version}.`;
    return { reason: { code: "VERSION_MISMATCH", message, facts }, forUs: REFUSED_FOR_US };
  }
  const missing = objectionToMissingFrom(config, context, fetching, ref);
  if (missing !== null)
    return { reason: { code: "NOT_LISTED", message: missing, facts }, forUs: REFUSED_FOR_US };
  const dangerous = config.notHonoured.find((entry) => entry.dangerous);
  if (dangerous !== undefined) {
    const message = `line ${dangerous.line}: ${dangerous.message} ${dangerous.hint}`;
    return { reason: { code: "NOT_HONOURED", message, facts }, forUs: REFUSED_FOR_US };
  }
  return null;
}

/**
 * Refuses a revision without this node that may date from before the node was added. Applying it would cut the node off
 * from the master that adds it (ADR 14). The node counts as removed only if the revision comes from a master, and its
 * version is not lower than that of the stored revision that lists the node.
 */
function objectionToMissingFrom(
  config: ClusterConfig,
  { state }: StepContext,
  { from, leaderless }: Fetching,
  ref: ConfigRef,
): string | null {
  const isListedIn = ({ nodes }: ClusterConfig): boolean => nodes.some(({ id }) => id === state.self);
  if (isListedIn(config)) return null;
  if (leaderless)
    return `Node ${from} has version ${ref.version} of the configuration, which does not list this node. No master has confirmed that, so this node keeps its own.`;
  const own = state.stored.ref.version;
  if (ref.version >= own || !isListedIn(state.config)) return null;
  return `The master, node ${from}, has version ${ref.version} of the configuration, which does not list this node. This node keeps version ${own}, which is newer and lists it.`;
}

/** Whether a fetch still applies. An answer to a request under one mastership must not be accepted under the next. */
function isStillWanted(
  context: StepContext,
  quorum: QuorumMessage,
  { from, term, repairing, leaderless }: Fetching,
  ref: ConfigRef,
): boolean {
  if (repairing !== null) return isBehindEvaluator(context.state, quorum) && sameContent(ref, repairing);
  if (leaderless) return quorum.leader === null;
  return quorum.leader === from && quorum.term === term && ref.term === term;
}

function reasonToTake({ from, leaderless }: Fetching, ref: ConfigRef): Reason {
  return leaderless
    ? {
        code: "CAUGHT_UP",
        message: `No master is known. This node took a newer configuration from node ${from}, which may name the master: ${formatRef(ref)}.`,
        facts: { ...refFacts(ref), from },
      }
    : {
        code: "REPAIRED",
        message: `The disk of this node had lost its configuration. It was fetched from node ${from}: ${formatRef(ref)}.`,
      };
}

export function onFetched(context: StepContext, input: Extract<ConfigStoreInput, { kind: "fetched" }>): void {
  const { fetching, stored } = context.state;
  if (fetching === null || fetching.attempt !== input.attempt) return;
  const quorum = freshQuorum(context.state, context.nowUs);
  if (quorum === null || !canPersist(context)) return failed(context);
  const ref = fetching.repairing ?? input.ref;
  const isCurrent = isStillWanted(context, quorum, fetching, input.ref);
  if (!isCurrent || compareConfigRefs(ref, stored.ref) <= 0) return failed(context);
  const objection = objectionToFetched(context, fetching, ref, input.text);
  if (objection !== null) {
    failed(context);
    refuse(context, ref, fetching.from, objection.reason, objection.forUs);
    return;
  }
  change(context, { fetching: null, fetchFailures: 0, refused: null });
  const isLeaders = fetching.repairing === null && !fetching.leaderless;
  const reason = isLeaders ? input.reason : reasonToTake(fetching, ref);
  const from = isLeaders ? fetching.from : null;
  startPersist(context, { ref, text: input.text, from, reason, stickinessDue: false });
}
