/** Tries a TCP connection like DRBD's. Its port has IPsec policies from the start, so it passes only encrypted. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { ENCRYPTION_PROBE_PORT } from "@quorate/contracts";

/** Several full segments even of jumbo frames, because IPsec makes each packet longer. */
const PROBE_BYTES = 32_768;
const PROBE_TIMEOUT_MS = 5000;

export class EncryptionProbe {
  #listener: { address: string; server: Server } | undefined;

  /** Answers the peers' probes from now on. It rejects if the port is taken. */
  async listen(address: string): Promise<void> {
    if (this.#listener?.address === address) return;
    this.close();
    const server = createServer((socket) => void bounded(socket).pipe(socket)).unref();
    server.maxConnections = 64;
    await once(server.listen(ENCRYPTION_PROBE_PORT, address), "listening");
    // A failed `accept` only fails that probe.
    server.on("error", () => undefined);
    this.#listener = { address, server };
  }

  passes(ownAddress: string, peerAddress: string): Promise<boolean> {
    const socket = bounded(
      connect({ host: peerAddress, port: ENCRYPTION_PROBE_PORT, localAddress: ownAddress }),
    );
    socket.resume().end(Buffer.alloc(PROBE_BYTES));
    return new Promise((resolve) => socket.on("close", () => resolve(socket.bytesRead === PROBE_BYTES)));
  }

  close(): void {
    this.#listener?.server.close();
    this.#listener = undefined;
  }
}

/** An error ends in "close" too. */
function bounded(socket: Socket): Socket {
  const timer = setTimeout(() => socket.destroy(), PROBE_TIMEOUT_MS).unref();
  return socket.on("error", () => undefined).on("close", () => clearTimeout(timer));
}
