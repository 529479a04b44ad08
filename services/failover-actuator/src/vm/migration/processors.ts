import {
  type NodeId,
  type Processor,
  processorDifference,
  QuorateError,
  quotedForShell,
  type VmId,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import { hostProcessor, type Hypervisor, needsSameProcessor } from "@quorate/host";
import type { Bus } from "@quorate/runtime";
import type { Definitions } from "../inventory/definitions.ts";

export interface ProcessorsOptions {
  readonly bus: Pick<Bus, "request" | "nodeId">;
  readonly hypervisor: Pick<Hypervisor, "live">;
  readonly definitions: Pick<Definitions, "peek" | "find">;
  reportOf(node: NodeId): VmReport | undefined;
}

/**
 * A host of a released version reports its processor only together with all of libvirt's definitions, which is slow.
 */
const DISCOVER_TIMEOUT_MS = 15_000;

/** Makes sure that a live-migrated guest can run on the other host's processor. */
export class Processors {
  readonly #options: ProcessorsOptions;
  /** Whether a definition gives the guest its host's processor. The XML is parsed once, not for each report. */
  readonly #usesHostCpu = new WeakMap<object, boolean>();
  readonly #processor = hostProcessor();
  #known: Processor | undefined;

  constructor(options: ProcessorsOptions) {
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

  /** Checks an outgoing migration by the live XML, because an older master does not compare processors. */
  async checkDeparture(vm: VmId, to: NodeId): Promise<void> {
    const [live] = await this.#options.hypervisor.live([vm]);
    if (live !== undefined && needsSameProcessor(live.xml))
      refuseUnlike(vm, to, await this.#processor, await this.#processorOf(vm, to));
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

export function runsWith({ started, definition }: VmRecord): string {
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
