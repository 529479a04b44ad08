import { KERNEL_TICK_US } from "@quorate/contracts";
import type { FilterAnswer, FilterReading, GateVip, KernelFilter, NewPermit } from "@quorate/host";
import { FakeRoutingTables } from "@quorate/host/fakes";
import { CLUSTER_IP } from "../world/config.ts";

/** What the kernel needs from its host. */
export type KernelDeps = {
  /** The host's own clock, on which kernel timeouts run. */
  localUs(): number;
  /** The delay before the kernel notices that an nftables element has expired, up to one tick. */
  tickUs(): number;
  /** Called after a change that may affect whether the host answers for the cluster address. */
  changed(): void;
};

const SECOND_US = 1_000_000;

/**
 * The parts of a host's kernel that concern the cluster address: the nftables tables with their timeouts, the address,
 * its routes, the carrier and the managed service's process. It keeps running whatever happens to Quorate's processes. Each boot
 * creates a new one.
 */
export class Kernel {
  carrier = true;
  /** When the carrier last changed, in true time. */
  carrierSinceUs = Number.NEGATIVE_INFINITY;
  service: "stopped" | "running" | "failed" = "stopped";
  serviceStartedLocalUs = 0;
  readonly routing = new FakeRoutingTables({
    nowUs: () => this.deps.localUs(),
    hasAddress: (address) => address === CLUSTER_IP.address && this.hasAddress,
  });
  /** The addresses that the loaded tables guard, or null if no tables are loaded. */
  private guardedAddresses: readonly string[] | null = null;
  private flushed = false;
  private readonly permits = new Map<number, number>();
  private leaseUntilUs = Number.NEGATIVE_INFINITY;
  private addressUntilUs = Number.NEGATIVE_INFINITY;
  private readonly deps: KernelDeps;

  constructor(deps: KernelDeps) {
    this.deps = deps;
  }

  /** Whether frames from and to the address pass. Without tables, all frames pass. */
  get passes(): boolean {
    return this.guardedAddresses === null || this.remainingUs > 0;
  }

  get guarded(): boolean {
    return this.guardedAddresses !== null;
  }

  /** Whether the tables are missing because they were flushed, as opposed to never loaded. */
  get wasFlushed(): boolean {
    return this.flushed;
  }

  get hasAddress(): boolean {
    return this.deps.localUs() < this.addressUntilUs;
  }

  get answers(): boolean {
    return this.carrier && this.hasAddress && this.passes;
  }

  get remainingUs(): number {
    return Math.max(0, this.leaseUntilUs - this.deps.localUs());
  }

  get addressValidSeconds(): number | null {
    return this.hasAddress ? Math.ceil((this.addressUntilUs - this.deps.localUs()) / SECOND_US) : null;
  }

  putAddress(validSeconds: number): boolean {
    const isNew = !this.hasAddress;
    // Address lifetimes are whole seconds, and the kernel removes an expired address up to a second late.
    this.addressUntilUs = this.deps.localUs() + (validSeconds + 1) * SECOND_US;
    this.deps.changed();
    return isNew;
  }

  removeAddress(): boolean {
    const was = this.hasAddress;
    this.addressUntilUs = Number.NEGATIVE_INFINITY;
    return was;
  }

  load(vips: readonly GateVip[]): void {
    const addresses = vips.map((vip) => vip.address);
    if (this.guardedAddresses === null || this.guardedAddresses.join() !== addresses.join())
      this.leaseUntilUs = Number.NEGATIVE_INFINITY;
    this.guardedAddresses = addresses;
    this.flushed = false;
  }

  flushRuleset(): void {
    this.flushed ||= this.guardedAddresses !== null;
    this.guardedAddresses = null;
    this.permits.clear();
    this.leaseUntilUs = Number.NEGATIVE_INFINITY;
    this.deps.changed();
  }

  permit({ number, timeoutMs }: NewPermit): FilterAnswer {
    if (this.guardedAddresses === null) return NO_ENTRY;
    if (this.isPermitValid(number)) return { kind: "failed", message: "File exists" };
    this.permits.set(number, this.untilUs(timeoutMs));
    return { kind: "done" };
  }

