import {
  bindingOf,
  isLeftUnprotected,
  newestRecordOf,
  type NodeId,
  quorumOf,
  type VmAssignment,
  type VmRecord,
  type VmRules,
} from "@quorate/contracts";
import type { VmStep } from "@quorate/core-vm";
import type { LocalImages } from "../vm/local-images.ts";
import type { Checker } from "./checker.ts";
import type { CommandChecker, PlacingMaster } from "./command-checker.ts";
import type { Schedule } from "../schedule.ts";
import { EARLY_CLOSE_US } from "../vm/kernel.ts";
import { isPlainName, otherNameOf } from "../vm/storage.ts";
import { type Host, HELD_BACK_US } from "../host/host.ts";
import { configOf, newestRevision } from "../world/config.ts";
import type { Timeline } from "../world/timeline.ts";

type CheckedWorld = Timeline & {
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly vmNames: readonly string[];
  readonly checker: Checker;
  readonly shutdownGraceUs: number | null;
  readonly vmsConfig: Schedule["vmsConfig"];
  readonly commandChecker: CommandChecker | null;
  readonly localImages: LocalImages;
};

/** The steps with a VM's name that leave an existing domain of that name as it is. */
const HARMLESS: ReadonlySet<VmStep["kind"]> = new Set([
  "reset-storage",
  "fence-storage",
  "check-backup",
  "probe-guest",
  "announce-instance",
]);
/** A released process keeps its placement, so it is still resumed after a disk error, for example. */
const INTERRUPTING: ReadonlySet<VmStep["kind"]> = new Set([
  "destroy-instance",
  "shutdown-instance",
  "migrate-instance",
]);

