/** The ports for unencrypted live migrations. Quorate names one, so that it can tell its connection from others. */
import { createServer } from "node:net";
import { MIGRATION_PORTS } from "@quorate/contracts";

/** libvirt takes the ports of its own migrations from the other end of the range. */
const COUNT = 32;
let turn = 0;

/** The ports are used in turn, because QEMU binds one only later. If all are taken, its error tells that. */
export async function nextFreePort(): Promise<number> {
  for (let tries = 1; ; tries += 1) {
    const port = MIGRATION_PORTS.last - (turn++ % COUNT);
    if (tries === COUNT || (await isFree(port))) return port;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(false)).listen(port, () => server.close(() => resolve(true)));
  });
}
