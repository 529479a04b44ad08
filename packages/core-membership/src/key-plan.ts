import { COMMON_KEY, type NodeConfig, type NodeId } from "@quorate/contracts";

export interface KeyKnowledge {
  /** The desired key of each host. Hosts that are not in the map keep their key. */
  readonly wanted: ReadonlyMap<NodeId, string>;
  /** The nodes that use the keys of the current node list. */
  readonly agreeing: ReadonlySet<NodeId>;
  /** The nodes that are up. */
  readonly present: readonly NodeId[];
}

/**
 * The next step of a key rotation: the entries of the node list whose keys must change. Null while a present node has
 * not yet applied the previous step. A new key is put in front of the old one, which is dropped once the node uses the
 * new one. The remaining work follows from the list alone, so a rotation can be interrupted at any point. An absent
 * node keeps its old key.
 */
export function nextKeys(
  nodes: readonly NodeConfig[],
  { wanted, agreeing, present }: KeyKnowledge,
): Map<NodeId, readonly string[]> | null {
  if (present.some((node) => !agreeing.has(node))) return null;
  const next = new Map<NodeId, readonly string[]>();
  for (const { id, keys = [COMMON_KEY] } of nodes) {
    const [now = COMMON_KEY, before] = keys;
    const key = wanted.get(id) ?? now;
    if (before !== undefined) {
      if (agreeing.has(id)) next.set(id, [now]);
    } else if (key !== now) next.set(id, [key, now]);
  }
  return next;
}
