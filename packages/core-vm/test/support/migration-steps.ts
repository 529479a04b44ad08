/** Takes the VM of node 2 through a live migration, as the master sees it. */
import type { NodeId, PlacementName } from "@quorate/contracts";
import { OPEN_POLICY } from "../../src/index.ts";
import { instance, type MasterBench, OLD } from "./master-bench.ts";

const ALL = [1, 2, 3];

export function hostOf(master: MasterBench, node: NodeId) {
  const host = master.hosts.get(node);
  if (host === undefined) throw new Error(`no host ${node}`);
  return host;
}

export function drain(master: MasterBench, blocked: NodeId[]): void {
  master.input({ kind: "config", config: { ...master.state.config, policy: { ...OPEN_POLICY, blocked } } });
}

export function receivers(master: MasterBench): NodeId[] {
  return ALL.filter((node) => master.orderTo(node)?.kind === "incoming");
}

/** Makes both hosts follow the master's orders until memory is being sent. */
export function begin(master: MasterBench): { to: NodeId; target: PlacementName } {
  master.advance(ALL);
  const [to = 0] = receivers(master);
  const order = master.orderTo(to);
  if (order?.kind !== "incoming") throw new Error("no migration was begun");
  const migration = { to, target: order.placement };
  hostOf(master, to).copies = [instance({ state: "incoming", placement: order.placement })];
  master.advance(ALL);
  hostOf(master, 2).copies = [instance({ state: "migrating", migration })];
  master.advance(ALL);
  return migration;
}

export function fail(
  master: MasterBench,
  { to, target }: { to: NodeId; target: PlacementName },
  code: string,
): void {
  const failure = { vm: "a", placement: OLD, move: target, code, message: "It failed.", hint: "Do this." };
  Object.assign(hostOf(master, 2), {
    copies: [instance()],
    change: { ...hostOf(master, 2).change, failures: [failure] },
  });
  master.advance(ALL, 100_000);
  hostOf(master, to).copies = [];
  master.advance(ALL);
}
