import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  type ClusterConfig,
  type GuardedVm,
  HostNames,
  isSameJson,
  type NodeId,
  QuorateError,
} from "@quorate/contracts";
import { BackgroundJob } from "@quorate/contracts/jobs";
import {
  digestsOf,
  guardedRecords,
  guardEntries,
  type GuardIdentity,
  hasAllReports,
  type VmsLoop,
  type Inventory,
  type StoredRecord,
} from "@quorate/core-vm";
import {
  copyKeysOf,
  diskKeysOf,
  type GuardGap,
  needsWrapper,
  type ScriptGaps,
  type ScriptInstaller,
  type StartGuard,
  unwrittenGap,
  userKeyOf,
} from "@quorate/host/resources";
import type { ClusterRecords } from "../inventory/cluster-records.ts";
import type { Definitions } from "../inventory/definitions.ts";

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

const NO_VMS: ReadonlyMap<string, GuardedVm> = new Map();
const POLL_MS = 1000;
/** How often the files are checked although nothing has changed, and missing definitions are fetched again. */
const REPAIR_MS = 10_000;

/** Keeps the start guard's list current, and permits the starts and migrations that Quorate orders (ADR 66). */
export class GuardWatch {
  readonly #options: GuardWatchOptions;
  /** By digest. Null marks a definition that could not be read. */
  readonly #identities = new Map<string, (GuardIdentity & { needsWrapper: boolean }) | null>();
  readonly #starting = new Set<string>();
  readonly #arriving = new Set<string>();
  #entries: ReadonlyMap<string, GuardedVm> | undefined;
  /** Why the list is not up to date. */
  #gap: GuardGap | undefined;
  #hasGates = false;
  #sharedMounts = "";
  /** What the entries were computed from. */
  #basis: unknown;
  #repairAtMs = 0;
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
    return this.#entries ?? NO_VMS;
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
    const { guard, inventory, vmLoop, records, definitions, config } = this.#options;
    const { node, followsTools, memoryMib } = vmLoop.host.config;
    const all = inventory.all(vmLoop.cluster.replica);
    const guarded = guardedRecords(all, vmLoop.cluster);
    const partialInventory = records.leader !== null && hasAllReports(vmLoop.cluster) ? undefined : all;
    const view = { node, followsTools, partialInventory, replications: [...records.replications.values()] };
    // A host has no capacity until its libvirt has answered.
    const hasLibvirt = memoryMib > 0;
    const basis = [guarded, view, hasLibvirt, config().nodes, definitions.sharedMounts];
    const isChanged = !isSameJson(basis, this.#basis);
    const isRepairDue = performance.now() >= this.#repairAtMs;
    this.#basis = basis;
    if (!isChanged && !isRepairDue) return;
    if (isRepairDue) this.#repairAtMs = performance.now() + REPAIR_MS;
    if (isChanged || this.#gap !== undefined || [...this.#identities.values()].includes(null)) {
      const before = (this.#entries ??= byName(await guard.read()));
      await this.#readDefinitions(guarded, isRepairDue);
      if (this.#timer === undefined) return;
      const identityOf = (digest: string) => this.#identities.get(digest) ?? undefined;
      const hosts = new HostNames(config().nodes);
      const next = guardEntries(guarded, { ...view, hosts, before, identityOf, copyKeysOf });
      if (!isSameJson(next, [...before.values()])) this.#entries = byName(next);
    }
    const entries = [...this.vms.values()];
    this.#writing = guard.write(entries);
    await this.#writing;
    this.#gap = undefined;
    const hasUsers = [...this.#identities.values()].some((identity) => identity?.needsWrapper === true);
    this.#options.scripts.review({
      hook: hasLibvirt && entries.length > 0,
      wrapper: hasLibvirt && hasUsers && followsTools === true,
    });
    if (entries.length === 0 || this.#hasGates || this.#timer === undefined) return;
    this.#hasGates = await this.#options.loadGates();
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
      return structuredClone({
        uuid,
        userKey: userKeyOf(uuid),
        diskKeys: diskKeysOf(disks),
        needsWrapper: needsWrapper(xml),
      });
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

function byName(vms: readonly GuardedVm[]): ReadonlyMap<string, GuardedVm> {
  return new Map(vms.map((vm) => [vm.name, vm]));
}
