import { QuorateError } from "@quorate/contracts";
import type { WebSocket } from "ws";
import type { RemoteScreen } from "./remote-screen.ts";

/**
 * Passes bytes both ways until either side ends. Each direction takes more only when the last has been delivered, so
 * nothing piles up behind a slow side. Throws QuorateError HOST_UNREACHABLE.
 */
export async function relay(socket: WebSocket, screen: RemoteScreen): Promise<void> {
  try {
    await Promise.race([passPicture(screen, socket), passInput(socket, screen)]);
  } catch (error) {
    const message = `The connection to node ${screen.node} was lost.`;
    throw new QuorateError("HOST_UNREACHABLE", message, "See: quorate status", { cause: error });
  } finally {
    void screen.close();
  }
}

async function passPicture(screen: RemoteScreen, socket: WebSocket): Promise<void> {
  while (socket.readyState === socket.OPEN) {
    const data = await screen.read();
    if (data === null) return;
    if (data.length > 0) await new Promise((resolve) => socket.send(data, resolve));
  }
}

function passInput(socket: WebSocket, screen: RemoteScreen): Promise<void> {
  const waiting: Buffer[] = [];
  const flush = async () => {
    socket.pause();
    try {
      while (waiting.length > 0 && socket.readyState === socket.OPEN)
        await screen.write(Buffer.concat(waiting.splice(0)));
    } finally {
      socket.resume();
    }
  };
  return new Promise((resolve, reject) => {
    socket.on("close", () => resolve());
    socket.on("message", (data: Buffer) => {
      // A client whose login has ended may ignore the close, and go on sending.
      if (socket.readyState !== socket.OPEN) return;
      waiting.push(data);
      if (!socket.isPaused) flush().catch(reject);
    });
  });
}