  commit(
    permitNumber: number,
    vips: readonly GateVip[],
    timeoutMs: number,
    next: NewPermit | null,
  ): FilterAnswer {
    if (this.guardedAddresses === null || !this.isPermitValid(permitNumber)) return NO_ENTRY;
    this.permits.delete(permitNumber);
    if (next !== null) this.permits.set(next.number, this.untilUs(next.timeoutMs));
    this.leaseUntilUs = vips.some((vip) => vip.address === CLUSTER_IP.address)
      ? this.untilUs(timeoutMs)
      : Number.NEGATIVE_INFINITY;
    this.deps.changed();
    return { kind: "done" };
  }

  /** Fails as a whole unless the permit is valid and the gate is open. */
  extend(permitNumber: number, timeoutMs: number): boolean {
    if (!this.isPermitValid(permitNumber) || this.remainingUs === 0) return false;
    this.permits.delete(permitNumber);
    this.leaseUntilUs = this.untilUs(timeoutMs);
    this.deps.changed();
    return true;
  }

  closeGates(): FilterAnswer {
    if (this.guardedAddresses === null) return NO_ENTRY;
    this.leaseUntilUs = Number.NEGATIVE_INFINITY;
    this.permits.clear();
    return { kind: "done" };
  }

  read(vips: readonly GateVip[]): FilterReading {
    const differences: string[] = [];
    const wanted = vips.map((vip) => vip.address).join();
    if (this.guardedAddresses === null) differences.push("table ip quorate is missing");
    else if (this.guardedAddresses.join() !== wanted)
      differences.push("table ip quorate does not hold the addresses");
    const open = this.remainingUs > 0 ? [{ address: CLUSTER_IP.address, remainingUs: this.remainingUs }] : [];
    return { differences, open, holdsRawFrames: this.guardedAddresses !== null };
  }

  private isPermitValid(number: number): boolean {
    return (this.permits.get(number) ?? Number.NEGATIVE_INFINITY) > this.deps.localUs();
  }

  /** Timeouts count in jiffies, so an element expires up to one tick late. */
  private untilUs(timeoutMs: number): number {
    return this.deps.localUs() + timeoutMs * 1000 + Math.min(this.deps.tickUs(), KERNEL_TICK_US);
  }
}

const NO_ENTRY: FilterAnswer = { kind: "no-entry", message: "No such file or directory" };

/** Carries commands to a kernel and their results back. Both directions take time. */
export type CommandChannel = {
  /**
   * The command executes later, even if the calling process has died by then. Only a caller that is still alive gets
   * the result.
   */
  sendCommand<Answer>(name: string, execute: () => Answer, answered: (answer: Answer) => void): void;
};

/** Runs the real gate's transactions against a simulated kernel. Each incarnation of the actuator has its own. */
export class SimulatedFilter implements KernelFilter {
  readonly toolStarts = 1;
  private vips: readonly GateVip[] = [];
  private readonly kernel: Kernel;
  private readonly channel: CommandChannel;

  constructor(kernel: Kernel, channel: CommandChannel) {
    this.kernel = kernel;
    this.channel = channel;
  }

  warmUp(): Promise<void> {
    return Promise.resolve();
  }

  load(vips: readonly GateVip[]): Promise<void> {
    return this.ask("gate-load", () => {
      this.vips = vips;
      this.kernel.load(vips);
    });
  }

  permit(permit: NewPermit): Promise<FilterAnswer> {
    return this.ask("gate-permit", () => this.kernel.permit(permit));
  }

  commit(...transaction: Parameters<KernelFilter["commit"]>): Promise<FilterAnswer> {
    return this.ask("gate-commit", () => this.kernel.commit(...transaction));
  }

  closeGate(): Promise<FilterAnswer> {
    return this.ask("gate-shut", () => this.kernel.closeGates());
  }

  read(): Promise<FilterReading> {
    return this.ask("gate-read", () => this.kernel.read(this.vips));
  }

  unload(): Promise<void> {
    return this.ask("gate-unload", () => this.kernel.flushRuleset());
  }

  async close(): Promise<void> {}

  private ask<Answer>(name: string, execute: () => Answer): Promise<Answer> {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    this.channel.sendCommand(name, execute, resolve);
    return promise;
  }
}
