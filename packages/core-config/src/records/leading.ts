/**
 * The master's side of replicating the records: it reads enough hosts, and then commits one batch of writes at a time.
 */
import type { NodeId, RecordEntry, RecordsRef, RecordsStatus } from "@quorate/contracts";
import type { UnreadRecords } from "../state.ts";
import {
  isBefore,
  type Leading,
  noteFlags,
  type Peer,
  type RecordsCluster,
  type RecordsProposal,
  type RecordsContext,
  type RecordsState,
  statusOf,
  type WriteOutcome,
} from "./state.ts";
import { compareRecordsRefs, sameRecordsRef, withDelta } from "./table.ts";

export const RETRY_US = 100_000;
/** Hosts that are up to date are polled this often, in case one has lost its file. */
const REFRESH_US = 15_000_000;
/** The retry interval for a host outside the view, which is probably dead, and for all hosts while no records exist. */
const SLOW_RETRY_US = 2_000_000;

const UNASKED: Peer = {
  asking: null,
  lastSent: null,
  answered: 0,
  status: null,
  hasFailed: false,
  hasRefused: false,
  atUs: -Infinity,
};

interface MasterContext extends RecordsContext {
  readonly leading: Leading;
  readonly cluster: RecordsCluster;
}

type Master = Pick<MasterContext, "state" | "leading" | "cluster">;

export function lead(context: MasterContext): void {
  // A later master has written, although the evaluator has not reported the end of this mastership yet.
  const isReplaced = statuses(context).some(({ ref }) => ref !== null && ref.term > context.leading.term);
  if (!isReplaced && !context.leading.isRead) read(context);
  if (!isReplaced && context.leading.isRead) {
    commit(context);
    write(context);
    commit(context);
  }
  expire(context);
  for (const { id } of context.cluster.hosts) if (id !== context.state.self) ask(context, id);
}

export function answerAll(
  context: RecordsContext,
  proposals: readonly RecordsProposal[],
  outcome: WriteOutcome,
) {
  for (const { id } of proposals) context.effects.push({ kind: "answer", id, outcome });
}

function peerOf({ state, leading }: Master, node: NodeId): Peer {
  if (node !== state.self) return leading.peers[node] ?? UNASKED;
  return { ...UNASKED, answered: Infinity, status: statusOf(state) };
}

function votesOf(context: Master, counts: (peer: Peer, node: NodeId) => boolean): number {
  return context.cluster.hosts.reduce(
    (sum, { id, votes }) => (counts(peerOf(context, id), id) ? sum + votes : sum),
    0,
  );
}

function statuses(context: Master): (RecordsStatus & { node: NodeId })[] {
  return context.cluster.hosts.flatMap(({ id }) => {
    const { status } = peerOf(context, id);
    return status === null ? [] : [{ ...status, node: id }];
  });
}

/**
 * Finds the newest table before the master may write. Every committed write is either on hosts with a quorum of votes,
 * or behind a barrier, which this host had to pass to be elected. So all of them have been found once the unread hosts
 * no longer form a quorum, or once every host has been read.
 */
function read(context: MasterContext): void {
  const { state, leading, cluster } = context;
  const all = statuses(context);
  const own = state.stored.table?.ref ?? null;
  const newest = all.toSorted((left, right) => compareRecordsRefs(right.ref, left.ref))[0];
  const isAllRead = all.length === cluster.hosts.length;
  const isEmpty = own === null && (newest?.ref ?? null) === null;
  leading.isUnused = isEmpty && !isAllRead && !mayFindRecords(context);
  if (!isAllRead && votesOf(context, ({ status }) => status?.isComplete !== true) >= cluster.quorumVotes)
    return;
  if (isEmpty && !isAllRead) return;
  if (newest !== undefined && compareRecordsRefs(newest.ref, own) > 0) {
    if (leading.isFetching || isBefore(context, leading.retryAtUs)) return;
    leading.isFetching = true;
    context.effects.push({ kind: "fetch", from: newest.node });
    return;
  }
  // A table that is known to be committed needs no new write, so VMs fail over even when a disk is full.
  if (all.some(({ ref, isCommitted }) => isCommitted && sameRecordsRef(ref, own))) markCommitted(context);
  else if (!store(context, [])) {
    // A failure to create the first table must not keep VMs from starting.
    leading.isUnused = isEmpty;
    return;
  }
  leading.isRead = true;
}

/**
 * Whether a host that will yet answer may have a table that this one has missed. A host whose request has failed is not
 * waited for, because a cluster that has no records yet must start its VMs without a dead host.
 */
