import { connect, type Socket } from "node:net";
import {
  type ConnectionOptions,
  type NatsConnection,
  NatsConnectionImpl,
  type Server,
  setTransportFactory,
  type Transport,
} from "nats";
import { QUORATE_VERSION } from "../version.ts";

const READ_BYTES = 64 * 1024;

type Read = IteratorResult<Uint8Array, undefined>;
const END: Read = { done: true, value: undefined };

/** Replaces the NATS client's `connect` for a server on this host. It connects by IP address, without TLS. */
export function connectOverLoopback(options: ConnectionOptions): Promise<NatsConnection> {
  setTransportFactory({ factory: () => new LoopbackTransport() });
  return NatsConnectionImpl.connect(options);
}

/**
 * A minimal transport that passes what it reads directly to the client's parser. The client's own transport loads TLS
 * and the resolver, and passes each message through a readable stream, a generator and several promises.
 */
class LoopbackTransport implements Transport {
  readonly lang = "quorate";
  readonly version = QUORATE_VERSION;
  isClosed = false;
  closeError?: Error;
  readonly #closed = Promise.withResolvers<undefined | Error>();
  readonly #unread: Uint8Array[] = [];
  #reader: ((read: Read) => void) | undefined;
  #socket: Socket | undefined;
  #isGreeted = false;

  /**
   * Resolves once the server has sent its greeting, because the kernel also accepts connections for a frozen server.
   */
  connect({ hostname, port }: Server): Promise<void> {
    return new Promise((resolve, reject) => {
      const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
      const callback = (length: number) => {
        if (!this.#isGreeted) resolve();
        this.#isGreeted = true;
        // The bytes are copied, because the client's messages keep pointing into them.
        const bytes = Buffer.allocUnsafe(length);
        buffer.copy(bytes, 0, 0, length);
        if (!this.#deliver({ done: false, value: bytes })) this.#unread.push(bytes);
        return true;
      };
      const socket = connect({ host: hostname, port, noDelay: true, onread: { buffer, callback } });
      this.#socket = socket;
      socket.on("error", (error) => {
        this.closeError = error;
      });
      socket.on("close", () => {
        reject(this.closeError ?? new Error("the server closed the connection"));
        this.disconnect();
      });
    });
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    return this;
  }

  next(): Promise<Read> {
    const value = this.#unread.shift();
    if (value !== undefined) return Promise.resolve({ done: false, value });
    if (this.isClosed) return Promise.resolve(END);
    return new Promise((resolve) => {
      this.#reader = resolve;
    });
  }

  send(frame: Uint8Array): void {
    if (!this.isClosed) this.#socket?.write(frame);
  }

  isEncrypted(): boolean {
    return false;
  }

  close(): Promise<void> {
    this.disconnect();
    return Promise.resolve();
  }

  /**
   * Resolving `closed` makes the client reconnect. That is skipped after a failed attempt, which the client already
   * knows about.
   */
  disconnect(): void {
    if (this.isClosed) return;
    this.discard();
    if (this.#isGreeted) this.#closed.resolve(this.closeError);
  }

  discard(): void {
    this.isClosed = true;
    this.#socket?.destroy();
    this.#deliver(END);
  }

  closed(): Promise<undefined | Error> {
    return this.#closed.promise;
  }

  #deliver(read: Read): boolean {
    const reader = this.#reader;
    this.#reader = undefined;
    reader?.(read);
    return reader !== undefined;
  }
}
