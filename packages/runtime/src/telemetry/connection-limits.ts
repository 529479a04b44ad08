/** Bounds the connections of a server that anybody may reach, without letting a flood lock its users out. */
import type { IncomingMessage, Server as HttpServer } from "node:http";
import type { Server, Socket } from "node:net";

/** A handler emits this on a request's socket once it knows the caller. */
export const AUTHENTICATED_EVENT = "quorate-authenticated";

/** How long a client may take to send, in milliseconds. An answer, such as a stream, may take any time. */
export const CLIENT_TIMEOUTS = {
  handshakeTimeout: 10_000,
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  connectionsCheckingInterval: 1000,
};

const CONNECTION_LIMIT = 512;
const STRANGER_LIMIT = 128;

/** With TLS a request has another socket object than its connection, so they are matched by their peer. */
const peerOf = ({ remoteAddress, remotePort }: Socket) => `${remoteAddress} ${remotePort}`;

/**
 * At the limit, a new connection closes the oldest one of the address that has the most. Returns a function that exempts
 * the connection of a known caller.
 */
export function limitConnections(server: Server): (known: Socket) => void {
  /** The oldest comes first. */
  const strangers = new Map<string, Socket>();
  server.maxConnections = CONNECTION_LIMIT;
  server.on("connection", (socket: Socket) => {
    // The client has already reset the connection.
    if (socket.remoteAddress === undefined) return void socket.destroy();
    const peer = peerOf(socket);
    strangers.set(peer, socket);
    socket.once("close", () => strangers.get(peer) === socket && strangers.delete(peer));
    if (strangers.size <= STRANGER_LIMIT) return;
    const byAddress = Map.groupBy(strangers.keys(), (each) => each.slice(0, each.indexOf(" ")));
    const [oldest = peer] = [...byAddress.values()].reduce((most, each) =>
      each.length > most.length ? each : most,
    );
    strangers.get(oldest)?.destroy();
    strangers.delete(oldest);
  });
  return (known) => void strangers.delete(peerOf(known));
}

/** `limitConnections` for a server whose handlers emit `AUTHENTICATED_EVENT`. It must handle upgrades to WebSockets. */
export function limitStrangers(server: HttpServer): void {
  const exempt = limitConnections(server);
  const watch = ({ socket }: IncomingMessage) => {
    if (socket.listenerCount(AUTHENTICATED_EVENT) === 0)
      socket.once(AUTHENTICATED_EVENT, () => exempt(socket));
  };
  server.prependListener("request", watch);
  server.prependListener("upgrade", watch);
}
