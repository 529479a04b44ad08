import { createHash } from "node:crypto";
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { type ClusterConfig, HostNames, isSameJson, type NodeId, QuorateError } from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import { isGivenUp, runsHandedBack, type VmsLoop, type Inventory, type StoredRecord } from "@quorate/core-vm";
import {
  type DiskKeys,
  diskKeysOf,
  type GuardedVm,
  type GuardGap,
  needsWrapper,
  type ScriptGaps,
  type ScriptInstaller,
  type StartGuard,
  unwrittenGap,
} from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";
import { digestsOf, guardEntries } from "./guard-entries.ts";

export interface GuardWatchOptions {
  readonly guard: StartGuard;
  readonly scripts: ScriptInstaller;
  readonly vmLoop: Pick<VmsLoop, "host" | "cluster">;
  readonly inventory: Pick<Inventory, "all" | "reports">;
  readonly records: Pick<ClusterRecords, "replications" | "leader">;
  readonly definitions: Pick<Definitions, "read" | "sharedMounts">;
  /** Returns a definition's text without caching it, or null if no host has it. */
  definition(digest: string, recordHolder: NodeId): Promise<string | null>;
  /** Called when the first VM is guarded, and again until it returns true. */
  loadGates(): Promise<boolean>;
  config(): ClusterConfig;
  logFailure(error: unknown): void;
}

const POLL_MS = 1000;
/** How often the files are checked although nothing has changed, and missing definitions are fetched again. */
const REPAIR_MS = 10_000;

/** Keeps the start guard's list current, and permits the starts and migrations that Quorate orders (ADR 66). */
export class GuardWatch {
  readonly #options: GuardWatchOptions;
  /** By digest. Null marks a definition that could not be read. */
  readonly #identities = new Map<
    string,
    { uuid: string; diskKeys: DiskKeys; needsWrapper: boolean } | null
  >();
  readonly #starting = new Set<string>();
  readonly #arriving = new Set<string>();
  #entries: ReadonlyMap<string, GuardedVm> | undefined;
  /** Why the list is not up to date. */
  #gap: GuardGap | undefined;
  #hasGates = false;
  #sharedMounts = "";
  #basis = "";
  #repairAtMs = 0;
  /** The records of the last poll, and their part of `#basis`. */
  #guarded: { records: readonly StoredRecord[]; basis: string } = { records: [], basis: "" };
  #timer: NodeJS.Timeout | undefined;
  readonly #job = new BackgroundJob(() => this.#poll().catch((error: unknown) => this.#fail(error)));
  #writing: Promise<void> = Promise.resolve();

  constructor(options: GuardWatchOptions) {
    this.#options = options;
  }