/**
 * Checks INV-3, INV-4, INV-7 and INV-10 for VMs. It observes kernels, hypervisors and leases rather than trusting the state of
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
  /** The host on which each definition with a local disk was first started. */
  private readonly diskHosts = new Map<string, NodeId>();

  constructor(world: CheckedWorld) {
    this.world = world;
  }

  /**
   * Checks INV-3 whenever a gate opens or an instance starts running, because every overlap begins with one of these.
   */
  noteActing(host: Host, vm: string): void {
    const { state, isOutdated } = host.vmKernel?.instances.get(vm) ?? {};
    if (state === "running" && isOutdated === true)
      this.world.checker.violate(
        "INV-3",
        `${vm} runs on node ${host.id} with memory that is older than its disk`,
      );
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
    const instance = kernel.instances.get(vm);
    const state = instance?.hasOtherUuid === true ? undefined : instance?.state;
    // Anybody may resume a paused instance, and no gate would hold this one.
    if (instance?.execution?.isUngated === true && (state === "running" || state === "paused")) return true;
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

  /** Checks INV-4 when a master places a VM: every other host has closed its gates, and has no instance of it or no lease. */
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
        if (order.kind === "run" && other.id !== assignment.to && this.mayAct(other, order.vm))
          this.world.checker.violate(
            "INV-4",
            `node ${master.id} gives ${order.vm} to node ${assignment.to} while its gates are open on node ${other.id}`,
          );
        const instance =
          other.up && !exempt.includes(other.id) ? other.vmKernel?.instances.get(order.vm) : undefined;
        if (instance === undefined || instance.hasOtherUuid === true || !other.nodeGates.open) continue;
        if (instance.isConfirmed === true) continue;
        this.world.checker.violate(
          "INV-4",
          `node ${master.id}, master of term ${assignment.term}, gives ${order.vm} to node ${assignment.to}` +
            ` while node ${other.id} has an instance (${instance.state}) and a lease`,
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
    if (step.kind === "renew-gates" && known.atUs < host.nodeGates.openedAtUs)
      for (const { vm, endless } of step.open) if (endless !== true) this.checkStillOpen(host, vm);
    if (step.kind !== "start-instance" && step.kind !== "resume-instance") return;
    // A guest that needs no lease is resumed without one, so that it can shut down.
    if (step.kind === "resume-instance" && host.vmKernel?.isEndless(step.vm) === true) return;
    this.world.countFault(`vm-${step.kind}`);
    const { checker } = this.world;
    const what = `node ${host.id}: ${step.kind} ${step.vm}`;
    if (
      step.kind === "start-instance" &&
      step.record.hold !== undefined &&
      step.record.started?.hold === undefined
    )
      checker.violate("INV-9", `${what} boots the guest, although its disks are held`);
    if (step.kind === "start-instance") this.checkStart(host, step.record);
    if (!host.nodeGates.open) checker.violate("INV-7", `${what} without a lease`);
    const leasedForUs = host.nowUs() - host.nodeGates.openedAtUs;
    if (
      step.kind === "resume-instance" &&
      host.vmKernel?.hasRunOnSince(step.vm, host.localUs() - leasedForUs) === true
    )
      return;
    if (known.atUs < host.nodeGates.openedAtUs)
      checker.violate("INV-7", `${what}, having learnt nothing since its return`);
    if (known.adopted.term < host.nodeGates.openedInTerm)
      checker.violate(
        "INV-7",
        `${what} under term ${known.adopted.term}, having returned in term ${host.nodeGates.openedInTerm}`,
      );
  }

  private checkStart(host: Host, { vm, definition, storage }: VmRecord): void {
    this.checkSettled(host, vm);
    if (storage !== "local") return;
    const diskHost = this.diskHosts.getOrInsert(definition, host.id);
    if (diskHost !== host.id)
      this.world.checker.violate("LOST", `node ${host.id} starts ${vm}, whose disk is on node ${diskHost}`);
  }

  /** Checks that an orderly poweroff ends no guest that runs without a lease, unless an operator has left it so. */
  notePoweroff({ id, disk, vmKernel: kernel }: Host): void {
    for (const { vm, unprotected } of disk.vmInventory.records)
      if (unprotected?.cause !== undefined && kernel?.isEndless(vm) === true && kernel.instances.has(vm))
        this.world.checker.violate("LIVENESS", `node ${id} powers off without shutting ${vm} down`);
  }

  /** Checks INV-3 at its cause, because few writes are delayed for long enough to arrive late. */
  private checkSettled(host: Host, vm: string): void {
    for (const other of this.world.hosts.values()) {
      const state = other !== host && other.up ? other.vmKernel?.instances.get(vm)?.state : undefined;
      const runsThere = state === "running" || state === "paused";
      const endUs = runsThere ? (other.vmKernel?.gateEndUs(vm) ?? null) : null;
      if (endUs !== null && other.clock.realUs(endUs) + HELD_BACK_US > host.nowUs())
        this.world.checker.violate(
          "INV-3",
          `node ${host.id} starts ${vm} while writes of node ${other.id} may be in transit`,
        );
    }
  }

  /** Checks INV-7: a new lease without an order may renew only a gate that was open when it began. */
  private checkStillOpen(host: Host, vm: string): void {
    const endUs = host.vmKernel?.gateEndUs(vm) ?? null;
    if (endUs !== null && host.clock.realUs(endUs) + EARLY_CLOSE_US < host.nodeGates.openedAtUs)
      this.world.checker.violate("INV-7", `node ${host.id} reopens the gates of ${vm} without an order`);
  }

  /** Checks INV-10 when a step is sent to libvirt, and again when it takes effect. */
  noteDomainStep({ id, vmKernel: kernel }: Host, step: VmStep): void {
    if (!("vm" in step) || HARMLESS.has(step.kind)) return;
    const { vm, kind } = step;
    const { checker, commandChecker } = this.world;
    if (isPlainName(vm) || kernel?.instances.get(vm)?.isPlain === true)
      checker.violate("INV-10", `node ${id}: ${kind} changes the unmanaged domain ${vm}`);
    // Fencing closes the gate first.
    const isServing = kernel?.instances.get(vm)?.state === "running" && kernel.isOpen(vm, "storage");
    if (kind === "destroy-instance" && isServing && this.world.shutdownGraceUs === null)
      checker.violate("INV-10", `node ${id}: ${vm} is forced off, although nobody has asked for that`);
    const process = commandChecker?.recordOf(vm)?.handedBack?.process ?? null;
    if (process !== null && process === kernel?.processOf(vm) && INTERRUPTING.has(kind))
      checker.violate("INV-10", `node ${id}: ${kind} ends the process with which ${vm} was released`);
  }

  private whyUnsettled(hosts: readonly Host[], vm: string, isInitial: boolean): string[] {
    const {
      wanted = isInitial ? "running" : "undefined",
      hold,
      storage,
      handedBack,
    } = this.desiredRecord(hosts, vm) ?? {};
    const instanceOn = ({ up, vmKernel }: Host) => (up ? vmKernel?.instances.get(vm) : undefined);
    if (wanted === "running") {
      const at = hosts.filter((host) => host.serves(vm) && instanceOn(host)?.hold === undefined);
      if (at.length === 0 && this.waitsForRemovedHost(hosts, vm)) return [];
      if (at.length !== 1) return [`${vm} runs on ${at.length} nodes`];
      return this.canConfirm(hosts)
        ? at.flatMap((host) => wrongGateOf(host, vm, this.world.vmsConfig?.rules))
        : [];
    }
    return hosts.flatMap((host) => {
      const instance = instanceOn(host);
      // A hold never begins on one host once a definition has made the disk local to another. `vm hold` gives up and says so.
      const hasDisks = storage !== "local" || newestOnDisks(hosts, vm)?.node === host.id;
      // A host that is in quarantine has no lease.
      if (hold?.node === host.id && host.up && hasDisks)
        return instance?.hold === hold.id || !host.nodeGates.open
          ? []
          : `node ${host.id} does not hold the disks of ${vm}`;
      if (instance === undefined || instance.isPlain === true) return [];
      if (handedBack?.process == null || handedBack.process !== host.vmKernel?.processOf(vm))
        return `${vm} is ${wanted}, but node ${host.id} has an instance`;
      return host.serves(vm) ? [] : `${vm} was released, and is cut off on node ${host.id}`;
    });
  }

  /** A VM whose host was lost for good during a tool's start needs `vm start` (ADR 93). Only a removed host is still off. */
  private waitsForRemovedHost(hosts: readonly Host[], vm: string): boolean {
    const newest = newestOnDisks(hosts, vm);
    const isReserved = (newest?.record.onlyByTool ?? this.desiredRecord(hosts, vm)?.onlyByTool) === true;
    return isReserved && hosts.some(({ id, up }) => id === newest?.node && !up);
  }

  /** Describes each VM that should run and does not run on exactly one host, or should not and has an instance. */
  missing(): string[] {
    const { vmNames, commandChecker } = this.world;
    const hosts = [...this.world.hosts.values()];
    const ofVms = vmNames.flatMap((vm) => [
      ...this.whyUnsettled(hosts, vm, true),
      ...this.whyUnsettled(hosts, otherNameOf(vm), false),
    ]);
    const leased = hosts.flatMap(({ id, up, nodeGates }) => (up && nodeGates.open ? id : []));
    const unended = vmNames.flatMap((vm) => {
      const { wanted, released } = newestOnDisks(hosts, vm)?.record ?? {};
      const ends = released?.disks === undefined ? [] : [released.disks.from, released.disks.to];
      const canEnd = wanted === "stopped" && ends.length > 0 && ends.every((node) => leased.includes(node));
      return canEnd ? `the move of ${vm} with its disks has not ended` : [];
    });
    return commandChecker !== null && this.canConfirm(hosts)
      ? [...ofVms, ...unended, ...commandChecker.unconfirmed(), ...this.world.localImages.leftovers(leased)]
      : ofVms;
  }

  /** A stop by a tool is only in its host's record until it is confirmed. */
  private desiredRecord(hosts: readonly Host[], vm: string): VmRecord | undefined {
    const committed = this.world.commandChecker?.recordOf(vm);
    if (committed !== undefined && (committed.wanted !== "running" || this.canConfirm(hosts)))
      return committed;
    const newest = newestOnDisks(hosts, vm)?.record;
    // Until every host has answered once there are no records, and only the VM's host stores a tool's stop.
    const isCurrent = committed === undefined || newest?.applied === committed.applied;
    return newest?.wanted === "stopped" && isCurrent ? newest : committed;
  }

  /** A confirmation is not worth a barrier, so it waits for as long as a quorum needs the witness. */
  private canConfirm(hosts: readonly Host[]): boolean {
    const { nodes, totalVotes } = configOf(newestRevision(hosts).text);
    const votes = nodes.reduce(
      (sum, node) => sum + (this.world.hosts.get(node.id)?.up === true ? node.votes : 0),
      0,
    );
    return votes >= quorumOf(totalVotes);
  }
}

/** With a quorum, a VM's gates are endless only if it is bound or an operator wants that. A SAN exempts a bound one. */
function wrongGateOf(
  { id, disk, vmKernel, nodeGates }: Host,
  vm: string,
  rules: readonly VmRules[] | undefined,
): string[] {
  const record = disk.vmInventory.records.find((each) => each.vm === vm);
  if (record === undefined || isLeftUnprotected(record) || !nodeGates.open) return [];
  const isOnSan = record.fencedByStorage === true || record.started?.fencedByStorage === true;
  const isBound = bindingOf(record, rules) !== null && !isOnSan && record.watchdogUs === undefined;
  if (vmKernel?.isEndless(vm) === isBound) return [];
  return [`${vm} on node ${id} would ${isBound ? "be paused" : "run on"} without a quorum`];
}

function newestOnDisks(hosts: readonly Host[], vm: string) {
  return newestRecordOf(
    hosts.flatMap(({ id, disk }) =>
      disk.vmInventory.records.flatMap((record) => (record.vm === vm ? { node: id, record } : [])),
    ),
  );
}
