/** The faults of the network between the nodes. */
import { type NodeId, WITNESS_RING } from "@quorate/contracts";
import type { FaultKind, NodeRef } from "../schedule.ts";
import { onNodeOrAll, resolve } from "./targets.ts";
import type { World } from "./world.ts";

export function addFor(
  world: World,
  { node, forUs }: { node?: NodeRef; forUs: number },
  amounts: Map<NodeId, number>,
  amount: number,
): boolean {
  return onNodeOrAll(world, node, (id) => {
    const add = (more: number) => amounts.set(id, Math.max(0, (amounts.get(id) ?? 0) + more));
    add(amount);
    world.after(forUs, () => add(-amount));
  });
}

type Pair = { from: NodeId; to: NodeId; ring: number };

function rings({ cluster }: World): number[] {
  const all = Array.from({ length: cluster.rings }, (_, ring) => ring);
  return cluster.witness === undefined ? all : [...all, WITNESS_RING];
}

export function allPairs(world: World): Pair[] {
  const ids = [...world.hosts.keys()];
  return ids.flatMap((from) =>
    ids.filter((to) => to !== from).flatMap((to) => rings(world).map((ring) => ({ from, to, ring }))),
  );
}

export function cut(world: World, action: Extract<FaultKind, { kind: "cut" }>): boolean {
  const node = resolve(world, action.node)?.id;
  if (node === undefined) return false;
  const peers =
    action.peers === "all"
      ? [...world.hosts.keys()]
      : action.peers.flatMap((ref) => resolve(world, ref)?.id ?? []);
  const pairs: Pair[] = [];
  for (const peer of peers) {
    if (peer === node) continue;
    for (const ring of action.rings ?? rings(world)) {
      if (action.direction !== "in") pairs.push({ from: node, to: peer, ring });
      if (action.direction !== "out") pairs.push({ from: peer, to: node, ring });
    }
  }
  return cutPairs(world, pairs, action.forUs);
}

export function cutPairs(world: World, pairs: readonly Pair[], forUs: number): boolean {
  if (pairs.length === 0) return false;
  for (const { from, to, ring } of pairs) world.network.cut(from, to, ring, 1);
  world.after(forUs, () => {
    for (const { from, to, ring } of pairs) world.network.cut(from, to, ring, -1);
  });
  return true;
}
