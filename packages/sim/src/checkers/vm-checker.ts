import { type NodeId, quorumOf, type VmAssignment } from "@quorate/contracts";
import type { VmStep } from "@quorate/core-vm";
import type { Checker } from "./checker.ts";
import type { CommandChecker, PlacingMaster } from "./command-checker.ts";
import { otherNameOf } from "../vm/storage.ts";
import type { Host } from "../host/host.ts";
import { configOf, newestRevision } from "../world/config.ts";
import type { Timeline } from "../world/timeline.ts";

type CheckedWorld = Timeline & {
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly vmNames: readonly string[];
  readonly checker: Checker;
  readonly commandChecker: CommandChecker | null;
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
    const twin = otherNameOf(vm);
    for (const other of this.world.hosts.values()) {
      if (other.serves(twin) && host.serves(vm))
        this.world.checker.violate(
          "INV-3",
          `${vm} on node ${host.id} and ${twin} on node ${other.id} run on one disk`,
        );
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
    const state = kernel.instances.get(vm)?.state;
    const onlyReceives =
      state === undefined
        ? this.expected.has(`${vm} ${id}`)
        : state === "incoming" || state === "incoming-complete";
    return kernel.isOpen(vm, "network") || (kernel.isOpen(vm, "storage") && !onlyReceives);
  }

  /** Checks INV-3: a gate opens only on a host that has a lease. */
  noteOpened(host: Host, vm: string): void {
    this.noteActing(host, vm);
    const overdueUs = host.localUs() - host.nodeGates.grantedUntilUs;
    if (overdueUs > 0)
      this.world.checker.violate(
        "INV-3",
        `the gate of ${vm} on node ${host.id} opens ${overdueUs} us after its lease`,
      );
  }

  /** Checks INV-4 when a master places a VM: every other host has no instance of it, or no lease. */
  noteAssignment(master: Host, assignment: VmAssignment, knowledgeOf: (vm: string) => PlacingMaster): void {
    for (const order of assignment.orders) {
      if (order.kind !== "run" && order.kind !== "incoming") continue;
      const { term, number } = order.placement;
      const key = `${order.vm} ${term}.${number} ${assignment.to}`;
      if (this.given.has(key)) continue;
      this.given.add(key);
      if (order.kind === "run" && term === assignment.term)
        this.world.commandChecker?.notePlaced(order.record, knowledgeOf(order.vm));
      const exempt: NodeId[] = order.kind === "incoming" ? [assignment.to, order.from] : [assignment.to];
      for (const other of this.world.hosts.values()) {
        const instance =
          other.up && !exempt.includes(other.id) ? other.vmKernel?.instances.get(order.vm) : undefined;
        if (instance === undefined || !other.nodeGates.open) continue;
        this.world.checker.violate(
          "INV-4",
          `node ${master.id}, master of term ${assignment.term}, gives ${order.vm} to node ${assignment.to}` +
            ` while node ${other.id} has a copy (${instance.state}) and a lease`,
        );
      }
    }
  }

  /** Records the orders that a host has accepted. */
  noteAccepted(host: Host, { orders }: VmAssignment): void {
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
    this.world.countFault(`vm-${step.kind}`);
    const { checker } = this.world;
    const what = `node ${host.id}: ${step.kind} ${step.vm}`;
    if (!host.nodeGates.open) checker.violate("INV-7", `${what} without a lease`);
    if (known.atUs < host.nodeGates.openedAtUs)
      checker.violate("INV-7", `${what}, having learnt nothing since its return`);
    if (known.adopted.term < host.nodeGates.openedInTerm)
      checker.violate(
        "INV-7",
        `${what} under term ${known.adopted.term}, having returned in term ${host.nodeGates.openedInTerm}`,
      );
  }

  /** Describes each VM that should run and does not run on exactly one host, or should not and has an instance. */
  missing(): string[] {
    const { vmNames, commandChecker } = this.world;
    const hosts = [...this.world.hosts.values()];
    const wrong = (vm: string, isInitial: boolean) => {
      const wanted = commandChecker?.wantedOf(vm) ?? (isInitial ? "running" : "undefined");
      if (wanted !== "running") {
        const at = hosts.find(({ up, vmKernel }) => up && vmKernel?.instances.has(vm));
        return at === undefined ? [] : [`${vm} is ${wanted}, but node ${at.id} has an instance`];
      }
      const at = hosts.filter((host) => host.serves(vm));
      return at.length === 1 ? [] : [`${vm} runs on ${at.length} nodes`];
    };
    const ofVms = vmNames.flatMap((vm) => [...wrong(vm, true), ...wrong(otherNameOf(vm), false)]);
    // A confirmation is not worth a barrier, so it waits for as long as a quorum needs the witness.
    const { nodes, totalVotes } = configOf(newestRevision(hosts).text);
    const votes = nodes.reduce(
      (sum, node) => sum + (this.world.hosts.get(node.id)?.up === true ? node.votes : 0),
      0,
    );
    return commandChecker === null || votes < quorumOf(totalVotes)
      ? ofVms
      : [...ofVms, ...commandChecker.unconfirmed()];
  }
}
