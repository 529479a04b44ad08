import type { ClusterConfig } from "@quorate/contracts";
import type { Observed } from "@quorate/core-membership";
import { QuorateError } from "@quorate/contracts";
import type { HostAddress, Logger } from "@quorate/runtime";
import type { Binding } from "./bind-rule.ts";
import { sameAddress } from "./interfaces.ts";
import { RingSocket } from "./ring-socket.ts";
import { PROBE_RING } from "../wire/envelope.ts";

export interface ProbeSetOptions {
  readonly logger: Logger;
  onDatagram(datagram: Buffer, device: string, receivedAtUs: number): void;
}

/**
 * Keeps one socket for each watched network whose interface carries no ring. It binds the link-local address if there
 * is one, because that exists without being configured, and traffic to it always uses this interface.
 */
export class ProbeSet {
  readonly #options: ProbeSetOptions;
  readonly #open = new Map<string, RingSocket>();

  constructor(options: ProbeSetOptions) {
    this.#options = options;
  }

  /** The addresses at which this host receives probes. */
  get observes(): Observed[] {
    return [...this.#open]
      .map(([device, { binding }]) => ({ device, address: withoutZone(binding.address) }))
      .sort((left, right) => (left.device < right.device ? -1 : 1));
  }

  send(device: string, datagram: Buffer, addresses: readonly string[]): void {
    const socket = this.#open.get(device);
    if (socket === undefined) return;
    const { family } = socket.binding;
    const fitting = addresses.filter((address) => address.includes(":") === (family === 6));
    socket.send(
      datagram,
      fitting.map((address) => withZone(address, device)),
    );
  }

  /**
   * Opens and closes sockets to match the configuration. `covered` lists the interfaces that carry a ring. An interface
   * that lost its address with its carrier keeps its socket. Returns false if a socket could not be opened.
   */
  async reconcile(
    config: ClusterConfig,
    covered: readonly string[],
    hosts: readonly HostAddress[],
    bridges: readonly string[] = [],
  ): Promise<boolean> {
    const wanted = new Set([...config.clusterIps.map(({ device }) => device), ...bridges]);
    for (const device of covered) wanted.delete(device);
    for (const device of this.#open.keys()) if (!wanted.has(device)) this.#closeOne(device);
    let areOpen = true;
    for (const device of wanted) if (!(await this.#reconcileOne(config, device, hosts))) areOpen = false;
    return areOpen;
  }

  close(): void {
    for (const device of [...this.#open.keys()]) this.#closeOne(device);
  }

  #closeOne(device: string): void {
    this.#open.get(device)?.close();
    this.#open.delete(device);
  }

  async #reconcileOne(
    config: ClusterConfig,
    device: string,
    hosts: readonly HostAddress[],
  ): Promise<boolean> {
    const binding = probeBinding(config, device, hosts);
    const current = this.#open.get(device);
    if (binding === null || current?.binding.address === binding.address) return true;
    this.#closeOne(device);
    try {
      const socket = await RingSocket.open(binding, {
        onDatagram: (datagram, receivedAtUs) => this.#options.onDatagram(datagram, device, receivedAtUs),
        onBroken: () => this.#open.delete(device),
        // An unreachable peer is what probes are meant to detect, so a failed send is not an error.
        onSendError: () => {},
      });
      this.#open.set(device, socket);
      this.#options.logger.info({ device, address: binding.address }, "probes are heard on this network");
      return true;
    } catch (error) {
      // A new address cannot be bound for a moment. The bind is retried every second.
      if (!(error instanceof QuorateError)) throw error;
      this.#options.logger.debug({ device, code: error.code }, error.message);
      return false;
    }
  }
}

/** The address at which an interface receives probes. Null while it has none other than a cluster address. */
export function probeBinding(
  config: ClusterConfig,
  device: string,
  hosts: readonly HostAddress[],
): Binding | null {
  const own = hosts.filter(
    ({ interfaceName, address }) =>
      interfaceName === device && !config.clusterIps.some((vip) => sameAddress(vip.address, address)),
  );
  const chosen = own.find(({ address }) => isLinkLocal(address)) ?? own[0];
  const [ring] = config.rings;
  if (chosen === undefined || ring === undefined) return null;
  return {
    ring: PROBE_RING,
    family: chosen.family,
    address: withZone(chosen.address, device),
    interfaceName: device,
    port: ring.mcastport,
    ttl: 1,
    group: null,
  };
}

function isLinkLocal(address: string): boolean {
  return /^fe[89ab]/i.test(address);
}

/** A link-local address is usable only together with its interface. */
function withZone(address: string, device: string): string {
  return isLinkLocal(address) && !address.includes("%") ? `${address}%${device}` : address;
}

function withoutZone(address: string): string {
  return address.split("%")[0] ?? address;
}
