/** Asks the kernel which user owns the other end of a connection on loopback. */
import { execFile } from "node:child_process";
import type { Socket } from "node:net";
import { promisify } from "node:util";
import { coalesced } from "@quorate/contracts/jobs";

/** The list can skip a socket while others open and close. */
const TRIES = 2;

/** The match ends before the cgroup, whose name a user may choose. ss omits root's id. */
const LINE = /^\d+ +\d+ +(\S+) +(\S+) +(?:timer:\([^)]*\) +)?(?:uid:(\d+) +)?ino:(\d+) /gm;

/** A client with an IPv6 socket reaches an IPv4 listener by a mapped address. */
const endpointOf = (text: string) => text.replace(/^\[?(?:::ffff:)?([^\]%]*)\]?(?:%\S*)?(:\d+)$/, "$1$2");

/** Reads the output of `ss -Hnte state established`, and returns the owners of the sockets from `client` to `server`. */
export function ownersIn(listing: string, client: string, server: string): number[] {
  return [...listing.matchAll(LINE)].flatMap(([, local = "", peer = "", uid = "0", inode]) =>
    // A socket that its process has closed has no inode, and may be listed as root's.
    inode !== "0" && endpointOf(local) === endpointOf(client) && endpointOf(peer) === endpointOf(server)
      ? Number(uid)
      : [],
  );
}

export class PeerUsers {
  readonly #known = new WeakMap<Socket, Promise<boolean>>();
  /** By port. However many clients connect, one ss runs at a time, and the kernel leaves out all other sockets. */
  readonly #listings = new Map<number, () => Promise<string>>();

  /** Whether the client is root, or the user of this process, which can read its files anyway. False if in doubt. */
  isPrivileged(socket: Socket): Promise<boolean> {
    return this.#known.getOrInsertComputed(socket, () => this.#lookUp(socket));
  }

  async #lookUp(socket: Socket): Promise<boolean> {
    const { remoteAddress, remotePort, localAddress, localPort } = socket;
    if (localPort === undefined) return false;
    const list = this.#listings.getOrInsertComputed(localPort, () => coalesced(() => listClients(localPort)));
    for (let tries = 0; tries < TRIES && !socket.destroyed; tries += 1) {
      const listing = await list().catch(() => "");
      const owners = ownersIn(listing, `${remoteAddress}:${remotePort}`, `${localAddress}:${localPort}`);
      if (owners.length > 0) return owners.every((uid) => uid === 0 || uid === process.geteuid?.());
    }
    return false;
  }
}

async function listClients(port: number): Promise<string> {
  const args = ["-Hnte", "state", "established", "dport", "=", `:${port}`];
  return (await promisify(execFile)("ss", args, { timeout: 10_000, maxBuffer: 16 * 1024 ** 2 })).stdout;
}
