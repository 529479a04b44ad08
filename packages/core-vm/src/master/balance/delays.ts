/** How long a VM is left alone before an automatic move. */
import type { NodeId, VmId } from "@quorate/contracts";
import { samePlacement } from "../../placement.ts";
import { newestRecord } from "../queries.ts";
import type { Balancing, RelocatorContext } from "../state.ts";

/** How long a host must be healthy before a VM fails back to it. Each failback within a day multiplies it by BACK_OFF. */
const FAILBACK_AFTER_US = 60_000_000;
/** How long a VM stays after an automatic move has failed. Each further failure multiplies it by BACK_OFF. */
const RETRY_AFTER_US = 900_000_000;
const RETRY_MOST_US = 86_400_000_000;
const BACK_OFF = 4;

/** A migration that succeeds gives the VM a new placement. */
export function failedAttempts({ masterState }: RelocatorContext, { attempts }: Balancing, vm: VmId) {
  const known = Object.hasOwn(attempts, vm) ? attempts[vm] : undefined;
  return samePlacement(known?.from, masterState.table[vm]?.placement) ? known : undefined;
}

export function isPlacedByOperator(context: RelocatorContext, vm: VmId): boolean {
  const moved = newestRecord(context, vm)?.record.moved;
  return moved?.cause === "operator" && moved.to === context.masterState.table[vm]?.state.owner;
}

/** Returns when an automatic move that has failed may be repeated, or 0 if none has. */
export function retryAtUs(context: RelocatorContext, balancing: Balancing, vm: VmId): number {
  const failed = failedAttempts(context, balancing, vm);
  if (failed === undefined) return 0;
  const failedAtUs = Math.max(failed.atUs, context.masterState.table[vm]?.moveFailure?.atUs ?? 0);
  return failedAtUs + Math.min(RETRY_MOST_US, RETRY_AFTER_US * BACK_OFF ** (failed.count - 1));
}

/** Returns when the VM may fail back to that host. `isForHost` tells whether the host or the VM has changed last. */
export function failbackDelay(context: RelocatorContext, { steady }: Balancing, vm: VmId, to: NodeId) {
  const { masterState, nowUs } = context;
  const failbacks = newestRecord(context, vm)?.record.moved?.failbacks ?? 0;
  const [healthyUs, givenUs] = [steady[to]?.sinceUs ?? nowUs, masterState.table[vm]?.givenAtUs ?? nowUs];
  const delayUs = FAILBACK_AFTER_US * BACK_OFF ** failbacks;
  return {
    atUs: Math.max(healthyUs, givenUs) + delayUs,
    delayUs,
    failbacks,
    isForHost: healthyUs >= givenUs,
  };
}
