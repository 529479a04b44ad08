import { isLeftUnprotected, type NodeId, type Reason, type VmId } from "@quorate/contracts";
import { runsOnLocalDisk } from "../placement.ts";
import { beginMoves } from "../master/begin-moves.ts";
import { forecastContext } from "../master/queries.ts";
import type { ActiveMasterState, RelocatorContext } from "../master/state.ts";
import { hostNetworkReason, staysOnNetwork } from "../master/host-networks.ts";

/** Runs the real `beginMoves` on a copy of the master's state, in which the hosts in `drained` are drained. */
export function forecastMoves(
  state: ActiveMasterState,
  nowUs: number,
  drained = state.config.policy.blocked,
): RelocatorContext {
  const { config, quorumStatus } = state;
  const policy = {
    ...config.policy,
    // Real migrations are limited per host and queue up, but the forecast needs all of them at once.
    liveMovesPerNode: Number.MAX_SAFE_INTEGER,
    blocked: drained,
  };
  const supposed = {
    ...state,
    config: { ...config, policy },
    quorumStatus: { ...quorumStatus, disarmed: false },
  };
  const context = forecastContext(supposed, nowUs);
  for (const entry of Object.values(context.masterState.table)) {
    entry.retryAtUs = Math.min(entry.retryAtUs, nowUs);
    entry.unreachable = { sinceUs: -Infinity, wasCommon: false };
  }
  beginMoves(context);
  return context;
}

export function whyStays(context: RelocatorContext, vm: VmId, node: NodeId): Reason {
  const { known, state } = context;
  const record = known.newest.get(vm)?.record;
  const isLocal = record !== undefined && runsOnLocalDisk(record);
  if (record !== undefined && !isLocal && staysOnNetwork(context, record))
    return hostNetworkReason(record, node);
  const now = record !== undefined && isLeftUnprotected(record) ? "while it is unprotected" : "at present";
  const why = isLocal ? `The disk of ${vm} is on node ${node} only` : `${vm} cannot be live-migrated ${now}`;
  return state.blocked[vm] ?? { code: isLocal ? "VM_LOCAL_STORAGE" : "VM_MOVE_WAITS", message: `${why}.` };
}
