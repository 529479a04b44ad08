import { setTimeout as delay } from "node:timers/promises";
import { type NodeId, RollingRestartMessageSchema, rollingRestartSubject } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";

const ANNOUNCE_EVERY_MS = 200;
/**
 * A node that has been silent this long is neither waiting nor restarting. Each node also listens this long before it
 * starts.
 */
const HEARD_MS = 1000;

interface PeerState {
  renews: boolean;
  heardMs: number;
}

/**
 * Whether this node may start its rolling restart: no other node is doing one, and it has the lowest id of those that
 * wait. If all evaluators restarted at once, none would remember the current master, and they would hold an election.
 * This is advisory and not a lock: at worst the cluster address moves.
 */
export function mayRestart(
  self: NodeId,
  others: ReadonlyMap<NodeId, PeerState>,
  nowMs: number,
  waitingSinceMs: number,
): boolean {
  if (nowMs - waitingSinceMs < HEARD_MS) return false;
  return [...others].every(
    ([node, { renews, heardMs }]) => nowMs - heardMs >= HEARD_MS || (!renews && node > self),
  );
}

/** Runs `work` once this node may restart, or not at all if `signal` aborts first. */
export async function withRestartSlot(
  bus: Bus,
  signal: AbortSignal,
  work: () => Promise<void>,
): Promise<void> {
  const { clusterName, nodeId } = bus;
  const others = new Map<NodeId, PeerState>();
  const listening = bus.subscribe(
    rollingRestartSubject(clusterName, "*"),
    RollingRestartMessageSchema,
    (message) => {
      const { node, renews } = message;
      if (node !== nodeId) others.set(node, { renews, heardMs: performance.now() });
    },
  );
  let renews = false;
  const announce = () => {
    bus.publish(rollingRestartSubject(clusterName, nodeId), RollingRestartMessageSchema, {
      node: nodeId,
      renews,
    });
  };
  const announcing = setInterval(announce, ANNOUNCE_EVERY_MS);
  try {
    const sinceMs = performance.now();
    while (!signal.aborted && !mayRestart(nodeId, others, performance.now(), sinceMs))
      await delay(ANNOUNCE_EVERY_MS / 2);
    if (signal.aborted) return;
    renews = true;
    announce();
    await work();
  } finally {
    clearInterval(announcing);
    listening.unsubscribe();
  }
}
