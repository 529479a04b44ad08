import { setTimeout as delay } from "node:timers/promises";
import {
  type HostMaintenance,
  type Issuer,
  issuedBy,
  nullIfExpected,
  QuorateError,
  type RebootRun,
  RecordsNoticeSchema,
  vmSubject,
} from "@quorate/contracts";
import { hostOrder, isOver, isShutdownOver } from "@quorate/core-maintenance";
import { ASK_LIMIT_MS } from "@quorate/queries";
import { bootId, type Logger } from "@quorate/runtime";
import { type ClusterState, commitRuns, readCluster } from "./cluster-state.ts";
import { type HostDeps, HostShutdown } from "./host-shutdown.ts";
import { RebootDriver } from "./reboot-driver.ts";

const POLL_MS = 1000;
/** The master ends the run long before this. */
const VMS_LIMIT_MS = 7 * 86_400_000;

interface AgentDeps extends HostDeps {
  isReplacingProcesses(): boolean;
}

/**
 * Carries out this host's part in a rolling reboot or a shutdown, and on the master drives the reboot (ADR 85). The
 * supervisor runs it. Between two runs it only listens to the master's notices.
 */
export class MaintenanceAgent {
  readonly #deps: AgentDeps;
  readonly #logger: Logger;
  readonly #driver: RebootDriver;
  readonly #shutdown: HostShutdown;
  /** What was read last, and has been acted on. */
  #known: ClusterState | null = null;
  #noticed = 0;
  #isFollowing = false;
  #isStopping = false;
  #rebootsFor: RebootRun | null = null;
  #failure: HostMaintenance["failure"] = null;

  constructor(deps: AgentDeps, logger: Logger) {
    const { bus, record } = deps;
    this.#deps = deps;
    this.#logger = logger;
    this.#driver = new RebootDriver(bus, record);
    this.#shutdown = new HostShutdown(deps);
    bus.serve("supervisor", "maintenance", async () => ({ host: await this.#describe() }));
    bus.subscribe(vmSubject(bus.clusterName, "*", "records"), RecordsNoticeSchema, ({ maintenance = 0 }) => {
      this.#noticed = maintenance;
      if (!this.#isFollowing) void this.#follow();
    });
  }

  /** Notes that the node is being stopped. If a run has caused that, returns who began it, and the time left for the VMs. */
  noteStop(): { by: Issuer | undefined; vmsLeftMs?: number } {
    this.#isStopping = true;
    return this.#shutdown.progress ?? { by: this.#rebootsFor?.by };
  }

  /** In a shutdown of the cluster, the master waits a while for the other hosts to leave. */
  leaveLastIfMaster(): Promise<void> {
    return this.#shutdown.leaveLastIfMaster();
  }

  async #describe(): Promise<HostMaintenance> {
    const { control } = this.#deps;
    const { reboot, shutdown } = this.#known?.runs ?? {};
    return {
      runs: [reboot, shutdown].flatMap((run) => run?.id ?? []),
      update: await control.lastUpdate(),
      isGoingDown: this.#isStopping || this.#rebootsFor !== null || this.#shutdown.progress !== null,
      isReplacingProcesses: this.#deps.isReplacingProcesses(),
      needsReboot: control.needsReboot,
      cannotReboot: control.cannotReboot,
      cannotUpdate: control.cannotUpdate,
      failure: this.#failure,
      waits: this.#driver.waits,
    };
  }

  #hasWork(): boolean {
    if ((this.#known?.version ?? 0) !== this.#noticed) return true;
    const { reboot = null, shutdown = null } = this.#known?.runs ?? {};
    return shutdown !== null || (reboot !== null && !isOver(reboot));
  }

  async #follow(): Promise<void> {
    this.#isFollowing = true;
    let logged = "";
    while (this.#hasWork() && !this.#deps.signal.aborted) {
      try {
        await this.#step();
      } catch (error) {
        if (String(error) !== logged)
          this.#logger.warn({ error: String(error) }, "a step of a reboot or shutdown is tried again");
        logged = String(error);
      }
      await delay(POLL_MS, null, { ref: false });
    }
    this.#isFollowing = false;
  }

  async #step(): Promise<void> {
    const { bus } = this.#deps;
    const cluster = await readCluster(bus);
    // A master that has been replaced may still answer.
    if (cluster.quorum.term < (this.#known?.quorum.term ?? 0)) return;
    await this.#obey(cluster);
    this.#known = cluster;
    const { reboot, shutdown } = cluster.runs;
    const extended = shutdown && this.#shutdown.withLateHosts(shutdown, cluster.boots);
    if (extended !== null) return await commitRuns(bus, cluster, { shutdown: extended });
    if (cluster.master !== bus.nodeId) return;
    if (shutdown !== null && (isShutdownOver(shutdown, cluster.boots) || this.#shutdown.hasFailed(shutdown)))
      await commitRuns(bus, cluster, { shutdown: null });
    else if (reboot !== null && !isOver(reboot)) await this.#driver.step(cluster, reboot);
  }

  /**
   * Has the VMs that are left here shut down, and returns whether they are off. systemd's reboot could not be given up for a
   * guest that ignores the request. The VMs start again soon after the last call.
   */
  async #stopVms(): Promise<boolean> {
    const { bus } = this.#deps;
    const request = { leftMs: VMS_LIMIT_MS, canWait: true };
    const answer = await bus
      .request("failover-actuator", "machine-leave", bus.nodeId, request, ASK_LIMIT_MS)
      .catch(nullIfExpected);
    return answer?.left.length === 0;
  }

  async #obey({ runs, boots, quorum: { witness, view } }: ClusterState): Promise<void> {
    const { bus, control, record } = this.#deps;
    const lacksWitness = witness !== undefined && !view.members.some(({ node }) => node === witness);
    const order = hostOrder(runs, { node: bus.nodeId, bootId: bootId() }, { boots, lacksWitness });
    const { reboot, shutdown } = runs;
    if (order === "shut-down" && shutdown !== null) return this.#shutdown.take(shutdown);
    // systemctl may fail while the update replaces systemd, which must not count as the failure of a start.
    if (order === "update" && (await control.lastUpdate())?.run === reboot?.id) return;
    // The VMs would start again while systemd has not stopped the node yet.
    if (this.#rebootsFor !== null && !this.#isStopping) await this.#stopVms();
    if (order === null || reboot === null || this.#rebootsFor !== null || this.#failure?.run === reboot.id)
      return;
    try {
      if (order === "update") return await control.update(reboot.id);
      if (!(await this.#stopVms())) return;
      this.#rebootsFor = reboot;
      record(
        issuedBy(
          {
            code: "ROLLING_REBOOT",
            message: "This host is being rebooted.",
            facts: { run: reboot.id, step: "ordered" },
          },
          reboot.by,
        ),
      );
      await control.reboot();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#rebootsFor = null;
      this.#failure = { run: reboot.id, why: error.message };
    }
  }
}
