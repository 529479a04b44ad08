import { setTimeout as delay } from "node:timers/promises";
import {
  dataMibOf,
  hasSafeDefaults,
  type MigrationNote,
  type MigrationProgress,
  type NodeId,
  QuorateError,
  type Reason,
  runningDefinition,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { type InheritedMigration, samePlacement, type VmStep } from "@quorate/core-vm";
import { type Hypervisor, namesProtocol } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "../storage/vm-storage.ts";
import type { DiskMoves } from "./disk-moves.ts";
import type { FileCopies } from "./file-copies.ts";
import { MigrationNotes } from "./notes.ts";
import type { Processors } from "./processors.ts";
import { newMigrationRelay, type Relay, withRelayFailure } from "./relay.ts";
import type { MigrationTunnels } from "./tunnel.ts";

export interface MigrationsOptions {
  readonly hypervisor: Hypervisor;
  readonly runDir: string;
  readonly storage: Pick<VmStorage, "leave">;
  readonly definitions: Pick<Definitions, "peek">;
  readonly processors: Pick<Processors, "checkDeparture">;
  readonly diskMoves: Pick<DiskMoves, "checkDeparture" | "whileUnchanged">;
  readonly copies: Pick<FileCopies, "send">;
  readonly tunnels: Pick<MigrationTunnels, "open" | "cancel">;
  /** The address at which another node receives migrations, or null if it is not in the node list. */
  addressOf(node: NodeId): string | null;
  reportOf(node: NodeId): VmReport | undefined;
  /** This host's own record of a VM. */
  recordOf(vm: VmId): VmRecord | null;
  /** The value of `machines.migration_bandwidth`. */
  bandwidthMibPerS(): number | undefined;
  isEncrypted(): boolean;
  /** The VM's number if the migration is to wait until its taps forward on the target. */
  numberToAwait(vm: VmId): number | undefined;
  logReason(reason: Reason): void;
  progressed(vm: VmId, progress: MigrationProgress): void;
}

const POLL_MS = 1000;

type MigrateStep = VmStep & { kind: "migrate-instance" };
type Copied = Awaited<ReturnType<FileCopies["send"]>>;

/** Carries out this host's part of live migrations. */
export class Migrations {
  readonly #options: MigrationsOptions;
  readonly #notes: MigrationNotes;
  /** The migrations that libvirt has not ended yet. None of them rejects. */
  readonly #sending = new Map<VmId, Promise<unknown>>();
  /** Ends the copies of files that are in progress. */
  readonly #copying = new Map<VmId, AbortController>();
  readonly #inherited: Map<VmId, MigrationNote & Pick<InheritedMigration, "result">>;

  constructor(options: MigrationsOptions) {
    this.#options = options;
    this.#notes = new MigrationNotes(options.runDir);
    this.#inherited = new Map(this.#notes.readAll().map((note) => [note.vm, { ...note, result: "running" }]));
  }

  /** Resolves as soon as the target is complete and can use the storage, and the local instance can never run again. */
  async send(step: MigrateStep): Promise<void> {
    const { vm, disks } = step;
    const { storage, diskMoves } = this.#options;
    if (disks?.isStopped === true)
      return await diskMoves.whileUnchanged(vm, disks, () => this.#copyFiles(step));
    const [confirmed, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    this.#inherited.delete(vm);
    const sent = this.#send(step, confirmed.resolve, closed.resolve);
    this.#sending.set(
      vm,
      sent.catch(() => null).finally(() => this.#sending.delete(vm)),
    );
    try {
      await Promise.race([sent, confirmed.promise]);
    } catch (error) {
      this.#notes.delete(vm);
      throw error;
    }
    if (this.#mayLockOnCeph(vm)) await Promise.race([closed.promise, this.awaitEnd(vm)]);
    await storage.leave(vm);
  }

  /** QEMU gives an RBD image's lock back when it closes the image, for which its gate must still be open. */
  #mayLockOnCeph(vm: VmId): boolean {
    const xml = this.#definitionOf(vm);
    return xml === undefined || namesProtocol(xml, "rbd");
  }

  #definitionOf(vm: VmId): string | undefined {
    const record = this.#options.recordOf(vm);
    return record === null ? undefined : this.#options.definitions.peek(runningDefinition(record))?.xml;
  }

  #isInSharedMount(vm: VmId): boolean {
    const record = this.#options.recordOf(vm);
    const running = record === null ? undefined : this.#options.definitions.peek(runningDefinition(record));
    const disks = running?.parsed.disks ?? [];
    if (disks.some(({ kind }) => kind === "local")) return false;
    return disks.some(
      ({ kind, images }) => kind === "shared-mount" && images.some(({ storage }) => storage === undefined),
    );
  }

  /** Resolves once libvirt has removed the source of the VM's migration. */
  async awaitEnd(vm: VmId): Promise<void> {
    await this.#sending.get(vm);
  }

  /** Returns the migrations that an earlier incarnation began. */
  async inherited(): Promise<InheritedMigration[]> {
    const { hypervisor, storage } = this.#options;
    const follow = async (note: MigrationNote & Pick<InheritedMigration, "result">) => {
      const { vm, destination } = note;
      if (note.result !== "running") return;
      // The VM may have come back since, and must keep its storage.
      if (!samePlacement(this.#options.recordOf(vm)?.placement, note.placement)) return this.forget(vm);
      note.result = await hypervisor.inheritMigration(vm, this.#notes.resultFileOf(vm), destination);
      if (note.result === "completed") await storage.leave(vm);
      if (note.result === "failed") this.#notes.delete(vm);
    };
    await Promise.all([...this.#inherited.values()].map(follow));
    return [...this.#inherited.values()].map(({ destination: _own, ...migration }) => migration);
  }

  /** Call this when nothing is left of the VM here and its release is on disk, and before it comes back. */
  forget(vm: VmId): void {
    this.#inherited.delete(vm);
    this.#notes.delete(vm);
  }

  #addressOf(node: NodeId): string {
    const address = this.#options.addressOf(node);
    if (address !== null) return address;
    throw new QuorateError("NODE_UNKNOWN", `Node ${node} is not in the node list.`, "Name another node.");
  }

  async #copyFiles(step: MigrateStep): Promise<Copied> {
    if (step.disks === undefined) return { elapsedMs: 0, sentMib: 0 };
    const ended = new AbortController();
    this.#copying.set(step.vm, ended);
    try {
      return await this.#options.copies.send(step, step.disks, {
        address: this.#addressOf(step.to),
        bandwidthMibPerS: step.bandwidthMibPerS ?? this.#options.bandwidthMibPerS(),
        definition: this.#definitionOf(step.vm) ?? "",
        signal: ended.signal,
      });
    } finally {
      this.#copying.delete(step.vm);
    }
  }

  async #send(step: MigrateStep, onConfirmed: () => void, onClosed: () => void): Promise<void> {
    const { vm, to, placement, target, disks } = step;
    const bandwidthMibPerS = step.bandwidthMibPerS ?? this.#options.bandwidthMibPerS();
    const { hypervisor, tunnels, diskMoves } = this.#options;
    const address = this.#addressOf(to);
    await this.#options.processors.checkDeparture(vm, to);
    const copied = await this.#copyFiles(step);
    // Without a relay, anybody on the network could read and write the target's disks.
    const encryption =
      this.#options.isEncrypted() || disks !== undefined ? newMigrationRelay(address) : undefined;
    const mirrors = disks && { placement: target, connections: disks.images.length, bandwidthMibPerS };
    const tunnel = await tunnels.open(vm, to, encryption, this.#options.numberToAwait(vm), mirrors);
    const { disksRelay } = tunnel;
    const relay = tunnel.relay ?? undefined;
    const ended = new AbortController();
    void this.#poll(step, disksRelay, copied, ended.signal);
    try {
      const destination = { address, port: tunnel.port };
      this.#notes.add({ vm, placement, to, target, destination, disks });
      await hypervisor.migrate(vm, {
        ...destination,
        libvirtSocket: tunnel.path,
        user: relay?.user,
        loopback: relay && encryption?.loopback,
        definition: this.#definitionOf(vm),
        bandwidthMibPerS,
        disks:
          disks && disksRelay !== null
            ? { files: disks, port: disksRelay.port, check: () => diskMoves.checkDeparture(vm, disks) }
            : undefined,
        keepsUser: this.#isInSharedMount(vm),
        knowsErrorDefaults: hasSafeDefaults(this.#options.reportOf(to)),
        resultFile: this.#notes.resultFileOf(vm),
        onConfirmed: () => {
          ended.abort();
          onConfirmed();
        },
        onClosed,
        onUndefined: () => {
          const message = `libvirt's definition of ${vm} was removed here, because the VM was migrated to node ${to}.`;
          this.#options.logReason({ code: "VM_DEFINITION_TAKEN_OVER", message, facts: { vm } });
        },
      });
    } catch (error) {
      throw withRelayFailure(
        withRelayFailure(error, relay?.failure(), "memory"),
        disksRelay?.failure(),
        "disks",
      );
    } finally {
      ended.abort();
      await tunnel.close();
    }
  }

  async cancel(vm: VmId): Promise<void> {
    this.#copying.get(vm)?.abort();
    this.#options.tunnels.cancel(vm);
    await this.#options.hypervisor.cancelMigration(vm);
  }

  /**
   * Reports progress to the core. A failed poll is skipped, and the core cancels a migration that yields no samples.
   */
  async #poll(
    { vm, disks }: MigrateStep,
    disksRelay: Relay | null,
    copied: Copied,
    signal: AbortSignal,
  ): Promise<void> {
    const totalMib = disks === undefined ? 0 : dataMibOf(disks);
    while (await delay(POLL_MS, true, { signal }).catch(() => false)) {
      const progress = await this.#options.hypervisor.migrationProgress(vm).catch(() => null);
      if (progress === null || signal.aborted) continue;
      const sentMib = copied.sentMib + Math.round((disksRelay?.sentBytes() ?? 0) / 2 ** 20);
      this.#options.progressed(vm, {
        ...progress,
        elapsedMs: copied.elapsedMs + progress.elapsedMs,
        ...(progress.disks && { disks: { ...progress.disks, totalMib, sentMib } }),
      });
    }
  }
}
