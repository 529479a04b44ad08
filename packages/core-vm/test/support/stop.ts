import type { NodeId } from "@quorate/contracts";
import { departureOf } from "../../src/index.ts";
import { NODES } from "./model.ts";
import type { VmWorld } from "./world.ts";

const ASK_US = 300_000;

const VOTES = {
  nodes: NODES.map((id) => ({ id, votes: 1, prio: 1, addresses: [], replication: true })),
  quorumVotes: 2,
};

/** Stops a host: it is asked to leave until it may or its time is up, and is then powered off for `downUs`. */
export function stopHost(world: VmWorld, node: NodeId, leftUs: number, downUs: number): void {
  const host = world.host(node);
  const { boot } = host;
  if (!world.oracle.stateOf(node).up) return;
  world.trace(`STOP ${node}`);
  world.oracle.leaving.add(node);
  const endUs = world.nowUs + leftUs;
  const ask = () => {
    if (host.boot !== boot) return;
    world.leave(host, Math.max(0, endUs - world.nowUs));
    const { mayGo } = departureOf(host.vms, host.relocator, VOTES, world.nowUs + host.offsetUs);
    if (!mayGo && world.nowUs < endUs) return world.at(ASK_US, ask);
    const cut = [...host.copies].filter(([, { state }]) => state === "running" || state === "paused");
    for (const [vm] of cut) world.trace(`CUT SHORT ${vm}@${node}`);
    world.counts.cutShort += cut.length;
    world.counts.departures += 1;
    world.powerOff(node);
    world.at(downUs, () => world.powerOn(node));
  };
  ask();
}
