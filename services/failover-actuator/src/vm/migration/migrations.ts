import { setTimeout as delay } from "node:timers/promises";
import {
  MIGRATION_PORTS,
  type MigrationProgress,
  type NodeId,
  type Processor,
  processorDifference,
  QuorateError,
  type Reason,
  quotedForShell,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { VmStep } from "@quorate/core-vm";
import { hostProcessor, type Hypervisor, needsSameProcessor } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import type { Definitions } from "../inventory/definitions.ts";
import { newMigrationRelay } from "./relay.ts";
import type { MigrationTunnels } from "./tunnel.ts";

export interface MigrationsOptions {
  readonly bus: Pick<Bus, "request" | "nodeId">;
  readonly hypervisor: Hypervisor;
  readonly definitions: Pick<Definitions, "peek" | "find">;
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
/**
 * A host of a released version reports its processor only together with all of libvirt's definitions, which is slow.
 */
const DISCOVER_TIMEOUT_MS = 15_000;

/** Carries out this host's part of live migrations, and makes sure that the guest can run on the other host's processor. */
export class Migrations {
  readonly #options: MigrationsOptions;
  /** Whether a definition gives the guest its host's processor. The XML is parsed once, not for each report. */
  readonly #usesHostCpu = new WeakMap<object, boolean>();
  readonly #processor = hostProcessor();
  #known: Processor | undefined;

  constructor(options: MigrationsOptions) {
    this.#options = options;
    void this.#processor.then((processor) => (this.#known = processor));
  }

  /** The report fields that a master needs to choose a target with a compatible processor. */
  reported({ records }: Pick<VmReport, "records">): Pick<VmReport, "processor" | "hostCpuVms"> {
    if (this.#known === undefined) return {};
    const hostCpuVms = records.flatMap((record) => {
      const definition =
        record.released === null ? this.#options.definitions.peek(runsWith(record)) : undefined;
      return definition !== undefined && this.#needsHostCpu(definition) ? [record.vm] : [];
    });
    return { processor: this.#known, ...(hostCpuVms.length === 0 ? {} : { hostCpuVms }) };
  }

  /** Migrates a VM away. It compares the processors too, based on the live XML, because an older master does not. */
  async send({ vm, to, bandwidthMibPerS }: VmStep & { kind: "migrate-copy" }): Promise<void> {
    const { hypervisor, tunnels } = this.#options;
    const target = this.#options.targetOf(to);
    if (target === null)
      throw new QuorateError("NODE_UNKNOWN", `Node ${to} is not in the node list.`, "Name another node.");
    const [live] = await hypervisor.live([vm]);
    if (live !== undefined && needsSameProcessor(live.xml))
      refuseUnlike(vm, to, await this.#processor, await this.#processorOf(vm, to));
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

  /** Checks an incoming migration. A source of a released version does not compare processors, so the target does. */
  async checkArrival(record: VmRecord, from: NodeId): Promise<void> {
    if (this.#options.reportOf(from)?.processor !== undefined) return;
    if (!this.#needsHostCpu(await this.#options.definitions.find(runsWith(record), [from]))) return;
    refuseUnlike(
      record.vm,
      this.#options.bus.nodeId,
      await this.#processorOf(record.vm, from),
      await this.#processor,
    );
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

  #needsHostCpu(definition: { readonly xml: string }): boolean {
    let needs = this.#usesHostCpu.get(definition);
    if (needs === undefined) {
      needs = /host-passthrough|maximum/.test(definition.xml) && needsSameProcessor(definition.xml);
      this.#usesHostCpu.set(definition, needs);
    }
    return needs;
  }

  async #processorOf(vm: VmId, node: NodeId): Promise<Processor> {
    const { bus, reportOf } = this.#options;
    const reported = reportOf(node)?.processor;
    if (reported !== undefined) return reported;
    const answer = await bus
      .request("failover-actuator", "machine-discover", node, {}, DISCOVER_TIMEOUT_MS)
      .catch(() => null);
    if (answer?.processor !== undefined) return { name: answer.processor };
    throw new QuorateError(
      "MIGRATION_REFUSED",
      `${usesHostCpu(vm)}, and node ${node} does not say which processor it has.`,
      `Upgrade Quorate on node ${node}. ${restartHint(vm)}`,
    );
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

function runsWith({ started, definition }: VmRecord): string {
  return started?.definition ?? definition;
}

function refuseUnlike(vm: VmId, to: NodeId, source: Processor, target: Processor): void {
  const difference = processorDifference(source, target);
  if (difference === null) return;
  throw new QuorateError(
    "MIGRATION_REFUSED",
    `${usesHostCpu(vm)}, and node ${to} ${difference}.`,
    restartHint(vm),
  );
}

function usesHostCpu(vm: VmId): string {
  return `${vm} uses its host's CPU model directly (host-passthrough or maximum)`;
}

function restartHint(vm: VmId): string {
  return `To move it by a restart: quorate vm policy ${quotedForShell(vm)} --move live-or-restart`;
}
