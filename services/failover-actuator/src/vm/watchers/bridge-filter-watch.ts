import { type Problem, QuorateError } from "@quorate/contracts";
import type { BridgeDrop, BridgeFilter } from "@quorate/host";

const POLL_MS = 10_000;

const REMEDY =
  "Let bridged traffic bypass the filter: echo br_netfilter > /etc/modules-load.d/bridged-vms.conf; " +
  "printf 'net.bridge.bridge-nf-call-%s = 0\\n' iptables ip6tables > /etc/sysctl.d/bridged-vms.conf; " +
  "sysctl -p /etc/sysctl.d/bridged-vms.conf";

export interface BridgeFilterWatchOptions {
  readonly filter: BridgeFilter;
  /** The bridges that managed VMs use. */
  devices(): readonly string[];
  /** Called when `problems` has changed. */
  changed(problems: readonly Problem[]): void;
  failed(error: QuorateError): void;
}

/**
 * Polls the host's packet filter for rules that cut bridged VMs off the network, as Docker's defaults do. The probes between
 * hosts do not notice that, because they end at the bridge's own address.
 */
export class BridgeFilterWatch {
  readonly #options: BridgeFilterWatchOptions;
  readonly #timer = setInterval(() => void this.#poll(), POLL_MS).unref();
  #problems: readonly Problem[] = [];
  #lastFailure: string | null = null;

  constructor(options: BridgeFilterWatchOptions) {
    this.#options = options;
  }

  get problems(): readonly Problem[] {
    return this.#problems;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #poll(): Promise<void> {
    const { filter, devices, changed, failed } = this.#options;
    try {
      const problems = (await filter(devices())).map(problemOf);
      this.#lastFailure = null;
      if (JSON.stringify(problems) === JSON.stringify(this.#problems)) return;
      this.#problems = problems;
      changed(problems);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.message !== this.#lastFailure) failed(error);
      this.#lastFailure = error.message;
    }
  }
}

function problemOf({ bridges, chain }: BridgeDrop): Problem {
  return {
    code: "BRIDGE_FILTERED",
    message: `This host's packet filter drops bridged IPv4 traffic on ${bridges.join(", ")} (chain ${chain}), so VMs there have no network. Docker sets it up that way by default.`,
    facts: { chain, remedy: REMEDY },
  };
}
