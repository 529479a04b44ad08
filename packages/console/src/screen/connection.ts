/** One connection of noVNC to a VM's screen. */
import type RFB from "@novnc/novnc";
import { type Failure, failureOf, queryOf } from "../api.ts";

export interface ScreenEvents {
  onShown(viewer: RFB): void;
  onPasswordNeeded(send: (password: string) => void): void;
  /** Null: the screen was shown and has closed, as it does when its VM moves or stops. */
  onEnd(failure: Failure | null): void;
}

const NOT_LOADED = {
  code: "NOT_LOADED",
  message: "The viewer could not be loaded.",
  hint: "Reload the page.",
};
const NO_WEBSOCKET = {
  code: "UNREACHABLE",
  message: "The console's host has not accepted the connection.",
  hint: "If a proxy is in front of it, that must pass on WebSockets and the header Host.",
};
const NO_HANDSHAKE = {
  code: "NO_HANDSHAKE",
  message: "The VNC display ended the connection, or asks for a login that the console does not support.",
  hint: "For a display with TLS or SASL, use virt-viewer with the URI from `quorate vm uri`.",
};
const PASSWORD_REFUSED = {
  code: "PASSWORD_REFUSED",
  message: "The VNC display refused the password.",
  hint: "It is wrong or has expired. See `passwd` in the VM's definition.",
};

/** Shows the screen in `target`. `signal` closes it, without an `onEnd`. */
export async function connectScreen(
  target: HTMLElement,
  vm: string,
  events: ScreenEvents,
  signal: AbortSignal,
): Promise<void> {
  const library = await import("@novnc/novnc").catch(() => null);
  if (signal.aborted) return;
  if (library === null) return events.onEnd(NOT_LOADED);
  const socket = new WebSocket(
    `${location.origin.replace(/^http/, "ws")}/api/v1/vm/screen?${queryOf({ name: vm })}`,
  );
  // What a close would mean at this stage.
  let failure: Failure | null = NO_WEBSOCKET;
  socket.addEventListener("open", () => (failure = NO_HANDSHAKE));
  // This listener comes before noVNC's, which takes every message for the VNC server's.
  socket.addEventListener("message", (event) => {
    if (typeof event.data !== "string") return;
    event.stopImmediatePropagation();
    failure = failureOf(JSON.parse(event.data));
  });
  socket.addEventListener("close", () => events.onEnd(failure), { signal });
  // noVNC leaves only when the close is confirmed, which a dead host never does. A frame of its own can go at once.
  const frame = document.createElement("div");
  target.replaceChildren(frame);
  signal.addEventListener("abort", () => {
    frame.remove();
    socket.close();
  });
  const viewer = new library.default(frame, socket);
  viewer.scaleViewport = true;
  viewer.addEventListener("securityfailure", () => (failure = PASSWORD_REFUSED));
  viewer.addEventListener("credentialsrequired", () => {
    failure = null;
    events.onPasswordNeeded((password) => viewer.sendCredentials({ password }));
  });
  viewer.addEventListener("connect", () => {
    failure = null;
    events.onShown(viewer);
  });
}