  get gaps(): ScriptGaps {
    return { ...this.#options.scripts.gaps, ...(this.#gap && { startGuardGap: this.#gap }) };
  }

  /** The guarded VMs, by name. It is the same map until one of them changes. */
  get vms(): ReadonlyMap<string, GuardedVm> {
    return this.#entries ?? new Map();
  }

  start(): void {
    this.#timer = setInterval(() => this.review(), POLL_MS);
    this.review();
  }

  /** Leaves the guard in force. It does not wait for other hosts, because a successor may be waiting to renew the gates. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    void this.#job.close();
    void this.#options.scripts.close();
    await this.#writing.catch(() => undefined);
  }

  async whileStarting(vm: string, start: () => Promise<void>): Promise<void> {
    this.#starting.add(vm);
    this.#options.guard.permit(vm);
    try {
      await start();
    } catch (error) {
      // A new policy may deny the hook, and libvirt's next restart would then kill every VM.
      void this.#options.scripts.retest();
      throw error;
    } finally {
      this.#starting.delete(vm);
      if (!this.#arriving.has(vm)) this.#options.guard.revoke(vm);
    }
  }

  /** Permits the VM's live migration to this host, for as long as that is ordered. */
  expectArrival(vm: string): void {
    this.#arriving.add(vm);
    this.#options.guard.permit(vm);
  }

  review(): void {
    if (this.#timer === undefined) return;
    this.#followArrivals();
    this.#job.run();
  }

  #followArrivals(): void {
    const { vmLoop, guard } = this.#options;
    const { orders } = vmLoop.host;
    for (const vm of this.#arriving)
      if (orders[vm]?.order.kind !== "incoming" && this.#arriving.delete(vm) && !this.#starting.has(vm))
        guard.revoke(vm);
    // An earlier process may have prepared the arrival.
    for (const [vm, { order }] of Object.entries(orders))
      if (order.kind === "incoming") this.expectArrival(vm);
  }

  async #poll(): Promise<void> {
    const { guard, inventory, vmLoop, records, config } = this.#options;
    const all = inventory.all(vmLoop.cluster.replica);
    const guarded = all.filter((stored) => this.#isGuarded(stored));
    // A host has no capacity until its libvirt has answered.
    const hasLibvirt = vmLoop.host.config.memoryMib > 0;
    const isComplete = this.#knowsAllVms();
    if (!isSameJson(guarded, this.#guarded.records))
      this.#guarded = {
        records: guarded,
        basis: createHash("sha256")
          .update(JSON.stringify(guarded.map(basisOf)))
          .digest("hex"),
      };
    const basis = [hasLibvirt, isComplete, this.#guarded.basis].join();
    const isRepairDue = performance.now() >= this.#repairAtMs;
    if (basis === this.#basis && !isRepairDue) return;
    this.#basis = basis;
    if (isRepairDue) this.#repairAtMs = performance.now() + REPAIR_MS;
    const before = (this.#entries ??= byName(await guard.read()));
    await this.#readDefinitions(guarded, isRepairDue);
    if (this.#timer === undefined) return;
    const known = new Set(all.map(({ record }) => record.vm));
    const entries = [
      ...guardEntries(guarded, {
        node: vmLoop.host.config.node,
        followsTools: vmLoop.host.config.followsTools,
        hosts: new HostNames(config().nodes),
        before,
        identityOf: (digest) => this.#identities.get(digest) ?? undefined,
        replications: records.replications.values(),
      }),
      ...(isComplete ? [] : [...before.values()].filter(({ name }) => !known.has(name))),
    ].sort((left, right) => (left.name < right.name ? -1 : 1));
    if (!isDeepStrictEqual(entries, [...before.values()])) this.#entries = byName(entries);
    this.#writing = guard.write(entries);
    await this.#writing;
    this.#gap = undefined;
    const hasUsers = [...this.#identities.values()].some((identity) => identity?.needsWrapper === true);
    this.#options.scripts.review({
      hook: hasLibvirt && entries.length > 0,
      wrapper: hasLibvirt && hasUsers && vmLoop.host.config.followsTools === true,
    });
    if (entries.length === 0 || this.#hasGates || this.#timer === undefined) return;
    this.#hasGates = await this.#options.loadGates();
  }

  /** A forgotten VM still writes to its disks while it shuts down. */
  #isGuarded({ node, record }: StoredRecord): boolean {
    if (record.wanted !== "undefined") return true;
    const { nodes, members, reports } = this.#options.vmLoop.cluster;
    if (runsHandedBack(record)) return nodes.includes(node);
    if (isGivenUp(record) || members?.includes(node) !== true) return false;
    return reports[node]?.copies.some(({ vm, placement }) => vm === record.vm && placement !== null) === true;
  }

  /** Until then, a VM that is missing from the inventory may only be unknown to this process. */
  #knowsAllVms(): boolean {
    const { members, reports } = this.#options.vmLoop.cluster;
    return this.#options.records.leader !== null && members?.every((node) => node in reports) === true;
  }

  async #readDefinitions(guarded: readonly StoredRecord[], retriesMissing: boolean): Promise<void> {
    const sharedMounts = this.#options.definitions.sharedMounts.join("\n");
    if (sharedMounts !== this.#sharedMounts) this.#identities.clear();
    this.#sharedMounts = sharedMounts;
    const holders = new Map(guarded.flatMap((each) => digestsOf(each).map((digest) => [digest, each.node])));
    for (const [digest, identity] of this.#identities)
      if (!holders.has(digest) || (identity === null && retriesMissing)) this.#identities.delete(digest);
    for (const [digest, node] of holders)
      if (!this.#identities.has(digest) && this.#timer !== undefined)
        this.#identities.set(digest, await this.#identityOf(digest, node));
  }

  async #identityOf(digest: string, recordHolder: NodeId) {
    try {
      const xml = await this.#options.definition(digest, recordHolder);
      // This process also renews the gates, so it yields to the event loop before each definition.
      await yieldToEventLoop();
      if (xml === null) return null;
      const { uuid, disks } = this.#options.definitions.read(xml, "the definition");
      // The copy lets go of the XML, which V8 keeps alive for as long as a substring of it.
      return structuredClone({ uuid, diskKeys: diskKeysOf(disks), needsWrapper: needsWrapper(xml) });
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }

  #fail(error: unknown): void {
    const gap = unwrittenGap(error);
    if (gap.why === this.#gap?.why) return;
    this.#options.logFailure(error);
    this.#gap = gap;
    // A hook that is installed already must be tested nevertheless.
    void this.#options.scripts.retest();
  }
}

function basisOf(stored: StoredRecord) {
  const { vm, wanted, released, unprotected } = stored.record;
  return [vm, stored.node, wanted, released === null, unprotected?.stage, digestsOf(stored)];
}

function byName(vms: readonly GuardedVm[]): ReadonlyMap<string, GuardedVm> {
  return new Map(vms.map((vm) => [vm.name, vm]));
}
