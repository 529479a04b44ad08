import {
  assertNever,
  type HostMaintenance,
  type NodeId,
  type RebootRun,
  type ShutdownRun,
} from "@quorate/contracts";
import {
  type DriverState,
  hostOrder,
  isOver,
  isShutdownOver,
  mayPowerOff,
  type RebootEffect,
  type ShutdownTimes,
  shutdownTimes,
  stepReboot,
  withLateHosts,
} from "@quorate/core-maintenance";
import type { Node } from "../host/node.ts";
import { configOf, withNode } from "../world/config.ts";
import { type ClusterState, commitRuns } from "./cluster-state.ts";
import { type AskHost, observeHosts, observeVms } from "./observe.ts";

/** As in packages/maintenance. */
const COMMIT_LIMIT_US = 6_500_000;

type SupervisorDeps = {
  readonly ask: AskHost;
  reboot(run: string): void;
  powerOff(run: string): void;
  moveDisks(vm: string, hosts: readonly NodeId[]): void;
};

/** One boot's part in rolling reboots and shutdowns: packages/maintenance around the real core. */
export class Supervisor {
  readonly boot: number;
  private readonly host: Node;
  private readonly deps: SupervisorDeps;
  private known: ClusterState | null = null;
  private driver: DriverState | null = null;
  private shutdown: { run: ShutdownRun; times: ShutdownTimes; unread: number[] } | null = null;
  private isStopping = false;
  /** The real driver waits for the answer to a change of the configuration, until then at most. */
  private proposesUntilUs = 0;

  constructor(host: Node, deps: SupervisorDeps) {
    this.host = host;
    this.boot = host.boot;
    this.deps = deps;
  }

  get isShuttingDown(): boolean {
    return this.shutdown !== null;
  }

  describe(): HostMaintenance {
    const { reboot, shutdown } = this.known?.runs ?? {};
    return {
      runs: [reboot, shutdown].flatMap((run) => run?.id ?? []),
      isGoingDown: this.isStopping || this.isShuttingDown,
      isReplacingProcesses: false,
      needsReboot: true,
      cannotReboot: null,
      cannotUpdate: null,
      update: null,
      failure: null,
      waits: this.driver?.wait?.text ?? null,
    };
  }

  step(cluster: ClusterState): void {
    const { host } = this;
    const term = this.known?.quorum.term ?? 0;
    if (cluster.quorum.term < term) return;
    if (cluster.quorum.term > term) this.driver = null;
    if (host.world.inFaultPhase) this.obey(cluster);
    this.known = cluster;
    const { reboot, shutdown } = cluster.runs;
    if (shutdown !== null && this.shutdown?.run.id === shutdown.id && !this.isStopping) {
      const order = { run: shutdown, times: this.shutdown.times };
      const extended = withLateHosts(order, { node: host.id, members: cluster.boots }, host.localUs() / 1000);
      if (extended !== null) return commitRuns(host, cluster, { shutdown: extended });
    }
    if (cluster.master !== host) return;
    if (shutdown !== null && isShutdownOver(shutdown, cluster.boots))
      commitRuns(host, cluster, { shutdown: null });
    else if (reboot !== null && !isOver(reboot)) this.drive(cluster, reboot);
  }

  /** This needs no master. */
  continueShutdown(): void {
    const { shutdown, host, deps } = this;
    if (shutdown === null) return;
    const { run, times } = shutdown;
    const nowMs = host.localUs() / 1000;
    const departure = host.actuator.leave(Math.max(0, Math.round(times.vmsEndMs - nowMs)) * 1000, {
      stopsCluster: true,
    });
    shutdown.unread = shutdown.unread.filter((node) => deps.ask(node)?.runs.includes(run.id) !== true);
    const facts = {
      areVmsOff: departure?.mayGo === true,
      haveAllRead: shutdown.unread.length === 0,
      isNotified: true,
    };
    if (this.isStopping || !mayPowerOff(times, facts, nowMs)) return;
    this.isStopping = true;
    deps.powerOff(run.id);
  }

  private obey(cluster: ClusterState): void {
    const { host } = this;
    const { reboot, shutdown: run } = cluster.runs;
    const order = hostOrder(cluster.runs, { node: host.id, bootId: host.bootId }, cluster);
    if (order === "shut-down" && run !== null) {
      const times = shutdownTimes(this.shutdown?.times ?? null, run.withinMs, host.localUs() / 1000);
      this.shutdown = { run, times, unread: this.shutdown?.unread ?? Object.keys(run.boots).map(Number) };
    } else if (order === "reboot" && reboot !== null && !this.isStopping) {
      this.isStopping = true;
      this.deps.reboot(reboot.id);
    }
  }

  private drive(cluster: ClusterState, run: RebootRun): void {
    const { host } = this;
    if (host.nowUs() < this.proposesUntilUs) return;
    const input = {
      run,
      view: observeHosts(cluster, this.deps.ask),
      vms: observeVms(cluster, run.step),
      refusal: null,
    };
    const { state, effect } = stepReboot(this.driver, input, host.localUs() / 1000);
    const text = state.wait?.text;
    if (text !== undefined && text !== this.driver?.wait?.text)
      host.world.log(() => `node ${host.id} maintenance waits: ${text}`);
    this.driver = state;
    if (effect !== null) this.perform(effect, cluster);
  }

  private perform(effect: RebootEffect, cluster: ClusterState): void {
    const { host } = this;
    switch (effect.kind) {
      case "commit":
        return commitRuns(host, cluster, { reboot: effect.run });
      case "drain": {
        const { ref, text: before } = host.disk.revision;
        const node = configOf(before).nodes.find(({ id }) => id === effect.node);
        if (node === undefined) return;
        const maintenanceUntil = effect.untilMs === null ? undefined : new Date(effect.untilMs).toISOString();
        const text = withNode(before, node.id, { ...node, maintenanceUntil });
        const reason = { code: "ROLLING_REBOOT", message: `The drain of node ${node.id} changes.` } as const;
        this.proposesUntilUs = host.nowUs() + COMMIT_LIMIT_US;
        return host.distributor.propose({ base: ref, text, reason, forwarded: false }, () => {
          this.proposesUntilUs = 0;
        });
      }
      case "hand-over":
        return host.evaluator.order({ kind: "move", target: effect.to }, () => {});
      case "move": {
        const { vm, from, to, why } = effect.move;
        return host.actuator.deliverToVms(({ loop }) =>
          loop.toMaster({ kind: "move", vm, to, purpose: { cause: "undrain", from, why } }),
        );
      }
      case "move-disks":
        return this.deps.moveDisks(effect.vm, effect.hosts);
      default:
        assertNever(effect);
    }
  }
}