function mayFindRecords(context: Master): boolean {
  const { hosts, members, quorumVotes } = context.cluster;
  if (!mayHaveMissedRecords(context)) return false;
  const isAwaited = ({ status, hasFailed, hasRefused }: Peer) =>
    status === null && (!hasFailed || hasRefused);
  return (
    votesOf(context, isAwaited) >= quorumVotes ||
    hosts.some(({ id }) => members.includes(id) && isAwaited(peerOf(context, id)))
  );
}

function mayHaveMissedRecords(context: Master): boolean {
  // After the first term, a host without a file may have lost it.
  const isUnknown = ({ status }: Peer) => status === null || (!status.isComplete && context.leading.term > 1);
  return votesOf(context, isUnknown) >= context.cluster.quorumVotes;
}

/**
 * Whether a master that has found no records has yet to read a member, whose config-distributor may be restarting. The
 * failover-actuator then reads again before it places a VM.
 */
export function isUnsureOfUnused(state: RecordsState): boolean {
  const { leading, cluster } = state;
  if (leading === null || cluster === null || !leading.isUnused || leading.term === 1) return false;
  const master = { state, leading, cluster };
  const isUnread = (id: NodeId) => cluster.members.includes(id) && peerOf(master, id).status === null;
  return mayHaveMissedRecords(master) && cluster.hosts.some(({ id }) => isUnread(id));
}

/**
 * Returns null unless this host is a master that is still reading. If enough hosts have answered but some have lost their
 * file, only the return or the removal of a silent host lets it finish.
 */
export function unreadRecords(state: RecordsState): UnreadRecords | null {
  const { leading, cluster } = state;
  if (leading === null || cluster === null || leading.isRead || leading.isUnused) return null;
  const master = { state, leading, cluster };
  const own = statusOf(state).ref;
  const hasNewest = statuses(master).every(({ ref }) => compareRecordsRefs(ref, own) <= 0);
  const haveEnoughAnswered = votesOf(master, ({ status }) => status === null) < cluster.quorumVotes;
  const silent = cluster.hosts.map(({ id }) => id).filter((id) => peerOf(master, id).status === null);
  const areAllGone = silent.every((id) => peerOf(master, id).hasFailed && !cluster.members.includes(id));
  return { removable: hasNewest && haveEnoughAnswered && areAllGone ? silent : [] };
}

/** A ref above this host's own and above every ref that another host has reported. */
function nextRef(context: MasterContext): RecordsRef {
  const { term, writer } = context.leading;
  const own = context.state.stored.table?.ref ?? null;
  const refs = [own, ...statuses(context).map(({ ref }) => ref)].flatMap((ref) => ref ?? []);
  // An earlier process may have sent the next version in this term, and this disk may have lost it since.
  const step = own?.writer === writer ? 1 : 2;
  return { term, version: Math.max(0, ...refs.map(({ version }) => version)) + step, writer };
}

/** Writes the next table to this host's disk. No other host learns of it before that. */
function store(context: MasterContext, written: readonly Omit<RecordEntry, "version">[]): boolean {
  const { state, leading } = context;
  if (isBefore(context, leading.retryAtUs)) return false;
  const { table } = state.stored;
  const ref = nextRef(context);
  const since = table?.ref ?? null;
  const origin = since?.writer === ref.writer ? (table?.origin ?? null) : since;
  const entries = written.map(({ key, value, documents }) => ({
    key,
    version: ref.version,
    value,
    documents,
  }));
  const delta = { ref, origin, since, entries };
  if (!context.disk.write(delta)) {
    leading.retryAtUs = context.nowUs + SLOW_RETRY_US;
    isBefore(context, leading.retryAtUs);
    return false;
  }
  state.stored = { ...state.stored, table: withDelta(table, delta), isCommitted: false };
  noteFlags(context, { isCommitted: false, isComplete: true });
  leading.barrier = "none";
  return true;
}

function isPending({ state, leading }: MasterContext): boolean {
  return leading.committed !== state.stored.table;
}

/**
 * Whether the available hosts lack a quorum, so that a write must be committed through a config revision. That is so
 * when the master depends on the witness's vote, or is one of two hosts and decides alone.
 */
function needsBarrier(context: MasterContext): boolean {
  const { members, hasWitness, quorumVotes } = context.cluster;
  const present = votesOf(
    context,
    ({ hasFailed }, node) => members.includes(node) && !(hasWitness && hasFailed),
  );
  return present < quorumVotes;
}

