import type { NodeId, ReplicatedVm } from "@quorate/contracts";
import type { FailoverEvent } from "@quorate/core-failover";

const CODE = "SECOND_COPY_MISSING";

/** Publishes an event when a VM loses or regains the second copy of its disks. */
export class RedundancyEvents {
  readonly #publish: (event: FailoverEvent) => void;
  readonly #degraded = new Set<string>();

  constructor(publish: (event: FailoverEvent) => void) {
    this.#publish = publish;
  }

  follow(node: NodeId, vms: readonly ReplicatedVm[]): void {
    const currentOf = (name: string) =>
      vms.find(({ vm }) => vm === name)?.copies.filter(({ state }) => state === "current");
    for (const vm of this.#degraded) {
      const current = currentOf(vm);
      if (current !== undefined && current.length < 2) continue;
      this.#degraded.delete(vm);
      const message = `${vm} ${current === undefined ? "is no longer replicated" : "has two current copies"}.`;
      const reason = { code: "SECOND_COPY_BACK", message, facts: { vm } } as const;
      this.#publish({ name: "problem_gone", old: CODE, new: null, reason });
    }
    for (const { vm, copies } of vms) {
      const [only, second] = copies.filter(({ state }) => state === "current");
      if (only?.node !== node || second !== undefined || this.#degraded.has(vm)) continue;
      this.#degraded.add(vm);
      const message = `${vm} has only one copy that is known to be current, on node ${node}.`;
      this.#publish({
        name: "problem_found",
        old: null,
        new: CODE,
        reason: { code: CODE, message, facts: { vm } },
      });
    }
  }
}
