/** A second VM with the name of a stopped one takes its place. Its other UUID or disk is the only sign of that. */
import { ASK_LIMIT_MS } from "@quorate/answers";
import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

/** Asked once for all files of a command. */
const namesBefore = new WeakMap<Bus, Promise<ReadonlySet<string>>>();

/** Call this before the definition is sent. The result, called afterwards, names what the VM of that name no longer has. */
export async function watchReplacement(
  bus: Bus,
  node: NodeId,
  xml: string,
): Promise<() => Promise<string[]>> {
  const vm = /<name>([^<]*)<\/name>/.exec(xml)?.[1]?.trim() ?? "";
  const names = namesBefore.get(bus) ?? knownNames(bus, node);
  namesBefore.set(bus, names);
  const before = (await names).has(vm) ? await partsOf(bus, node, vm) : null;
  return async () => {
    const after = before === null ? null : await partsOf(bus, node, vm);
    if (before === null || after === null) return [];
    const kept = new Set(after.flatMap(({ keys }) => keys));
    return before.flatMap(({ name, keys }) => (keys.some((key) => kept.has(key)) ? [] : name));
  };
}

async function knownNames(bus: Bus, node: NodeId): Promise<ReadonlySet<string>> {
  const known = await bus.request("failover-actuator", "machines", node, {}, ASK_LIMIT_MS).catch(unanswered);
  return new Set(known?.reports.flatMap(({ records }) => records.map(({ vm }) => vm)));
}

async function partsOf(bus: Bus, node: NodeId, vm: string) {
  const asked = bus.request("failover-actuator", "machine-export", node, { vm }, ASK_LIMIT_MS);
  return (await asked.catch(unanswered))?.parts ?? null;
}

/** The VM was forgotten, or the node has an older version. A warning is no reason to refuse the definition. */
function unanswered(error: unknown): null {
  if (error instanceof QuorateError) return null;
  throw error;
}
