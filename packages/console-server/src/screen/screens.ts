import type { IncomingMessage } from "node:http";
import { QuorateError } from "@quorate/contracts";
import { failureJson } from "@quorate/queries";
import { type WebSocket, WebSocketServer } from "ws";
import { relay } from "./relay.ts";
import type { RemoteScreen } from "./remote-screen.ts";

const SCREENS_LIMIT = 32;
/** noVNC sends 10 KiB at most. */
const MESSAGE_LIMIT_BYTES = 64 * 1024;
const LOGIN_CHECK_MS = 1000;
const UNREAD_LIMIT_BYTES = 1024 * 1024;
/** A still picture causes no traffic, so only a ping shows that a browser has vanished. */
const PING_MS = 30_000;

interface ScreenUser {
  /** Throws once the user may not see screens any more. */
  checkLogin(): Promise<void>;
  open(): Promise<RemoteScreen>;
}

/** The WebSockets on which this console shows screens. Each lasts no longer than its login. */
export class Screens {
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: MESSAGE_LIMIT_BYTES,
  });
  readonly #sockets = new Set<WebSocket>();

  accept(request: IncomingMessage, user: ScreenUser): void {
    this.#server.handleUpgrade(request, request.socket, Buffer.alloc(0), (socket) => {
      // The library closes the connection after an invalid message.
      socket.on("error", () => undefined);
      this.#show(socket, user).then(
        () => socket.close(),
        (error: unknown) => closeWith(socket, error),
      );
    });
  }

  async #show(socket: WebSocket, user: ScreenUser): Promise<void> {
    if (this.#sockets.size >= SCREENS_LIMIT) {
      const message = `${SCREENS_LIMIT} screens are open in this node's console already.`;
      throw new QuorateError("ALREADY_RUNNING", message, "Close one, or open the console of another node.");
    }
    this.#sockets.add(socket);
    const check = () => void user.checkLogin().catch(() => closeWith(socket, loginEnded()));
    const timers = [setInterval(check, LOGIN_CHECK_MS), endWhenSilent(socket)];
    try {
      await relay(socket, await user.open());
    } finally {
      for (const timer of timers) clearInterval(timer);
      this.#sockets.delete(socket);
    }
  }
}

function endWhenSilent(socket: WebSocket): NodeJS.Timeout {
  let hasAnswered = true;
  socket.on("pong", () => (hasAnswered = true));
  // The library answers each ping, even if the client reads nothing.
  socket.on("ping", () => {
    if (socket.bufferedAmount > UNREAD_LIMIT_BYTES) socket.terminate();
  });
  return setInterval(() => {
    if (hasAnswered) socket.ping();
    else socket.terminate();
    hasAnswered = false;
  }, PING_MS);
}

function loginEnded(): QuorateError {
  return new QuorateError("LOGIN_REFUSED", "Your login has ended.", "Log in again.");
}

/** The reason is a text message, because a close frame holds only 123 bytes. */
function closeWith(socket: WebSocket, error: unknown): void {
  if (socket.readyState !== socket.OPEN) return;
  const known =
    error instanceof QuorateError
      ? error
      : new QuorateError("TOOL_FAILED", `The screen failed: ${String(error)}.`, "See: quorate status");
  socket.send(JSON.stringify(failureJson(known)));
  socket.close();
}
