/**
 * Keeps the proofs that hosts are off, and their departures, in the cluster's records, so that later masters need not ask
 * again (ADR 115). An entry stays true because its host gets no new instance until a commit has removed it.
 */
import { isSameJson, type NodeId, type StoredProof, type StoredProofs } from "@quorate/contracts";
import { backOffUs, waitsUntil, wakeAt } from "@quorate/core-step";
import { samePlacement } from "../placement.ts";
import { prove } from "./power-off-proofs.ts";
import { answered, holdsNone, mayNeedProofs, isFenced, reportOf, storedProofsOf } from "./queries.ts";
import type { RelocatorContext } from "./state.ts";
import { mayHavePreviousRelease } from "./unprotected-marks.ts";

const RETRY_US = 1_000_000;
const OPTIONAL_RETRY_MOST_US = 60_000_000;

/** Takes over what earlier masters have stored. It must run before any decision. */
export function inheritProofs(context: RelocatorContext): void {
  const { masterState } = context;
  masterState.departed = {};
  for (const node of context.nodes) {
    const [stored, known] = [inheritedProof(context, node), masterState.proofs[node]];
    if (stored?.source === "departure") masterState.departed[node] = stored.mayRun;
    if (stored === undefined || stored.source === "departure") {
      if (known?.isInherited === true) delete masterState.proofs[node];
    } else if (known === undefined && prove(context, node, stored.source, { isInherited: true })) {
      const message = `Node ${node} still counts as off, because it has not been heard since an earlier master had proof of that.`;
      context.recordReason("HOST_STILL_OFF", message, { node, term: masterState.term });
    }
  }
}

function inheritedProof(context: RelocatorContext, node: NodeId): StoredProof | undefined {
  const stored = proofOfSilentHost(context, node);
  return stored === undefined || isOutdated(context, node, stored) ? undefined : stored;
}

/** Returns the stored proof about a host that has not been heard during this mastership, nor just before it. */
function proofOfSilentHost(
  { state, masterState, quorumStatus }: RelocatorContext,
  node: NodeId,
): StoredProof | undefined {
  const stored = storedProofsOf(state)[node];
  if (typeof stored !== "object" || mayHavePreviousRelease(state)) return undefined;
  const isHeard = (state.heardAtUs[node] ?? 0) > masterState.sinceUs - state.config.tokenUs;
  return isHeard || quorumStatus.members.includes(node) ? undefined : stored;
}

/** An adoption needs no assignment, so only the VM's record shows that the host has been back for one. */
function isOutdated(
  context: RelocatorContext,
  node: NodeId,
  { incarnation, placements }: StoredProof,
): boolean {
  const reported = context.state.cluster.reports[node]?.incarnation;
  if (incarnation !== null && reported !== undefined && reported > incarnation) return true;
  return Object.entries(placementsAt(context, node)).some(
    ([vm, placement]) => !samePlacement(placements[vm], placement),
  );
}

function placementsAt({ known }: RelocatorContext, node: NodeId): StoredProof["placements"] {
  const held = known.newest.values().filter((each) => each.node === node && each.record.released === null);
  return Object.fromEntries(held.map(({ record }) => [record.vm, record.placement]));
}

/** Commits the next change of the stored proofs. A removal goes first and alone, because a host is waiting for it. */
export function reviseStoredProofs(context: RelocatorContext): void {
  const { state, masterState, nowUs } = context;
  if ((state.cluster.desired?.term ?? 0) < masterState.term) return;
  const stored = storedProofsOf(state);
  const nodes = new Set([...context.nodes, ...Object.keys(stored).map(Number)]);
  const wanted: Record<NodeId, StoredProofs[NodeId]> = {};
  for (const node of nodes) {
    const entry = nextEntry(context, node, stored[node]);
    if (entry !== undefined) wanted[node] = entry;
  }
  const kept = Object.fromEntries(Object.entries(stored).filter(([node]) => Object.hasOwn(wanted, node)));
  const isRemoval = !isSameJson(kept, stored);
  const proofs = isRemoval ? kept : wanted;
  if (isSameJson(proofs, stored)) return;
  const last = masterState.proofsCommit;
  const isRetry = last !== undefined && isSameJson(last.change, [stored, proofs]);
  if (isRetry && waitsUntil(context, last.retryAtUs)) return;
  const retries = isRetry ? last.retries + 1 : 0;
  // With two hosts, an optional commit is refused for as long as the other one is away.
  const retryAtUs = nowUs + backOffUs(RETRY_US, isRemoval ? RETRY_US : OPTIONAL_RETRY_MOST_US, retries);
  masterState.proofsCommit = { change: [stored, proofs], retries, retryAtUs };
  context.effects.push({ kind: "commit-proofs", proofs, isOptional: !isRemoval });
  wakeAt(context, retryAtUs);
}

/**
 * A commit may take effect long after it was sent, even after this process has ended. So a proof replaces only an entry
 * that is committed already. A master that finds that entry removes it before the host gets an order, and the late commit fails.
 */
function nextEntry(
  context: RelocatorContext,
  node: NodeId,
  stored: StoredProofs[NodeId] | undefined,
): StoredProofs[NodeId] | undefined {
  const source = ownSource(context, node);
  if (source === undefined) {
    // Before the replica and all answers have arrived, an old record may look like the newest one.
    const knowsAll =
      context.masterState.replica !== "asked" &&
      context.quorumStatus.members.every((each) => answered(context, each));
    return knowsAll ? inheritedProof(context, node) : proofOfSilentHost(context, node);
  }
  if (stored === undefined) return mayNeedProofs(context.known) ? "announced" : undefined;
  if (stored !== "announced" && stored.source === source && !isOutdated(context, node, stored)) return stored;
  const report = context.state.cluster.reports[node];
  const placements = placementsAt(context, node);
  const named = [
    ...Object.keys(placements),
    ...(report?.copies ?? []).map(({ vm }) => vm),
    ...Object.keys(context.masterState.lastSent[node]?.given ?? {}),
  ];
  const mayRun =
    source === "departure" ? [...new Set(named)].filter((vm) => !holdsNone(context, node, vm)) : [];
  return { source, incarnation: report?.incarnation ?? null, placements, mayRun: mayRun.sort() };
}

/** Returns what this master has learnt itself. A host that has only fallen silent, or restarts its node, may return at once. */
function ownSource(context: RelocatorContext, node: NodeId): StoredProof["source"] | undefined {
  const { state, masterState } = context;
  if (mayHavePreviousRelease(state)) return undefined;
  const proof = masterState.proofs[node];
  if (proof !== undefined) return proof.isInherited === true ? undefined : proof.source;
  const report = reportOf(context, node);
  if (report?.leaving !== true || report.keepsLocal === true || !isFenced(context, node)) return undefined;
  // This process learns of heartbeats only once per token.
  return waitsUntil(context, (state.heardAtUs[node] ?? 0) + 2 * state.config.tokenUs)
    ? undefined
    : "departure";
}
