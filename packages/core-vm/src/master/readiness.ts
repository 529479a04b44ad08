import { type InstanceReport, rulesOf, type VmId } from "@quorate/contracts";
import { instanceAt, isSameInstance, newestRecord } from "./queries.ts";
import type { RelocatorContext, VmEntry } from "./state.ts";

/** Returns the instance of the VM's placement, if its owner is a member and has reported it under a valid lease. */
export function currentInstance(
  context: RelocatorContext,
  entry: VmEntry | undefined,
): InstanceReport | null {
  const owner = entry?.state.owner ?? null;
  if (entry === undefined || owner === null || !context.quorumStatus.members.includes(owner)) return null;
  const instance = instanceAt(context, owner, entry.vm);
  return isSameInstance(instance, entry.placement) && instance.confirmed ? instance : null;
}

/** A rule may name `constructor`, although no VM can have that name. */
export function entryNamed({ masterState: { table } }: RelocatorContext, vm: VmId): VmEntry | undefined {
  return Object.hasOwn(table, vm) ? table[vm] : undefined;
}

function isReady(context: RelocatorContext, vm: VmId): boolean {
  const entry = entryNamed(context, vm);
  if (entry?.state.name !== "placed" && entry?.state.name !== "migrating") return false;
  const instance = currentInstance(context, entry);
  if (instance?.state !== "running" && instance?.state !== "migrating") return false;
  if (instance.condition !== undefined) return false;
  if (instance.health !== undefined) return instance.health.state === "ready";
  // A host reports no health before its first probe.
  return rulesOf(context.state.config.policy.rules, vm)?.probe === undefined;
}

/** Returns the managed VMs in this VM's `after` that are not ready, including those that are stopped on purpose. */
export function missingDependencies(context: RelocatorContext, vm: VmId): VmId[] {
  const after = rulesOf(context.state.config.policy.rules, vm)?.after ?? [];
  return after.filter((each) => {
    const wanted = newestRecord(context, each)?.record.wanted ?? "undefined";
    return wanted === "stopped" || (wanted === "running" && !isReady(context, each));
  });
}

/** Returns the missing dependencies that should run, and so are worth waiting for. */
export function unreadyDependencies(context: RelocatorContext, vm: VmId): VmId[] {
  return missingDependencies(context, vm).filter(
    (each) => newestRecord(context, each)?.record.wanted === "running",
  );
}
