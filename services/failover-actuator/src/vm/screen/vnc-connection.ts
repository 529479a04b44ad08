import { connect, type Socket } from "node:net";
import { SCREEN_CHUNK_BYTES, SCREEN_READ_WAIT_MS } from "@quorate/contracts";
import type { VncEndpoint } from "@quorate/host";

const GREETING = "RFB ";

/** A connection to a VNC server that is read only on demand, so that a slow viewer's backlog stays in QEMU. */
export class VncConnection {
  readonly #socket: Socket;
  #failure: string | null = null;

  constructor(endpoint: VncEndpoint) {
    this.#socket = connect({ ...endpoint, noDelay: true });
    this.#socket.on("error", ({ message }) => (this.#failure = message));
  }

  /**
   * Returns why the other end is no VNC server, or null if it is one. Another program may have taken the port of a VM
   * that has just ended, and must get none of a viewer's bytes.
   */
  async problem(): Promise<string | null> {
    const first = await this.read();
    if (first === null) return this.#failure ?? "it closed the connection";
    if (first.length === 0) return "it does not answer";
    this.#socket.unshift(first);
    return first.toString("latin1").startsWith(GREETING) ? null : "another program answers there";
  }

  /** The result is empty if nothing came in time, and null once the connection has ended. */
  async read(): Promise<Buffer | null> {
    const socket = this.#socket;
    if (socket.readableLength === 0 && !socket.destroyed) await this.#nextChange();
    if (socket.destroyed) return null;
    const data = socket.read(Math.min(socket.readableLength, SCREEN_CHUNK_BYTES)) as Buffer | null;
    return data ?? Buffer.alloc(0);
  }

  /** A failure ends the connection, which the next read reports. */
  write(data: Buffer): Promise<void> {
    return new Promise((resolve) => void this.#socket.write(data, () => resolve()));
  }

  close(): void {
    this.#socket.destroy();
  }

  #nextChange(): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve) => {
      const done = () => {
        clearTimeout(timer);
        socket.off("readable", onReadable).off("close", done);
        resolve();
      };
      // A stream that is readable but empty is at its end, and closes once that has been read.
      const onReadable = () => (socket.readableLength > 0 ? done() : void socket.read(0));
      const timer = setTimeout(done, SCREEN_READ_WAIT_MS);
      socket.on("readable", onReadable).on("close", done);
    });
  }
}
