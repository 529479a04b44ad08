import type { NodeId, Reason, VmId } from "@quorate/contracts";
import { placeAll } from "../master/place.ts";
import { unreadyDependencies } from "../master/readiness.ts";
import { relocateAfterUs } from "../master/relocate-after.ts";
import type { VmQuorumStatus, RelocatorState, RelocatorContext } from "../master/state.ts";
import { managedVms, newestRecord, forecastContext } from "../master/queries.ts";
import { usesFencingStorage } from "../placement.ts";
import { sortedKeys, sortedValues } from "@quorate/core-step";

/**
 * The most tokens from a host's failure until a start is ordered, not counting `storage_settle` (see the timing in
 * docs/protocol.md).
 */
const ORDERED_WITHIN_TOKENS = 1.5;

export interface PlanWithout {
  /** `relocateAfterMs` is how long the VM would first wait for its host, and `after` for which VMs, if at all. */
  placed: { vm: VmId; from: NodeId | null; to: NodeId; relocateAfterMs?: number; after?: VmId[] }[];
  /** The VMs that would not run, and why. */
  left: { vm: VmId; reason: Reason }[];
  /** Storages that a surviving host cannot reach. No VM that needs them is placed on that host. */
  unreachable: { node: NodeId; storage: string }[];
  /** The longest time from the failure until the starts are ordered. The hosts then start the VMs concurrently. */
  orderedWithinMs: number;
}

/**
 * Forecasts what would happen to the VMs if these nodes failed now. It runs the real `placeAll` on a copy of the
 * master's state, with the nodes out of the view and fenced, and changes nothing. The result is empty on a node that is
 * not master.
 */
export function planWithout(state: RelocatorState, down: readonly NodeId[], nowUs: number): PlanWithout {
  const { config, masterState, quorumStatus } = state;
  const settleMs = config.storageSettleUs / 1000;
  const fencedWithinMs = Math.ceil((ORDERED_WITHIN_TOKENS * config.tokenUs) / 1000 + settleMs);
  if (masterState === null || quorumStatus === null)
    return { placed: [], left: [], unreachable: [], orderedWithinMs: fencedWithinMs };
  const supposed: VmQuorumStatus = {
    ...quorumStatus,
    disarmed: false,
    members: quorumStatus.members.filter((node) => !down.includes(node)),
    fences: [
      ...quorumStatus.fences.filter(({ node }) => !down.includes(node)),
      ...down.map((node) => ({ node, verdict: "yes" as const, atUs: nowUs })),
      // The plan shows where the VMs are once they have stopped waiting for their hosts.
    ].map((fence) => ({ ...fence, gone: true, isOff: true })),
  };
  const context = forecastContext({ ...state, masterState, quorumStatus: supposed }, nowUs);
  const fenceWaitsMs = longestFenceWaitsMs(context);
  placeAll(context, true);
  // A VM that loses its host gives up the disks that were attached to it, and other VMs may be waiting for them.
  for (let before = Infinity, held = heldByDisks(context); held > 0 && held < before;) {
    placeAll(context, true);
    [before, held] = [held, heldByDisks(context)];
  }
  let orderedWithinMs = fencedWithinMs;
  const placed: PlanWithout["placed"] = [];
  for (const entry of sortedValues(context.masterState.table)) {
    const { vm } = entry;
    const to = entry.state.owner;
    const from = masterState.table[vm]?.state.owner ?? null;
    if (to === null || to === from) continue;
    const record = newestRecord(context, vm)?.record;
    const ownMs = from === null || record === undefined ? 0 : relocateAfterUs(config, record) / 1000;
    const relocateAfterMs = Math.max(
      ownMs,
      ...(entry.fence?.nodes ?? []).map((node) => fenceWaitsMs.get(node) ?? 0),
    );
    // The storage is fenced only after the wait, and its writes must settle then.
    if (entry.fence !== undefined)
      orderedWithinMs = Math.max(orderedWithinMs, Math.ceil(relocateAfterMs + settleMs));
    orderedWithinMs = Math.max(orderedWithinMs, relocateAfterMs);
    const after = unreadyDependencies(context, vm);
    const waits = {
      ...(relocateAfterMs === 0 ? {} : { relocateAfterMs }),
      ...(after.length === 0 ? {} : { after }),
    };
    placed.push({ vm, from, to, ...waits });
  }
  const left = sortedKeys(context.state.blocked).flatMap((vm) => {
    const reason = context.state.blocked[vm];
    return reason === undefined ? [] : [{ vm, reason: withDeviceWait(context, reason) }];
  });
  const unreachable = supposed.members.flatMap((node) =>
    (state.cluster.reports[node]?.storageGone ?? []).map((storage) => ({ node, storage })),
  );
  return { placed, left, unreachable, orderedWithinMs };
}

function heldByDisks({ state }: RelocatorContext): number {
  return Object.values(state.blocked).filter(({ code }) => code === "VM_DISK_IN_USE").length;
}

/** A storage refuses a host only after the longest `relocate_after` of its VMs that are fenced by their storage. */
function longestFenceWaitsMs(context: RelocatorContext): Map<NodeId, number> {
  const waitsMs = new Map<NodeId, number>();
  for (const { entry, newest } of managedVms(context)) {
    const { owner } = entry.state;
    if (owner === null || newest.record.wanted !== "running" || !usesFencingStorage(newest.record)) continue;
    const waitMs = relocateAfterUs(context.state.config, newest.record) / 1000;
    waitsMs.set(owner, Math.max(waitMs, waitsMs.get(owner) ?? 0));
  }
  return waitsMs;
}

/** A host is switched off only after the longest `relocate_after` of its VMs. */
function withDeviceWait(context: RelocatorContext, reason: Reason): Reason {
  if (reason.code !== "VM_WAITS_FOR_DEVICE") return reason;
  const waitsUs = sortedValues(context.masterState.table).flatMap(({ vm, state }) => {
    const record = state.owner === reason.facts?.["node"] ? newestRecord(context, vm)?.record : undefined;
    return record?.wanted === "running" ? [relocateAfterUs(context.state.config, record)] : [];
  });
  const relocateAfterMs = Math.max(0, ...waitsUs) / 1000;
  if (relocateAfterMs === 0) return reason;
  const wait = `If it is still on, it is switched off ${relocateAfterMs / 1000} s after its last heartbeat (relocate_after).`;
  return { ...reason, message: `${reason.message} ${wait}`, facts: { ...reason.facts, relocateAfterMs } };
}
