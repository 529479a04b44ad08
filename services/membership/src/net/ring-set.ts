import type { ClusterConfig, NodeId } from "@quorate/contracts";
import { serialQueue } from "@quorate/contracts/jobs";
import { isSameJson, QuorateError } from "@quorate/contracts";
import type { Observed } from "@quorate/core-membership";
import { allAddresses, type HostAddress, type Logger } from "@quorate/runtime";
import { chooseBinding, sameBinding } from "./bind-rule.ts";
import { hostAddresses, sameAddress } from "./interfaces.ts";
import { ProbeSet } from "./probe-set.ts";
import { RingSocket } from "./ring-socket.ts";

export interface RingProblem {
  readonly ring: number;
  readonly code: "ADDRESS_MISSING" | "PORT_TAKEN";
  readonly message: string;
  readonly hint: string;
}

export interface RingSetOptions {
  readonly self: NodeId;
  readonly logger: Logger;
  onDatagram(datagram: Buffer, ring: number, receivedAtUs: number): void;
  onProbe(datagram: Buffer, device: string, receivedAtUs: number): void;
  /** Called when the open rings, their interfaces, the probe sockets or the problems have changed. */
  onChange(): void;
  /** Replaces the host's addresses in tests. */
  readonly addresses?: () => HostAddress[];
}

const RETRY_MS = 1000;
/**
 * How long the list of all addresses is cached. Listing those of interfaces without carrier runs an external program.
 */
const ADDRESS_CACHE_MS = 10_000;

/**
 * Keeps one set of sockets for each configured ring. The open sockets are reconciled with the configuration every
 * second and on every change. An address that disappears degrades its ring, but never ends the process.
 */
export class RingSet {
  readonly #options: RingSetOptions;
  readonly #open = new Map<number, RingSocket>();
  readonly #problems = new Map<number, RingProblem>();
  readonly #probes: ProbeSet;
  #config: ClusterConfig;
  #bridges: readonly string[] = [];
  #timer: NodeJS.Timeout | undefined;
  readonly #enqueue = serialQueue();
  #closed = false;
  #lastReported = "";
  #sendErrors = 0;
  #reopened = 0;
  /** The cached list of all addresses. `key` identifies the wanted addresses and those with carrier at that time. */
  #seen: { key: string; hosts: readonly HostAddress[]; untilMs: number } = { key: "", hosts: [], untilMs: 0 };
  /** The inputs of the last reconciliation, if it left nothing to retry. */
  #settled: unknown = null;

  constructor(config: ClusterConfig, options: RingSetOptions) {
    this.#config = config;
    this.#options = options;
    this.#probes = new ProbeSet({ logger: options.logger, onDatagram: options.onProbe });
  }

  /** Resolves after the first attempt, whether or not it succeeded. */
  async start(): Promise<void> {
    this.#timer = setInterval(() => void this.reconcile(), RETRY_MS);
    await this.reconcile();
  }

  configure(config: ClusterConfig, bridges: readonly string[]): void {
    this.#config = config;
    this.#bridges = bridges;
    void this.reconcile();
  }

