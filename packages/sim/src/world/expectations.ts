/** The actions that assert where the address is. */
import type { Node } from "../host/node.ts";
import type { FaultKind, NodeRef } from "../schedule.ts";
import { resolve } from "./targets.ts";
import type { World } from "./world.ts";

/** Checks who holds the address and who is in its view. Nodes that no longer exist are ignored. */
export function expect(world: World, { holder, members }: Extract<FaultKind, { kind: "expect" }>): boolean {
  const wanted = resolve(world, holder);
  if (wanted === null) return false;
  const holders = world.holders.map(({ id }) => id);
  const inView = wanted.disk.evaluator?.view.members.map(({ node }) => node) ?? [];
  const absent = members.flatMap((ref) => resolve(world, ref)?.id ?? []).filter((id) => !inView.includes(id));
  const what =
    holders.join() !== `${wanted.id}`
      ? `node ${wanted.id} should hold the address by now; it is held by ${holders.join(" and ") || "nobody"}`
      : absent.length > 0
        ? `node ${absent.join(" and ")} should be in the view of node ${wanted.id}`
        : null;
  if (what !== null) world.checker.violate("LIVENESS", what);
  return true;
}

export function expectReached(world: World, notAt: NodeRef | undefined): boolean {
  if (notAt !== undefined && resolve(world, notAt)?.answers === true)
    world.checker.violate("LIVENESS", `node ${notAt} should have given the address away by now`);
  const up = world.all.filter((host) => host.up);
  const reaches = (one: Node, other: Node) => world.network.joins(one.id, other.id, 0);
  const sideOf = (host: Node) => {
    const side = [host];
    for (const one of side) side.push(...up.filter((other) => !side.includes(other) && reaches(one, other)));
    return side.length;
  };
  const holder = up.find((host) => host.answers);
  if (holder === undefined || sideOf(holder) < Math.max(...up.map(sideOf)))
    world.checker.violate(
      "LIVENESS",
      `the address is held by ${holder === undefined ? "nobody" : `node ${holder.id}, which others reach less than each other`}`,
    );
  return true;
}
