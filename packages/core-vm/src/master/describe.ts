/** What the answer to the request `machines` takes from the master's state. It depends on the time, and is never cached. */
import type { NodeId } from "@quorate/contracts";
import { failbackWaits } from "./balance/failback-waits.ts";
import { entriesAmong, type VmSelection } from "./query-context.ts";
import { historyOf } from "./restart-history.ts";
import { endsOf } from "./restart-limit.ts";
import { vmsDownWithHost } from "./silent-hosts.ts";
import type { RelocatorState } from "./state.ts";
import { destinationOf, type VmState } from "./vm-state.ts";

export function describeMaster(state: RelocatorState, nowUs: number, vms: VmSelection) {
  const { refusals = {}, proofs = {}, attempts = {} } = state.masterState ?? {};
  return {
    down: vmsDownWithHost(state, nowUs, vms),
    table: describeTable(state, nowUs, vms),
    blocked: entriesAmong(state.blocked, vms).map(([vm, reason]) => ({ vm, reason })),
    refusedMoves: entriesAmong(refusals, vms).map(([vm, { to, why, isCancelled }]) => ({
      vm,
      to,
      why,
      ...(isCancelled && { isCancelled }),
    })),
    offProofs: Object.entries(proofs).map(([node, { source, atUs, isInherited }]) => ({
      node: Number(node),
      witness: source,
      ...(isInherited && { isInherited }),
      agoMs: agoMs(atUs, nowUs),
    })),
    offAttempts: Object.entries(attempts)
      .filter(([, { isStatusOnly }]) => isStatusOnly !== true)
      .map(([node, { failures, why }]) => ({ node: Number(node), failures, why })),
  };
}

function describeTable(relocator: RelocatorState, nowUs: number, vms: VmSelection) {
  const failbacks = failbackWaits(relocator, nowUs, vms);
  return entriesAmong(relocator.masterState?.table ?? {}, vms).map(([, entry]) => {
    const { vm, state, placement, moveFailure, restartHold } = entry;
    const ends = endsOf({ state: relocator, nowUs }, entry);
    const restarts = historyOf(relocator, vm, nowUs)?.atUs.length ?? 0;
    return {
      vm,
      owner: state.owner,
      placement,
      ...(ends === 0 ? {} : { ends }),
      ...(restarts === 0 ? {} : { restarts }),
      ...(restartHold === undefined ? {} : { restartHold }),
      ...(failbacks.has(vm) ? { failback: failbacks.get(vm) } : {}),
      ...(state.name === "restarting" ? { isRestarting: true } : {}),
      movingTo: movingTo(state),
      ...(moveFailure === null
        ? {}
        : { moveFailure: { ...moveFailure, agoMs: agoMs(moveFailure.atUs, nowUs) } }),
    };
  });
}

/** A VM that is shut down with its host has no target yet, because it goes to any host with capacity. */
export function movingTo(state: VmState): NodeId | null {
  const to = destinationOf(state);
  return state.name !== "migrating" && to === state.owner ? null : to;
}

function agoMs(atUs: number, nowUs: number): number {
  return Math.max(0, Math.round((nowUs - atUs) / 1000));
}
