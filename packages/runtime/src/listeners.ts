/** Any local user can listen on a port of ours while its server restarts, so a client checks whom it gives a secret. */
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readSync } from "node:fs";

export interface Listener {
  readonly uid: number;
  /** Identifies the socket. */
  readonly inode: string;
}

const LISTENING = "0A";
const LOOPBACK = "0100007F";
/** A local user can open any number of listeners, and a process that renews leases must not read about them all. */
const PAGES_LIMIT = 16;

/** Returns the socket that listens on exactly 127.0.0.1 and this port, or null. */
export function loopbackListener(port: number): Listener | null {
  const wanted = `${LOOPBACK}:${port.toString(16).padStart(4, "0").toUpperCase()}`;
  const file = openSync("/proc/net/tcp", "r");
  try {
    const page = Buffer.alloc(4096);
    let rest = "";
    for (let pages = 0; pages < PAGES_LIMIT; pages += 1) {
      const count = readSync(file, page);
      if (count === 0) return null;
      const lines = (rest + page.toString("latin1", 0, count)).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const [number, local, , state, , , , uid, , inode = ""] = line.trim().split(/\s+/);
        // The listeners come first, and the list of connections may be long.
        if (number !== "sl" && state !== LISTENING) return null;
        if (local === wanted) return { uid: Number(uid), inode };
      }
    }
  } finally {
    closeSync(file);
  }
  // Starting ss takes longer than reading a short list, but it lets the kernel search.
  const found = execFileSync("ss", ["-4Hltne", "src", `127.0.0.1:${port}`], {
    encoding: "utf8",
    timeout: 2000,
  });
  // ss omits root's id.
  const [, uid = 0, inode] =
    /^LISTEN +\d+ +\d+ +127\.0\.0\.1:\d+ +\S+ +(?:uid:(\d+) )?ino:(\d+)/.exec(found) ?? [];
  return inode === undefined ? null : { uid: Number(uid), inode };
}