  get rings(): number[] {
    return [...this.#open.keys()].sort((left, right) => left - right);
  }

  get problems(): RingProblem[] {
    return [...this.#problems.values()].sort((left, right) => left.ring - right.ring);
  }

  /** How this host observes each network, rings first and then probes. */
  get observes(): Observed[] {
    const rings = this.rings.flatMap((ring) => {
      const device = this.#open.get(ring)?.binding.interfaceName;
      return device === undefined ? [] : [{ ring, device }];
    });
    return [...rings, ...this.#probes.observes];
  }

  get counters(): Record<string, number> {
    return { send_errors: this.#sendErrors, sockets_opened: this.#reopened };
  }

  /**
   * Sends each peer its datagram. If all peers get the same one, it goes to the ring's multicast group where there is
   * one.
   */
  send(ring: number, datagramFor: (node: NodeId) => Buffer | null): void {
    const socket = this.#open.get(ring);
    if (socket === undefined) return;
    const addresses = new Map<Buffer, string[]>();
    for (const node of this.#config.nodes) {
      const address = node.addresses[ring];
      if (node.id === this.#options.self || address === undefined) continue;
      const datagram = datagramFor(node.id);
      if (datagram !== null) addresses.set(datagram, [...(addresses.get(datagram) ?? []), address]);
    }
    for (const [datagram, each] of addresses) {
      if (addresses.size === 1) socket.send(datagram, each);
      else socket.sendTo(datagram, each);
    }
  }

  probe(device: string, datagram: Buffer, addresses: readonly string[]): void {
    this.#probes.send(device, datagram, addresses);
  }

  /** Reconciles the sockets. Calls run one at a time. */
  reconcile(): Promise<void> {
    return this.#enqueue(() => this.#reconcile());
  }

  close(): void {
    this.#closed = true;
    clearInterval(this.#timer);
    for (const socket of this.#open.values()) socket.close();
    this.#open.clear();
    this.#probes.close();
  }

  async #reconcile(): Promise<void> {
    if (this.#closed) return;
    const config = this.#config;
    const own = config.nodes.find((node) => node.id === this.#options.self)?.addresses ?? [];
    const hosts = this.#options.addresses?.() ?? (await this.#addressesWith(own));
    const bridges = this.#bridges;
    const given = { config, bridges, hosts };
    if (isSameJson(this.#settled, [given, this.observes])) return;
    const wanted = new Set(config.rings.map((ring) => ring.ring));
    for (const ring of [...this.#open.keys(), ...this.#problems.keys()]) {
      if (!wanted.has(ring)) this.#closeOne(ring);
    }
    for (const ring of config.rings) {
      if (own[ring.ring] === undefined) this.#closeOne(ring.ring);
      else await this.#reconcileRing(config, ring.ring, hosts);
    }
    const covered = [...this.#open.values()].map(({ binding }) => binding.interfaceName);
    const areOpen = await this.#probes.reconcile(config, covered, hosts, bridges);
    this.#settled = areOpen && this.#problems.size === 0 ? [given, this.observes] : null;
    if (this.#closed) this.#probes.close();
    this.#reportChanges();
  }

  /**
   * The host's addresses, including those of interfaces without carrier if a wanted one is missing. A ring whose cable
   * is unplugged thus keeps its sockets, and works again with the first frame. The full list is cached for some
   * seconds, because a node behind NAT never finds its wanted address.
   */
  async #addressesWith(wanted: readonly string[]): Promise<readonly HostAddress[]> {
    const ready = hostAddresses();
    if (wanted.every((address) => ready.some((host) => sameAddress(host.address, address)))) return ready;
    const key = JSON.stringify([wanted, ready]);
    const nowMs = performance.now();
    if (this.#seen.key !== key || nowMs > this.#seen.untilMs) {
      const hosts = await allAddresses().catch(() => null);
      if (hosts === null) return ready;
      this.#seen = { key, hosts, untilMs: nowMs + ADDRESS_CACHE_MS };
    }
    return this.#seen.hosts;
  }

  #closeOne(ring: number): void {
    this.#open.get(ring)?.close();
    this.#open.delete(ring);
    this.#problems.delete(ring);
  }

  async #reconcileRing(config: ClusterConfig, ring: number, hosts: readonly HostAddress[]): Promise<void> {
    const settings = config.rings.find((candidate) => candidate.ring === ring);
    if (settings === undefined) return;
    const choice = chooseBinding(config, this.#options.self, settings, hosts);
    const current = this.#open.get(ring);
    if (!choice.ok) {
      this.#closeOne(ring);
      this.#problems.set(ring, { ring, code: "ADDRESS_MISSING", message: choice.message, hint: choice.hint });
      return;
    }
    if (current !== undefined && sameBinding(current.binding, choice.binding)) return;
    this.#closeOne(ring);
    try {
      const socket = await RingSocket.open(choice.binding, {
        onDatagram: (datagram, receivedAtUs) => this.#options.onDatagram(datagram, ring, receivedAtUs),
        onBroken: (error) => this.#broken(ring, error),
        onSendError: () => {
          this.#sendErrors += 1;
        },
      });
      if (this.#closed) return socket.close();
      this.#open.set(ring, socket);
      this.#reopened += 1;
      this.#options.logger.info({ ...choice.binding }, `ring ${ring} is up`);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const code = error.code === "PORT_TAKEN" ? "PORT_TAKEN" : "ADDRESS_MISSING";
      this.#problems.set(ring, { ring, code, message: error.message, hint: error.hint });
    }
  }

  #broken(ring: number, error: Error): void {
    this.#open.delete(ring);
    this.#settled = null;
    this.#options.logger.warn({ ring, error: error.message }, "a ring's socket broke; it is opened anew");
    void this.reconcile();
  }

  /** Logs the problems and calls `onChange`, but only when something has changed. */
  #reportChanges(): void {
    const problems = this.problems;
    const summary = JSON.stringify([problems, this.observes]);
    if (summary === this.#lastReported) return;
    this.#lastReported = summary;
    for (const { ring, code, message, hint } of problems) {
      this.#options.logger.error({ ring, code, hint }, message);
    }
    this.#options.onChange();
  }
}
