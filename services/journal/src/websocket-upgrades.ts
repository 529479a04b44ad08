import { type IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { FastifyInstance } from "fastify";

/** Other offers, such as h2c from `curl --http2`, stay ordinary requests and keep their connection. */
export function isWebSocketUpgrade({ method, headers }: IncomingMessage): boolean {
  return method === "GET" && headers.upgrade?.toLowerCase() === "websocket";
}

/** Routes a WebSocket's handshake like any request, so that it passes the same guards. Its handler may keep the socket. */
export function routeWebSocketUpgrades(app: FastifyInstance): void {
  const sockets = new Set<Socket>();
  Object.assign(app.server, { shouldUpgradeCallback: isWebSocketUpgrade });
  app.server.on("upgrade", (request: IncomingMessage, _stream, head: Buffer) => {
    const { socket } = request;
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket)).on("error", () => socket.destroy());
    socket.on("end", () => socket.end());
    socket.unshift(head);
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.on("finish", () => socket.destroySoon());
    try {
      response.assignSocket(socket);
    } catch {
      // The client has not waited for the answer to its previous request.
      return void socket.destroy();
    }
    app.routing(request, response);
  });
  // A server that closes waits for upgraded connections, but does not end them.
  app.addHook("preClose", async () => {
    for (const socket of sockets) socket.destroy();
  });
}
