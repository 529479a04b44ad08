import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  issuedBy,
  type Issuer,
  nullIfExpected,
  QuorateError,
  type Reason,
  type ShutdownRun,
  ShutdownRunSchema,
} from "@quorate/contracts";
import {
  type Boots,
  mayPowerOff,
  shutdownTimes,
  waitsToLeaveLast,
  withLateHosts,
} from "@quorate/core-maintenance";
import { ASK_LIMIT_MS } from "@quorate/queries";
import {
  type Bus,
  bootId,
  loadStateFile,
  monotonicUs,
  readNotifiedShutdown,
  writeStateFileSync,
} from "@quorate/runtime";
import { z } from "zod";
import { askHost, bootsOf } from "./cluster-state.ts";
import type { HostControl } from "./host-control.ts";

const POLL_MS = 500;
const LEAVE_POLL_MS = 100;
/** A host that still runs this long after its deadline will not go off, and must not keep the VMs down. */
const GIVE_UP_MS = 120_000;

const OrderSchema = z.object({
  run: ShutdownRunSchema,
  times: z.object({ beganMs: z.number(), vmsEndMs: z.number(), forceMs: z.number() }),
  hasFailed: z.boolean(),
});
type Order = z.infer<typeof OrderSchema>;

export interface HostDeps {
  readonly bus: Bus;
  readonly runDir: string;
  readonly notifyFile: string;
  readonly control: HostControl;
  readonly signal: AbortSignal;
  record(reason: Reason): void;
}

const nowMs = () => monotonicUs() / 1000;

/** This host's part in a shutdown of the cluster. The order is kept in the run directory, for the next supervisor. */
export class HostShutdown {
  readonly #deps: HostDeps;
  readonly #path: string;
  #order: Order | null;
  #isPoweringOff = false;

  constructor(deps: HostDeps) {
    this.#deps = deps;
    this.#path = join(deps.runDir, "shutdown.state");
    const stored = loadStateFile(this.#path, OrderSchema).state;
    this.#order = stored?.run.boots[deps.bus.nodeId] === bootId() ? stored : null;
    void this.#carryOut();
  }

  /** Null unless the host is being shut down. */
  get progress(): { by: Issuer | undefined; vmsLeftMs: number } | null {
    const order = this.#order;
    if (order === null || order.hasFailed) return null;
    return { by: order.run.by, vmsLeftMs: Math.max(0, Math.round(order.times.vmsEndMs - nowMs())) };
  }

  hasFailed({ id }: ShutdownRun): boolean {
    return this.#order?.run.id === id && this.#order.hasFailed;
  }

  take(run: ShutdownRun): void {
    if (this.hasFailed(run)) return;
    const known = this.#order?.hasFailed === false ? this.#order.times : null;
    this.#store({ run, times: shutdownTimes(known, run.withinMs, nowMs()), hasFailed: false });
    if (known !== null) return;
    this.#record(
      run,
      "ordered",
      `The cluster is being shut down. This host is off within ${Math.round(run.withinMs / 1000)} s.`,
    );
    void this.#carryOut();
  }

  /** Once this host is powering off, a host that joins may be the first after the power's return, and stays on. */
  withLateHosts(run: ShutdownRun, members: Boots): ShutdownRun | null {
    const order = this.#order;
    if (order?.run.id !== run.id || order.hasFailed || this.#isPoweringOff) return null;
    return withLateHosts({ run, times: order.times }, { node: this.#deps.bus.nodeId, members }, nowMs());
  }

  async leaveLastIfMaster(): Promise<void> {
    const { bus } = this.#deps;
    const sinceMs = nowMs();
    while (this.#order?.hasFailed === false) {
      const answer = await bus
        .request("quorum-evaluator", "status", bus.nodeId, {}, ASK_LIMIT_MS)
        .catch(nullIfExpected);
      if (answer === null) return;
      const { quorum } = answer;
      const facts = { node: bus.nodeId, master: quorum.leader, members: bootsOf(quorum), sinceMs };
      if (!waitsToLeaveLast(this.#order, facts, nowMs())) return;
      await delay(LEAVE_POLL_MS);
    }
  }

  async #carryOut(): Promise<void> {
    const { bus, control, signal, runDir, notifyFile } = this.#deps;
    const readers = new Set<number>();
    this.#isPoweringOff = false;
    while (this.#order?.hasFailed === false && !signal.aborted) {
      const { run, times } = this.#order;
      if (nowMs() > times.forceMs + GIVE_UP_MS) return this.#fail("It is still running.");
      // The request expires, so it is repeated until the node has stopped.
      const request = { leftMs: this.progress?.vmsLeftMs ?? 0, stopsCluster: true };
      const answer = await bus
        .request("failover-actuator", "machine-leave", bus.nodeId, request, ASK_LIMIT_MS)
        .catch(nullIfExpected);
      const facts = {
        areVmsOff: answer?.mayGo === true,
        haveAllRead: await this.#haveAllRead(run, readers),
        isNotified: !existsSync(notifyFile) || readNotifiedShutdown(runDir)?.id === run.id,
      };
      if (!this.#isPoweringOff && mayPowerOff(times, facts, nowMs())) {
        this.#isPoweringOff = true;
        this.#record(
          run,
          "power-off",
          `This host is being powered off${facts.areVmsOff ? "" : ", because the time for the VMs is over"}.`,
        );
        control
          .powerOff(times.forceMs - nowMs())
          .catch((error: unknown) => this.#fail((error as Error).message));
      }
      await delay(POLL_MS, null, { ref: false });
    }
  }

  async #haveAllRead({ id, boots }: ShutdownRun, readers: Set<number>): Promise<boolean> {
    const others = Object.keys(boots)
      .map(Number)
      .filter((node) => !readers.has(node));
    const ask = async (node: number) => {
      if ((await askHost(this.#deps.bus, node))?.runs.includes(id) === true) readers.add(node);
    };
    await Promise.all(others.map(ask));
    return others.every((node) => readers.has(node));
  }

  #fail(why: string): void {
    if (this.#order === null) return;
    this.#store({ ...this.#order, hasFailed: true });
    this.#record(
      this.#order.run,
      "failed",
      `This host could not be powered off, and stays in the cluster. ${why}`,
    );
  }

  #store(order: Order): void {
    this.#order = order;
    try {
      writeStateFileSync(this.#path, order);
    } catch (error) {
      // A full file system must not hold up the shutdown.
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  #record({ id, by }: ShutdownRun, step: "ordered" | "power-off" | "failed", message: string): void {
    this.#deps.record(issuedBy({ code: "CLUSTER_SHUTDOWN", message, facts: { run: id, step } }, by));
  }
}