function commit(context: MasterContext): void {
  const { state, leading, cluster } = context;
  const ref = state.stored.table?.ref;
  if (ref === undefined || !isPending(context)) return;
  const stored = votesOf(
    context,
    ({ status }) => status?.isComplete === true && sameRecordsRef(status.ref, ref),
  );
  if (leading.barrier === "done" || (cluster.isSettled && stored >= cluster.quorumVotes)) {
    markCommitted(context);
    answerAll(context, leading.written, "committed");
    leading.written = [];
  } else if (leading.barrier === "none" && needsBarrier(context) && !isBefore(context, leading.retryAtUs)) {
    leading.barrier = "asked";
    context.effects.push({ kind: "barrier", ref });
  }
}

function markCommitted(context: MasterContext): void {
  const { table } = context.state.stored;
  if (table === null) return;
  context.leading.committed = table;
  noteFlags(context, { isCommitted: true, isComplete: true });
  context.effects.push({ kind: "committed", ref: table.ref });
}

/**
 * Writes the waiting proposals as one batch. Unless a barrier commits it, a proposal is written only once a quorum has
 * answered a request sent after it arrived, so that a master without a quorum changes nothing.
 */
function write(context: MasterContext): void {
  const { state, leading, cluster } = context;
  const { table } = state.stored;
  if (table === null || isPending(context)) return;
  const isByBarrier = needsBarrier(context);
  const written = new Map<string, Omit<RecordEntry, "version">>();
  const taken: RecordsProposal[] = [];
  leading.waiting = leading.waiting.filter((proposal) => {
    const { writes, firstAsk, isOptional } = proposal;
    if (writes.some(({ key }) => written.has(key))) return true;
    if (writes.some(({ key, expected }) => (table.entries.get(key)?.version ?? 0) !== expected))
      answerAll(context, [proposal], "conflict");
    else if (isByBarrier && isOptional) answerAll(context, [proposal], "no-quorum");
    else if (!cluster.isSettled) return true;
    else if (!isByBarrier && votesOf(context, ({ answered }) => answered >= firstAsk) < cluster.quorumVotes)
      return true;
    else {
      taken.push(proposal);
      for (const each of writes) written.set(each.key, each);
    }
    return false;
  });
  // A host that was away may hold a write that no quorum stored. A newer table keeps it from being committed much
  // later.
  const isOvertaken = statuses(context).some(
    ({ ref }) => compareRecordsRefs(ref, table.ref) >= 0 && !sameRecordsRef(ref, table.ref),
  );
  if (taken.length === 0 && !isOvertaken) return;
  if (store(context, [...written.values()])) leading.written = taken;
  else answerAll(context, taken, "disk");
}

function expire(context: MasterContext): void {
  const { leading } = context;
  const keep = (outcome: WriteOutcome) => (proposal: RecordsProposal) => {
    if (isBefore(context, proposal.deadlineUs)) return true;
    answerAll(context, [proposal], outcome);
    return false;
  };
  leading.waiting = leading.waiting.filter(keep("no-quorum"));
  leading.written = leading.written.filter(keep("unknown"));
}

function ask(context: MasterContext, node: NodeId): void {
  const { state, leading, cluster } = context;
  const peer = peerOf(context, node);
  if (peer.asking !== null) return;
  const ref = leading.isRead ? (state.stored.table?.ref ?? null) : null;
  const isCommitted = ref !== null && !isPending(context);
  const { lastSent } = peer;
  const isCurrent = lastSent?.isCommitted === isCommitted && sameRecordsRef(lastSent.ref, ref);
  const isAwaited = leading.waiting.some(({ firstAsk }) => peer.answered < firstAsk);
  const retryUs = cluster.members.includes(node) && !leading.isUnused ? RETRY_US : SLOW_RETRY_US;
  const refreshUs = isCommitted || leading.isUnused ? REFRESH_US : 5 * RETRY_US;
  const pauseUs = peer.hasFailed ? retryUs : isCurrent && !isAwaited ? refreshUs : 0;
  if (isBefore(context, peer.atUs + pauseUs)) return;
  const id = state.nextAsk;
  state.nextAsk += 1;
  leading.peers = { ...leading.peers, [node]: { ...peer, asking: id, lastSent: { ref, isCommitted } } };
  const sync = { term: leading.term, from: state.self, ref, isCommitted };
  context.effects.push({ kind: "ask", to: node, ask: id, sync });
}
