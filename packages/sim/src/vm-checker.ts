import type { NodeId } from "@quorate/contracts";
import type { VmAssignment, VmStep } from "@quorate/core-failover";
import type { Checker } from "./checker.ts";
import type { Host } from "./host.ts";
import type { Timeline } from "./timeline.ts";

type CheckedWorld = Timeline & {
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly vmNames: readonly string[];
  readonly checker: Checker;
};

/**
 * Checks INV-3, INV-4 and INV-7 for VMs. It observes kernels, hypervisors and leases rather than trusting the state of
 * a core. `SharedStorage` detects late writes itself.
 */
export class VmChecker {
  private readonly world: CheckedWorld;
  /** The placements that a master has already begun to send to a host. */
  private readonly given = new Set<string>();
  /**
   * The pairs of VM and host for which the host has accepted an order to receive a live migration, and no order to run
   * the VM since.
   */
  private readonly expected = new Set<string>();

  constructor(world: CheckedWorld) {
    this.world = world;
  }

  /**
   * Checks INV-3 whenever a gate opens or an instance starts running, because every overlap begins with one of these.
   */
  noteActing(host: Host, vm: string): void {
    if (!this.mayAct(host, vm)) return;
    for (const other of this.world.hosts.values()) {
      if (other === host || !this.mayAct(other, vm)) continue;
      this.world.checker.violate("INV-3", `the gates of ${vm} are open on nodes ${other.id} and ${host.id}`);
    }
  }

  /**
   * Whether the VM could reach the network or write to its storage from this host, now or once it starts. A host whose
   * storage gate is open only to receive a live migration does not count.
   */
  private mayAct({ id, up, vmKernel: kernel }: Host, vm: string): boolean {
    if (!up || kernel === null) return false;
    const state = kernel.copies.get(vm)?.state;
    const onlyLooks =
      state === undefined
        ? this.expected.has(`${vm} ${id}`)
        : state === "incoming" || state === "incoming-complete";
    return kernel.isOpen(vm, "network") || (kernel.isOpen(vm, "storage") && !onlyLooks);
  }

  /** Checks INV-3: a gate opens only on a host that has a lease. */
  noteOpened(host: Host, vm: string): void {
    this.noteActing(host, vm);
    const overdueUs = host.localUs() - host.vm.grantedUntilUs;
    if (overdueUs > 0)
      this.world.checker.violate(
        "INV-3",
        `the gate of ${vm} on node ${host.id} opens ${overdueUs} us after its lease`,
      );
  }

  /** Checks INV-4 when a master places a VM: every other host has no instance of it, or no lease. */
  noteAssignment(master: Host, statement: VmAssignment): void {
    for (const order of statement.orders) {
      if (order.kind !== "run" && order.kind !== "incoming") continue;
      const { term, number } = order.placement;
      const key = `${order.vm} ${term}.${number} ${statement.to}`;
      if (this.given.has(key)) continue;
      this.given.add(key);
      const but: NodeId[] = order.kind === "incoming" ? [statement.to, order.from] : [statement.to];
      for (const other of this.world.hosts.values()) {
        const copy = other.up && !but.includes(other.id) ? other.vmKernel?.copies.get(order.vm) : undefined;
        if (copy === undefined || !other.vm.open) continue;
        this.world.checker.violate(
          "INV-4",
          `node ${master.id}, master of term ${statement.term}, gives ${order.vm} to node ${statement.to}` +
            ` while node ${other.id} has a copy (${copy.state}) and a lease`,
        );
      }
    }
  }

  /** Records the orders that a host has accepted. */
  noteTaken(host: Host, { orders }: VmAssignment): void {
    for (const { vm, kind } of orders) {
      if (kind === "incoming") this.expected.add(`${vm} ${host.id}`);
      if (kind === "run") this.expected.delete(`${vm} ${host.id}`);
    }
  }

  /**
   * Checks INV-7 when a host starts or resumes a VM: it must hold a lease, and act on an assignment received since that
   * lease began.
   */
  noteStep(host: Host, step: VmStep, known: { adopted: { term: number }; atUs: number }): void {
    if (step.kind !== "start-copy" && step.kind !== "resume-copy") return;
    this.world.struck(`vm-${step.kind}`);
    const { checker } = this.world;
    const what = `node ${host.id}: ${step.kind} ${step.vm}`;
    if (!host.vm.open) checker.violate("INV-7", `${what} without a lease`);
    if (known.atUs < host.vm.openedAtUs)
      checker.violate("INV-7", `${what}, having learnt nothing since its return`);
    if (known.adopted.term < host.vm.openedInTerm)
      checker.violate(
        "INV-7",
        `${what} under term ${known.adopted.term}, having returned in term ${host.vm.openedInTerm}`,
      );
  }

  /** Describes each VM that does not run on exactly one host. */
  missing(): string[] {
    return this.world.vmNames.flatMap((vm) => {
      const at = [...this.world.hosts.values()].filter((host) => host.serves(vm));
      return at.length === 1 ? [] : [`${vm} runs on ${at.length} nodes`];
    });
  }
}
