/** The state that is shown for a VM. A report counts only while its host still sends them. */
import type { InstanceReport, NodeId, VmReport } from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";

type Known = Extract<Answer<"failover-actuator", "machines">, { ok: true }>;

export class VmStates {
  readonly #silent: ReadonlySet<NodeId>;
  readonly #blind: ReadonlySet<NodeId>;
  readonly #down: ReadonlySet<string>;
  readonly #hasMaster: boolean;

  constructor(own: Known, master: Known | null) {
    // A master of an older version does not name the silent hosts, but this host gets the same reports.
    this.#silent = new Set(master?.silent ?? own.silent);
    const { reports } = master ?? own;
    this.#blind = new Set(reports.flatMap(({ node, hypervisorSilent }) => (hypervisorSilent ? node : [])));
    this.#down = new Set(master?.down);
    this.#hasMaster = master !== null;
  }

  /** Whether this report still says what is on its host. */
  isCurrent({ node }: Pick<VmReport, "node">): boolean {
    return !this.#silent.has(node);
  }

  /** `node` is null for a VM that no host has; `keeper` is the host with its newest record. */
  of(vm: string, node: NodeId | null, keeper: NodeId, copy: InstanceReport | undefined): string {
    if (node === null) {
      // Without a master, this host would not have heard of a start.
      return this.#hasMaster || !this.#silent.has(keeper) ? "stopped" : "unknown";
    }
    if (this.#silent.has(node)) return this.#down.has(vm) ? "down" : "unknown";
    if (copy === undefined) return "stopped";
    if (this.#blind.has(node)) return "unknown";
    if (copy.pausedBy === "panic") return "crashed";
    const isCutOff = copy.state === "running" && !copy.confirmed && copy.unprotected !== true;
    return isCutOff ? "running, cut off" : copy.state;
  }

  /** Every instance of a VM that a host has reported, with the state that can be believed. */
  instancesOf(vm: string, reports: readonly VmReport[]) {
    return reports.flatMap(({ node, copies }) =>
      copies
        .filter((copy) => copy.vm === vm)
        .map((copy) => {
          const state = this.of(vm, node, node, copy);
          return { node, ...copy, state: state === "running, cut off" ? copy.state : state };
        }),
    );
  }
}
