import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import type { WitnessConfig } from "@quorate/contracts";
import { monotonicUs } from "@quorate/runtime";

/**
 * A host's socket to the witness. It uses any route and an ephemeral port, so that no firewall port has to be opened
 * for the answers. A socket that fails is reopened with the next heartbeat.
 */
export class WitnessLink {
  readonly #onDatagram: (datagram: Buffer, receivedAtUs: number) => void;
  #witness: WitnessConfig | undefined;
  #socket: Socket | null = null;
  #isClosed = false;

  constructor(
    witness: WitnessConfig | undefined,
    onDatagram: (datagram: Buffer, receivedAtUs: number) => void,
  ) {
    this.#witness = witness;
    this.#onDatagram = onDatagram;
  }

  get witness(): WitnessConfig | undefined {
    return this.#witness;
  }

  configure(witness: WitnessConfig | undefined): void {
    if (witness?.address !== this.#witness?.address) this.#drop(this.#socket);
    this.#witness = witness;
  }

  send(datagram: Buffer): void {
    const { address, port } = this.#witness ?? {};
    if (address === undefined || port === undefined || this.#isClosed) return;
    const socket = this.#socket ?? this.#open(address);
    socket.send(datagram, port, address, (error) => {
      if (error !== null) this.#drop(socket);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#drop(this.#socket);
  }

  #open(address: string): Socket {
    const family = isIPv6(address) ? 6 : 4;
    // Names are never resolved, because the configuration holds an address.
    const socket = createSocket({
      type: family === 6 ? "udp6" : "udp4",
      lookup: (host, _options, callback) => callback(null, host, family),
    });
    socket.on("message", (datagram) => this.#onDatagram(datagram, monotonicUs()));
    socket.on("error", () => this.#drop(socket));
    this.#socket = socket;
    return socket;
  }

  #drop(socket: Socket | null): void {
    if (socket === null || socket !== this.#socket) return;
    this.#socket = null;
    socket.close();
  }
}
