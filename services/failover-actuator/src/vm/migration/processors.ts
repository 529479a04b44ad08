import {
  type InstanceState,
  type NodeId,
  type Processor,
  processorDifference,
  QuorateError,
  quotedForShell,
  runningDefinition,
  type VmId,
  type VmReport,
} from "@quorate/contracts";
import { hostProcessor, type Hypervisor, needsSameProcessor, usesHostModel } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";
import { GuestFlags } from "./guest-flags.ts";

export interface ProcessorsOptions {
  readonly hypervisor: Pick<Hypervisor, "live" | "resources">;
  readonly definitions: Pick<Definitions, "peek">;
  reports(): Readonly<Record<NodeId, VmReport | undefined>>;
  logFailure(error: unknown): void;
}

type CpuMode = "unchanged" | "host-model" | "named";

/** In these states libvirt has fixed the instance's CPU. */
const HAS_CPU: readonly InstanceState[] = ["running", "paused", "migrating"];

/** Makes sure that a live-migrated guest can run on the other host's processor. */
export class Processors {
  readonly #options: ProcessorsOptions;
  /** How a definition's CPU depends on the host's. The XML is parsed once, not for each report. */
  readonly #modes = new WeakMap<object, CpuMode>();
  readonly #processor = hostProcessor();
  readonly #guestFlags: GuestFlags;
  #known: Processor | undefined;

  constructor(options: ProcessorsOptions) {
    this.#options = options;
    this.#guestFlags = new GuestFlags(options.hypervisor, (error) => options.logFailure(error));
    void this.#processor.then((processor) => (this.#known = processor));
  }

  /** The report fields that a master needs to choose a target with a compatible processor. */
  reported({
    records,
    copies,
    memoryMib,
  }: Pick<VmReport, "records" | "copies" | "memoryMib">): Pick<
    VmReport,
    "processor" | "hostCpuVms" | "hostModels"
  > {
    if (this.#known === undefined) return {};
    const { definitions } = this.#options;
    const vmsWith = (mode: CpuMode) =>
      records.flatMap((record) => {
        const definition = record.released === null ? definitions.peek(runningDefinition(record)) : undefined;
        return definition !== undefined && this.#modeOf(definition) === mode ? record.vm : [];
      });
    const running = new Set(copies.flatMap(({ vm, state }) => (HAS_CPU.includes(state) ? vm : [])));
    // A host has no capacity until its libvirt has answered, and one without libvirt never has.
    if (memoryMib > 0)
      this.#guestFlags.follow(new Set(vmsWith("host-model").filter((vm) => running.has(vm))));
    const [hostCpuVms, { hostModels }] = [vmsWith("unchanged"), this.#guestFlags];
    return {
      processor: this.#withGuestFlags(this.#known),
      ...(hostCpuVms.length === 0 ? {} : { hostCpuVms }),
      ...(hostModels.length === 0 ? {} : { hostModels }),
    };
  }

  /** Checks an outgoing migration by the live XML, because the master may have ordered it before it knew both processors. */
  async checkDeparture(vm: VmId, to: NodeId): Promise<void> {
    const [live] = await this.#options.hypervisor.live([vm]);
    if (live !== undefined && needsSameProcessor(live.xml))
      refuseUnlike(vm, to, this.#withGuestFlags(await this.#processor), this.#processorOf(vm, to));
  }

  #modeOf(definition: { readonly xml: string }): CpuMode {
    let mode = this.#modes.get(definition);
    if (mode === undefined) {
      const { xml } = definition;
      mode = needsSameProcessor(xml) ? "unchanged" : usesHostModel(xml) ? "host-model" : "named";
      this.#modes.set(definition, mode);
    }
    return mode;
  }

  #withGuestFlags(processor: Processor): Processor {
    const guestFlags = this.#guestFlags.ofHost;
    return guestFlags === null ? processor : { ...processor, guestFlags };
  }

  #processorOf(vm: VmId, node: NodeId): Processor {
    const reported = this.#options.reports()[node]?.processor;
    if (reported !== undefined) return reported;
    throw new QuorateError(
      "MIGRATION_REFUSED",
      `${usesHostCpu(vm)}, and node ${node} has not reported its processor yet.`,
      "Try again in a few seconds.",
    );
  }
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
