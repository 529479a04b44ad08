import { setTimeout as delay } from "node:timers/promises";
import {
  MIGRATION_PORTS,
  type MigrationProgress,
  type NodeId,
  QuorateError,
  type Reason,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { VmStep } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";
import { type Processors, runsWith } from "./processors.ts";
import { newMigrationRelay } from "./relay.ts";
import type { MigrationTunnels } from "./tunnel.ts";

export interface MigrationsOptions {
  readonly hypervisor: Hypervisor;
  readonly definitions: Pick<Definitions, "peek">;
  readonly processors: Pick<Processors, "checkDeparture">;
  readonly tunnels: Pick<MigrationTunnels, "open" | "cancel">;
  /**
   * The address at which another node receives migrations, and the port of its libvirtd if it runs an older version.
   */
  targetOf(node: NodeId): { address: string; port: number } | null;
  reportOf(node: NodeId): VmReport | undefined;
  /** This host's own record of a VM. */
  recordOf(vm: VmId): VmRecord | null;
  /** The value of `machines.migration_bandwidth`. */
  bandwidthMibPerS(): number | undefined;
  isEncrypted(): boolean;
  logReason(reason: Reason): void;
  progressed(vm: VmId, progress: MigrationProgress): void;
}

const POLL_MS = 1000;

/** Carries out this host's part of live migrations. */
export class Migrations {
  readonly #options: MigrationsOptions;

  constructor(options: MigrationsOptions) {
    this.#options = options;
  }

  async send({ vm, to, bandwidthMibPerS }: VmStep & { kind: "migrate-copy" }): Promise<void> {
    const { hypervisor, tunnels } = this.#options;
    const target = this.#options.targetOf(to);
    if (target === null)
      throw new QuorateError("NODE_UNKNOWN", `Node ${to} is not in the node list.`, "Name another node.");
    await this.#options.processors.checkDeparture(vm, to);
    const encryption = this.#options.isEncrypted() ? newMigrationRelay(target.address) : undefined;
    const tunnel = await tunnels.open(vm, to, encryption);
    const relay = tunnel?.relay ?? undefined;
    const ended = new AbortController();
    void this.#poll(vm, ended.signal);
    try {
      // A target that is only out of reach must not be taken for an older version.
      const report = this.#options.reportOf(to);
      if (
        encryption &&
        !relay &&
        (report === undefined || report.features?.includes("migration-relay") === true)
      )
        throw new QuorateError("MIGRATION_REFUSED", `Node ${to} does not answer.`, "Try again.");
      const limit = bandwidthMibPerS ?? this.#options.bandwidthMibPerS();
      const copiesBootFiles = this.#options.reportOf(to)?.features?.includes("boot-file-copies") === true;
      const record = this.#options.recordOf(vm);
      await hypervisor.migrate(vm, {
        ...target,
        definition: record === null ? undefined : this.#options.definitions.peek(runsWith(record))?.xml,
        socket: tunnel?.path ?? null,
        relay: encryption && relay && { loopback: encryption.loopback, port: relay.port },
        bandwidthMibPerS: limit,
        copiesBootFiles,
        onUndefined: () => {
          const message = `libvirt's definition of ${vm} was removed here, because the VM was migrated to node ${to}.`;
          this.#options.logReason({ code: "VM_DEFINITION_TAKEN_OVER", message, facts: { vm } });
        },
      });
    } catch (error) {
      throw withRelayFailure(error, relay?.failure() ?? "");
    } finally {
      ended.abort();
      await tunnel?.close();
    }
  }

  async cancel(vm: VmId): Promise<void> {
    this.#options.tunnels.cancel(vm);
    await this.#options.hypervisor.cancelMigration(vm);
  }

  /**
   * Reports progress to the core. A failed poll is skipped, and the core cancels a migration that yields no samples.
   */
  async #poll(vm: VmId, signal: AbortSignal): Promise<void> {
    while (await delay(POLL_MS, true, { signal }).catch(() => false)) {
      const progress = await this.#options.hypervisor.migrationProgress(vm).catch(() => null);
      if (progress !== null && !signal.aborted) this.#options.progressed(vm, progress);
    }
  }
}

/** libvirt only sees that its connection on loopback has broken, not that the relay could not make its own. */
function withRelayFailure(error: unknown, failure: string): unknown {
  if (!(error instanceof QuorateError) || !/^(connect|no answer) /.test(failure)) return error;
  const hint = `Open TCP ${MIGRATION_PORTS.first} to ${MIGRATION_PORTS.last} between the hosts. See: quorate check`;
  return new QuorateError(error.code, `The guest's memory could not be sent: ${failure}.`, hint, {
    cause: error,
  });
}
