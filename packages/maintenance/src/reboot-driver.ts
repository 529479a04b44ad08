import { assertNever, issuedBy, QuorateError, type Reason, type RebootRun } from "@quorate/contracts";
import { type DriverState, type RebootEffect, stepReboot } from "@quorate/core-maintenance";
import { printDocument, setConfigVersion, setMaintenanceUntil } from "@quorate/corosync-conf";
import { ASK_LIMIT_MS, rebootText } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import { type ClusterState, COMMIT_LIMIT_MS, commitRuns, readConfiguration } from "./cluster-state.ts";
import { orderDiskMove } from "./disk-moves.ts";
import { observeHosts, observeVms } from "./observe.ts";

/** Runs the core of a rolling reboot on the master. */
export class RebootDriver {
  readonly #bus: Bus;
  readonly #record: (reason: Reason) => void;
  #state: DriverState | null = null;
  #term = 0;
  #refusal: string | null = null;

  constructor(bus: Bus, record: (reason: Reason) => void) {
    this.#bus = bus;
    this.#record = record;
  }

  get waits(): string | null {
    return this.#state?.wait?.text ?? null;
  }

  /** Throws QuorateError. The next step makes up for that. */
  async step(cluster: ClusterState, run: RebootRun): Promise<void> {
    const vms = await observeVms(this.#bus, cluster, run.step).catch((error: unknown) => {
      if (error instanceof QuorateError) return error.message;
      throw error;
    });
    const view = await observeHosts(this.#bus, cluster);
    const before = cluster.quorum.term === this.#term ? this.#state : null;
    const { state, effect } = stepReboot(
      before,
      { run, view, vms, refusal: this.#refusal },
      performance.now(),
    );
    [this.#state, this.#term] = [state, cluster.quorum.term];
    try {
      if (effect !== null) await this.#perform(effect, cluster, run);
      this.#refusal = null;
    } catch (error) {
      this.#refusal = (error as Error).message;
      throw error;
    }
  }

  async #perform(effect: RebootEffect, cluster: ClusterState, { by, end }: RebootRun): Promise<unknown> {
    const [bus, { master }] = [this.#bus, cluster];
    switch (effect.kind) {
      case "commit": {
        const { run } = effect;
        await commitRuns(bus, cluster, { reboot: run });
        if (end !== null) return null;
        const code = run.end?.state === "stopped" ? "ROLLING_REBOOT_STOPPED" : "ROLLING_REBOOT";
        return this.#record(
          issuedBy({ code, message: rebootText(run), facts: { node: run.step.node, run: run.id } }, by),
        );
      }
      case "drain": {
        const { node, untilMs } = effect;
        const until = untilMs === null ? null : new Date(untilMs).toISOString().replace(".000Z", "Z");
        const { document, stored: base } = await readConfiguration(bus, master);
        const text = printDocument(
          setConfigVersion(setMaintenanceUntil(document, node, until), base.version + 1),
        );
        const reason: Reason =
          untilMs === null
            ? { code: "operator_undrain", message: `Node ${node} gets VMs again.` }
            : { code: "operator_drain", message: `Node ${node} is drained for a rolling reboot.` };
        return bus.request(
          "config-distributor",
          "propose",
          master,
          { base, text, reason: issuedBy(reason, by) },
          COMMIT_LIMIT_MS,
        );
      }
      case "hand-over":
        return bus.request("quorum-evaluator", "move", master, { target: effect.to, by }, ASK_LIMIT_MS);
      case "move": {
        const { vm, from, to, why } = effect.move;
        return bus.request(
          "failover-actuator",
          "machine-move",
          master,
          { vm, to, purpose: { cause: "undrain", from, why }, by },
          ASK_LIMIT_MS,
        );
      }
      case "move-disks":
        return orderDiskMove(bus, effect.vm, effect.hosts, by);
      default:
        return assertNever(effect);
    }
  }
}
