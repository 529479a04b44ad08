import { setTimeout } from "node:timers/promises";
import { type ClusterConfig, QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { type HandOver } from "@quorate/runtime";
import { PROBE_EVERY_MS, PortProbe } from "./port-probe.ts";
import type { ResponseLog } from "./response-log.ts";

/**
 * The port to probe if no service is configured. The host refuses the connection, which shows that the address is up.
 */
const ANY_PORT = 9;
const POLL_MS = 20;
const FIRST_ANSWERS_MS = 500;
/** How long to wait for a response, in addition to the managed service's start timeout. */
const ANSWER_LIMIT_MS = 10_000;

/** Probes the cluster addresses like a client during a drill, and measures their downtime. */
export class DrillMonitor {
  readonly #probes: readonly PortProbe[];
  readonly #config: ClusterConfig;
  /** The addresses and services that responded before the drill, and so must respond again after it. */
  #expected: readonly ResponseLog[] = [];

  constructor(config: ClusterConfig) {
    this.#config = config;
    this.#probes = config.clusterIps.map(
      ({ address }) => new PortProbe(address, config.ihttpdPorts[0] ?? ANY_PORT),
    );
  }

  /** The resolution of the measurements. */
  get finestMs(): number {
    return PROBE_EVERY_MS + Math.max(0, ...this.#probes.map((probe) => probe.maxTimerDelayMs));
  }

  /** Records what responds before the drill. Throws QuorateError if an address does not respond. */
  async begin(): Promise<void> {
    await setTimeout(FIRST_ANSWERS_MS);
    const isHeard = (one: ResponseLog) => one.hasAnsweredSince(0);
    const unreachable = this.#probes.find(({ address }) => !isHeard(address));
    if (unreachable !== undefined)
      throw new QuorateError(
        "REQUEST_TIMEOUT",
        `${unreachable.host} does not answer this host on port ${unreachable.port}, so nothing could be measured. Nothing was done.`,
        "Open that port in the firewall, or run this command on another host. If the service answers nobody: quorate status",
      );
    this.#expected = this.#probes.flatMap(({ address, service }) => [address, service]).filter(isHeard);
  }

  /** Measures one failover. `act` causes it, and resolves when another node is master. */
  async measure(act: () => Promise<unknown>): Promise<Pick<HandOver, "tookMs" | "isBack" | "away">> {
    const fromMs = performance.now();
    await act();
    const takenOverMs = performance.now();
    const isBack = await this.#isBackSince(takenOverMs);
    const toMs = performance.now();
    const away = this.#probes.map(({ host, port, address, service }) => ({
      address: host,
      addressMs: address.longestMs(fromMs, toMs),
      port,
      serviceMs: service.longestMs(fromMs, toMs),
    }));
    return { tookMs: Math.round(takenOverMs - fromMs), isBack, away };
  }

  stop(): void {
    for (const probe of this.#probes) probe.stop();
  }

  /** Waits until everything expected has responded after `sinceMs`. Returns false on timeout. */
  async #isBackSince(sinceMs: number): Promise<boolean> {
    const service = this.#config.managedService;
    const limitMs = ANSWER_LIMIT_MS + (service.kind === "none" ? 0 : service.startTimeoutMs);
    const haveAnswered = () => this.#expected.every((one) => one.hasAnsweredSince(sinceMs));
    const leftMs = sinceMs + limitMs - performance.now();
    return (await poll(haveAnswered, { everyMs: POLL_MS, limitMs: leftMs })) !== null;
  }
}
