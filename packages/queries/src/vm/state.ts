/** The state that is shown for a VM. A report counts only while its host still sends them. */
import type { InstanceReport, NodeId, VmReport } from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";
import { conditionState } from "./conditions.ts";

type Known = Extract<Answer<"failover-actuator", "machines">, { ok: true }>;

/** The states that a host reports during a migration or a shutdown describe one instance. People ask about the VM. */
const STATE_TEXTS: ReadonlyMap<string, string> = new Map<InstanceReport["state"], string>([
  ["incoming", "migrating"],
  ["incoming-complete", "migrating"],
  ["moved-out", "migrating"],
  ["ended", "off"],
]);

/** Returns a VM's state as it is shown in text. `--json` keeps the reported one. */
export function stateText(state: string): string {
  return STATE_TEXTS.get(state) ?? state;
}

export class VmStates {
  readonly #silent: ReadonlySet<NodeId>;
  readonly #hypervisorSilent: ReadonlySet<NodeId>;
  readonly #down: ReadonlySet<string>;
  readonly #hasMaster: boolean;

  constructor(own: Known, master: Known | null) {
    this.#silent = new Set((master ?? own).silent);
    const { reports } = master ?? own;
    this.#hypervisorSilent = new Set(
      reports.flatMap(({ node, hypervisorSilent }) => (hypervisorSilent ? node : [])),
    );
    this.#down = new Set(master?.down);
    this.#hasMaster = master !== null;
  }

  /** Returns whether the report is up to date, which it is until its host falls silent. */
  isCurrent({ node }: Pick<VmReport, "node">): boolean {
    return !this.#silent.has(node);
  }

  /** `node` is null for a VM that no host has; `keeper` is the host with its newest record. */
  of(vm: string, node: NodeId | null, keeper: NodeId, instance: InstanceReport | undefined): string {
    if (node === null) {
      // Without a master, this host would not have heard of a start.
      return this.#hasMaster || !this.#silent.has(keeper) ? "stopped" : "unknown";
    }
    if (this.#silent.has(node)) return this.#down.has(vm) ? "down" : "unknown";
    if (instance === undefined) return "stopped";
    if (this.#hypervisorSilent.has(node)) return "unknown";
    if (instance.pausedBy === "panic") return "crashed";
    // It runs only for the moment in which the write is tried again.
    if (instance.fullDisk !== undefined) return "paused";
    const condition = conditionState(instance);
    if (condition !== null) return condition;
    const isCutOff =
      instance.state === "running" &&
      !instance.confirmed &&
      instance.runsOn !== true &&
      instance.unprotected !== true;
    return isCutOff ? "running, cut off" : instance.state;
  }

  /** Returns every reported instance of a VM, with its state adjusted for stale reports. */
  instancesOf(vm: string, reports: readonly VmReport[]) {
    return reports.flatMap(({ node, copies: instances }) =>
      instances
        .filter((instance) => instance.vm === vm)
        .map((instance) => {
          const state = this.of(vm, node, node, instance);
          return { node, ...instance, state: state === "running, cut off" ? instance.state : state };
        }),
    );
  }
}
