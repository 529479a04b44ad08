/**
 * A new definition with the name of a stopped VM replaces that VM. The only sign of this is a different UUID or disk.
 */
import { nameOf } from "@quorate/host/identity";
import { ASK_LIMIT_MS, requestVms } from "@quorate/queries";
import { lostParts, type NodeId, QuorateError, type VmFilter } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** The VM names known before the command. They are fetched once for all of its files. */
const namesBefore = new WeakMap<Bus, Promise<ReadonlySet<string>>>();

/**
 * Call this before the definition is sent, and the returned function afterwards. It lists what the VM of that name has
 * lost.
 */
export async function watchReplacement(
  bus: Bus,
  node: NodeId,
  xml: string,
  isOnlyFile: boolean,
): Promise<() => Promise<string[]>> {
  const vm = nameOf(xml);
  const names = namesBefore.get(bus) ?? knownNames(bus, node, isOnlyFile ? { vms: [vm] } : undefined);
  namesBefore.set(bus, names);
  const before = (await names).has(vm) ? await partsOf(bus, node, vm) : null;
  return async () => {
    const after = before === null ? null : await partsOf(bus, node, vm);
    return before === null || after === null ? [] : lostParts(before, after);
  };
}

async function knownNames(bus: Bus, node: NodeId, filter?: VmFilter): Promise<ReadonlySet<string>> {
  const known = await requestVms(bus, node, filter).catch(unanswered);
  return new Set(known?.reports.flatMap(({ records }) => records.map(({ vm }) => vm)));
}

async function partsOf(bus: Bus, node: NodeId, vm: string) {
  const asked = bus.request("failover-actuator", "machine-export", node, { vm }, ASK_LIMIT_MS);
  return (await asked.catch(unanswered))?.parts ?? null;
}

/** Ignores a failed request, as for a VM that was forgotten, because a missing warning must not fail the command. */
function unanswered(error: unknown): null {
  if (error instanceof QuorateError) return null;
  throw error;
}
