/** Any local user can listen on a port of ours while its server restarts, so a client checks whom it gives a secret. */
import { closeSync, openSync, readSync } from "node:fs";

export interface Listener {
  readonly uid: number;
  /** Identifies the socket. */
  readonly inode: string;
}

const LISTENING = "0A";
const LOOPBACK = "0100007F";

/** Returns the socket that listens on exactly 127.0.0.1 and this port, or null. */
export function loopbackListener(port: number): Listener | null {
  const wanted = `${LOOPBACK}:${port.toString(16).padStart(4, "0").toUpperCase()}`;
  const file = openSync("/proc/net/tcp", "r");
  try {
    const page = Buffer.alloc(4096);
    let rest = "";
    for (let count = readSync(file, page); count > 0; count = readSync(file, page)) {
      const lines = (rest + page.toString("latin1", 0, count)).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const [number, local, , state, , , , uid, , inode = ""] = line.trim().split(/\s+/);
        // The listeners come first, and the list of connections may be long.
        if (number !== "sl" && state !== LISTENING) return null;
        if (local === wanted) return { uid: Number(uid), inode };
      }
    }
    return null;
  } finally {
    closeSync(file);
  }
}
