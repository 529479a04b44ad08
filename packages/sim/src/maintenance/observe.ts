/** The views on which a rolling reboot is planned and driven. The master's real VM core makes the forecasts. */
import {
  drainLeftMs,
  type HostMaintenance,
  type NodeId,
  type RebootStep,
  votersOf,
} from "@quorate/contracts";
import type { ClusterView, VmsView, VmView } from "@quorate/core-maintenance";
import { destinationOf } from "@quorate/core-vm";
import { configOf } from "../world/config.ts";
import type { ClusterState } from "./cluster-state.ts";

/** Returns null if that host's supervisor does not answer. */
export type AskHost = (node: NodeId) => HostMaintenance | null;

function drainedByRun({ reboot }: ClusterState["runs"]): NodeId | undefined {
  return reboot?.drain == null ? undefined : reboot.step.node;
}

export function observeHosts(
  { master, quorum, boots, lacksWitness, runs }: ClusterState,
  ask: AskHost,
): ClusterView {
  const config = configOf(master.disk.revision.text);
  const wallMs = master.wallClockMs();
  const voters = votersOf(config).nodes.filter(({ id }) =>
    quorum.view.members.some(({ node }) => node === id),
  );
  const [heir] = config.nodes
    .filter(({ id, prio }) => id !== master.id && prio > 0 && id in boots)
    .filter((node) => node.id === drainedByRun(runs) || drainLeftMs(node, wallMs) === 0)
    .toSorted((left, right) => right.prio - left.prio);
  const silent = master.actuator.actor?.loop.cluster.silentHosts();
  const hosts = config.nodes.map((host) => {
    const node = host.id;
    const votesLeft = voters.reduce((sum, { id, votes }) => sum + (id === node ? 0 : votes), 0);
    const next = node === master.id ? (heir?.id ?? null) : master.id;
    return {
      node,
      own: node in boots ? ask(node) : null,
      fault:
        silent?.includes(node) === false ? null : `The failover-actuator of node ${node} does not answer.`,
      drainedUntilMs: drainLeftMs(host, wallMs) > 0 ? Date.parse(host.maintenanceUntil ?? "") : null,
      masterWithout: votesLeft >= config.quorumVotes ? next : null,
    };
  });
  return {
    wallMs,
    master: master.id,
    boots,
    hosts,
    lacksWitness,
    isDisarmed: quorum.disarmedUntil !== null,
    isConfigCommitted: master.disk.revision.ref.digest === quorum.committed?.digest,
  };
}

/** A text says why the VMs are not known. */
export function observeVms(
  { master, runs }: ClusterState,
  { node, phase, vms }: RebootStep,
): VmsView | string {
  const loop = master.actuator.actor?.loop;
  const leaving = loop?.master.planDrain(node, drainedByRun(runs))?.leaving;
  if (loop === undefined || leaving === undefined) return `The master does not know the VMs of node ${node}.`;
  const names = new Set([...vms, ...leaving.map(({ vm }) => vm)]);
  const { table } = loop.master.describe(names);
  const down = loop.master.vmsNotRunning();
  const stateOf = (vm: string): VmView["state"] => {
    if (loop.inventory.find(vm)?.record.wanted !== "running") return "stopped";
    const state = loop.master.stateOf(vm);
    if (state !== undefined && destinationOf(state) !== null) return "moving";
    return down.includes(vm) ? "down" : "up";
  };
  return {
    leaving,
    returning:
      phase === "return" && vms.length > 0
        ? resultOf(loop.master.planMoves({ cause: "undrain", node }))
        : null,
    vms: table.map(({ vm, owner, moveFailure }) => ({
      vm,
      node: owner,
      state: stateOf(vm),
      blocked: loop.master.blocked[vm]?.message ?? null,
      isBackedUp: false,
      memoryMib: 0,
      mayStayAway: false,
      moveFailure: moveFailure ?? null,
    })),
    copyProblems: [],
  };
}

function resultOf<Result>(steps: Iterator<unknown, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
