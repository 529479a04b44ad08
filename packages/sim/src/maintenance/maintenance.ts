import { type NodeId, nullIfExpected } from "@quorate/contracts";
import {
  endRun,
  isOver,
  joinShutdown,
  planReboot,
  SHUTDOWN_MINIMUM_MS,
  type VmsView,
} from "@quorate/core-maintenance";
import { MaintenanceChecker } from "../checkers/maintenance-checker.ts";
import type { Node } from "../host/node.ts";
import type { ClusterSetup, Violate } from "../options.ts";
import type { LocalImages } from "../vm/local-images.ts";
import { orderMove } from "../vm/move-orders.ts";
import { configOf, newestRevision } from "../world/config.ts";
import type { Network } from "../world/network.ts";
import type { Operator } from "../world/operator.ts";
import type { Timeline } from "../world/timeline.ts";
import { type ClusterState, commitRuns, readCluster } from "./cluster-state.ts";
import { type AskHost, observeHosts, observeVms } from "./observe.ts";
import { Supervisor } from "./supervisor.ts";

/** The real supervisors poll once a second. A whole rolling reboot would then not fit into a run. */
const POLL_US = 300_000;
const REBOOT_US = 500_000;

type MaintainedWorld = Timeline & {
  readonly cluster: ClusterSetup;
  readonly hosts: ReadonlyMap<NodeId, Node>;
  readonly network: Network;
  readonly operator: Operator;
  readonly checker: { violate: Violate };
  readonly localImages: LocalImages;
};

/** The commands `node reboot` and `shutdown`, and the hosts' supervisors, which poll from the first such command on. */
export class Maintenance {
  readonly checker: MaintenanceChecker;
  private readonly world: MaintainedWorld;
  private readonly supervisors = new Map<Node, Supervisor>();
  private isPolling = false;
  private offUs = 0;

  constructor(world: MaintainedWorld) {
    this.world = world;
    this.checker = new MaintenanceChecker((invariant, message) => world.checker.violate(invariant, message));
  }

  reboot(via: Node): void {
    this.command(via, (cluster) => {
      const { reboot: last, shutdown } = cluster.runs;
      if (shutdown !== null || (last !== null && !isOver(last))) return;
      const view = observeHosts(cluster, this.askFrom(via));
      const vms = new Map<NodeId, VmsView>();
      for (const { node } of view.hosts) {
        const seen = observeVms(cluster, { node, phase: "check", vms: [] });
        if (typeof seen === "string") return;
        const leaving = seen.leaving.map((each) =>
          each.disksTo === undefined ? each : { ...each, how: "live" as const, dataMib: 1 },
        );
        vms.set(node, { ...seen, leaving });
      }
      const plan = planReboot(
        { id: `reboot-${via.nowUs()}`, nodes: "all", update: false, ifNeeded: false },
        last,
        view,
        vms,
      );
      if ("run" in plan && plan.run !== null) commitRuns(via, cluster, { reboot: plan.run });
    });
  }

  cancelReboot(via: Node): void {
    this.command(via, (cluster) => cancel(via, cluster));
  }

  shutDown(via: Node, offUs: number): void {
    this.offUs = offUs;
    this.command(via, (cluster) => {
      const asked = { id: `shutdown-${via.nowUs()}`, boots: cluster.boots, withinMs: SHUTDOWN_MINIMUM_MS };
      commitRuns(via, cluster, joinShutdown(cluster.runs, asked, via.wallClockMs()));
    });
  }

  /** No host may go down after the fault phase, so those that are shutting down lose their power at its end. */
  interrupt(): void {
    for (const host of this.supervisors.keys()) if (this.supervisorOf(host).isShuttingDown) host.powerOff();
  }

  /** Describes each drain that a rolling reboot has left behind. */
  missing(): string[] {
    const { nodes } = configOf(newestRevision([...this.world.hosts.values()]).text);
    return nodes.flatMap(({ id, maintenanceUntil }) =>
      maintenanceUntil === undefined ? [] : `node ${id} is still drained`,
    );
  }

  private command(via: Node, act: (cluster: ClusterState) => void): void {
    if (!this.isPolling) this.poll();
    this.isPolling = true;
    readCluster(this.world.hosts, via, act);
  }

  private poll(): void {
    const { world } = this;
    for (const host of world.hosts.values())
      host.inThisBoot(host.random("supervisor").between(0, POLL_US), () => {
        const supervisor = this.supervisorOf(host);
        supervisor.continueShutdown();
        readCluster(world.hosts, host, (cluster) => {
          if (!world.inFaultPhase && cluster.runs.reboot?.end === null) cancel(host, cluster);
          else supervisor.step(cluster);
        });
      });
    world.after(POLL_US, () => this.poll());
  }

  private supervisorOf(host: Node): Supervisor {
    const known = this.supervisors.get(host);
    if (known?.boot === host.boot) return known;
    const { world, checker } = this;
    const supervisor = new Supervisor(host, {
      ask: this.askFrom(host),
      reboot: (run) => {
        checker.noteReboot(host, run);
        world.countFault("host-rebooted");
        world.operator.drain(host, { downUs: REBOOT_US, powersOff: true });
      },
      powerOff: (run) => {
        checker.noteDown(host, run);
        world.countFault("host-shut-down");
        world.operator.drain(host, { downUs: this.offUs, powersOff: true });
      },
      moveDisks: (vm, [to = host.id]) =>
        host.actuator.deliverToVms(({ loop }) => {
          try {
            orderMove(world, loop, vm, to, true);
          } catch (error) {
            nullIfExpected(error);
          }
        }),
    });
    this.supervisors.set(host, supervisor);
    return supervisor;
  }

  private askFrom(from: Node): AskHost {
    const { hosts, network, cluster } = this.world;
    return (node) => {
      const host = hosts.get(node);
      if (host?.up !== true || !host.bus.isUp) return null;
      return host === from || network.connects(from.id, node, cluster)
        ? this.supervisorOf(host).describe()
        : null;
    };
  }
}

function cancel(via: Node, cluster: ClusterState): void {
  const { reboot } = cluster.runs;
  if (reboot?.end === null)
    commitRuns(via, cluster, { reboot: endRun(reboot, "cancelled", "", via.wallClockMs()) });
}
