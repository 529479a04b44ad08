import { QuorateError } from "@quorate/contracts";
import type { StorageEndpoint } from "../storage/endpoints.ts";
import { coalesced } from "@quorate/contracts/jobs";
import type { HostContext } from "../tools/host-context.ts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import { isVmUser } from "../definition/vm-number.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import { isWithin } from "../tools/subnets.ts";
import type { GatedResources } from "./vm-filter.ts";
import type { ResetOptions } from "./vm-gate.ts";
import { listUnmanagedVms, usersWith } from "./unmanaged-vms.ts";

export type GatedStorage = Pick<GatedResources, "storage" | "networks">;

/** The remote end of a connection, and the user that owns the local socket. */
export interface UserPeer extends StorageEndpoint {
  readonly user: number;
}

/** Lists and destroys this host's TCP connections. */
export interface VmSockets {
  /**
   * Destroys every TCP connection of the user, and every orphan (a socket whose process is gone, but which may hold
   * queued bytes) to the gated storage. Resolves once a listing confirms that they are gone. Throws TOOL_FAILED.
   */
  destroy(user: number, gated: GatedStorage, options?: ResetOptions): Promise<void>;
  /** Makes the user's unanswered attempts to connect to the gated storage fail. Throws TOOL_FAILED. */
  endAttempts(user: number, gated: GatedStorage): Promise<void>;
  /**
   * Returns the users of VMs that were started outside Quorate and are connected to the gated storage. Throws
   * TOOL_FAILED.
   */
  unmanagedUsers(gated: GatedStorage): Promise<readonly number[]>;
  /** Returns the users that are connected to this storage and have no unacknowledged bytes. Throws TOOL_FAILED. */
  served(storage: readonly StorageEndpoint[]): Promise<readonly number[]>;
  /** Returns the peers, other than gated storage, that managed VMs have connected to. Throws TOOL_FAILED. */
  ungated(gated: GatedStorage): Promise<readonly UserPeer[]>;
}

const TOOL_TIMEOUT_MS = 1_000;
/** A connection can change state between being listed and being destroyed, so several rounds may be needed. */
const MAX_ROUNDS = 5;

/**
 * Uses the kernel's sock_diag interface through `ss`, which needs CONFIG_INET_DIAG_DESTROY. The gate alone would stop
 * orphans, at their next retransmission up to two minutes later. It would not stop a surviving process, whose queued
 * bytes would pass as soon as its gate reopened.
 */
export class RealVmSockets implements VmSockets {
  readonly #context: HostContext;
  readonly #processesDirectory: string | undefined;
  readonly #listForReset = coalesced(() => this.#list());

  /** `processesDirectory` is where libvirt stores the pid files of its VMs. */
  constructor(context: HostContext, processesDirectory?: string) {
    this.#context = context;
    this.#processesDirectory = processesDirectory;
  }

  async destroy(user: number, { storage, networks }: GatedStorage, options?: ResetOptions): Promise<void> {
    const endpoints = endpointKeys(storage);
    const isOrphan = ({ inode, peer, address, port }: Connection): boolean =>
      inode === 0 && (endpoints.has(peer) || isWithin({ address, port }, networks));
    const isKept = (connection: Connection): boolean =>
      options?.keepsIdle === true && connection.inode !== 0 && isHealthy(connection);
    let seen: ReadonlySet<string> | undefined;
    for (let round = 0; round <= MAX_ROUNDS; round += 1) {
      const found = (await this.#listForReset()).filter(
        (connection) => connection.user === user || isOrphan(connection),
      );
      seen ??= new Set(found.map(({ cookie }) => cookie));
      const first = seen;
      const left = found.filter(
        (connection) =>
          mayHoldBytes(connection) &&
          !isKept(connection) &&
          (first.has(connection.cookie) || endpoints.has(connection.peer) || isOrphan(connection)),
      );
      if (left.length === 0) return;
      if (round === MAX_ROUNDS) throw notGone(left);
      await this.#kill(left);
    }
  }

  async endAttempts(user: number, { storage }: GatedStorage): Promise<void> {
    const endpoints = endpointKeys(storage);
    const attempts = (await this.#listForReset()).filter(
      (each) => each.user === user && each.state === "SYN-SENT" && endpoints.has(each.peer),
    );
    if (attempts.length > 0) await this.#kill(attempts, "syn-sent");
  }

  async unmanagedUsers({ storage, networks }: GatedStorage): Promise<readonly number[]> {
    if (storage.length + networks.length === 0) return [];
    const here = listUnmanagedVms(this.#processesDirectory);
    // At boot, when the load must not fail, there are no such VMs yet, so `ss` is not run.
    if (here.length === 0) return [];
    const endpoints = endpointKeys(storage);
    const theirs = (await this.#list()).filter(
      ({ user, inode, peer, address, port }) =>
        inode !== 0 && !isVmUser(user) && (endpoints.has(peer) || isWithin({ address, port }, networks)),
    );
    return usersWith(new Map(theirs.map(({ inode, user }) => [inode, user])), here);
  }

  async served(storage: readonly StorageEndpoint[]): Promise<readonly number[]> {
    const endpoints = endpointKeys(storage);
    const theirs = (await this.#list()).filter(({ peer, inode }) => inode !== 0 && endpoints.has(peer));
    const waiting = new Set(theirs.flatMap((each) => (isHealthy(each) ? [] : each.user)));
    return [...new Set(theirs.map(({ user }) => user))].filter((user) => !waiting.has(user));
  }

  async ungated({ storage, networks }: GatedStorage): Promise<readonly UserPeer[]> {
    const endpoints = endpointKeys(storage);
    const others = (await this.#list()).filter(
      (each) =>
        each.state === "ESTAB" &&
        isVmUser(each.user) &&
        !endpoints.has(each.peer) &&
        !isWithin(each, networks),
    );
    if (others.length === 0) return [];
    // Connections that the process accepted (a display, a serial port) do not lead to servers that it uses.
    const listening = new Set([...(await this.#ss(["-Htnl"])).matchAll(/:(\d+)\s/g)].map(([, port]) => port));
    return others
      .filter(({ localText }) => !listening.has(localText.slice(localText.lastIndexOf(":") + 1)))
      .map(({ user, address, port }) => ({ user, address, port }));
  }

  /** Returns the addresses to which the kernel still has to send data of a process that has ended. Throws TOOL_FAILED. */
  async orphanPeers(): Promise<readonly string[]> {
    // The FIN counts as a byte.
    return (await this.#list()).flatMap(({ state, inode, waitingBytes, address }) =>
      inode === 0 && state !== "ESTAB" && waitingBytes > 1 ? address : [],
    );
  }

  async #list(): Promise<readonly Connection[]> {
    const text = await this.#ss(["-Htne", "state", "connected"]);
    return text
      .split("\n")
      .filter((line) => line.trim() !== "")
      .map(parseConnection);
  }

  async #kill(connections: readonly Connection[], state = "connected"): Promise<void> {
    const filter = connections.flatMap(({ localText, peerText }, index) => [
      ...(index === 0 ? [] : ["or"]),
      ...["(", "src", localText, "and", "dst", peerText, ")"],
    ]);
    await this.#ss(["-HtnK", "state", state, ...filter]);
  }

  #ss(fields: readonly string[]): Promise<string> {
    return runToolOrThrow(this.#context, ["ss", ...fields], {
      timeoutMs: TOOL_TIMEOUT_MS,
      outputLimitBytes: 16_777_216,
    });
  }
}

interface Connection {
  readonly state: string;
  /** The unacknowledged bytes, whether sent or still queued. */
  readonly waitingBytes: number;
  readonly localText: string;
  readonly peerText: string;
  readonly address: string;
  readonly port: number;
  /** The peer as `endpointKey` writes it. */
  readonly peer: string;
  readonly user: number;
  /** The socket's inode; 0 for an orphan, which no process has open. */
  readonly inode: number;
  /** The kernel's unique id for this socket. */
  readonly cookie: string;
}

/**
 * Parses a line of `ss -tne`: state, queues, both ends, `uid:` (omitted for root), `ino:` and `sk:`. Kernels before
 * 6.16 report no user for orphans, so orphans are recognised by their peer.
 */
function parseConnection(line: string): Connection {
  const fields = line.trim().split(/\s+/);
  const [state = "", , waiting = "", local = "", peer = ""] = fields;
  const valueOf = (name: string): string | undefined =>
    fields.find((field) => field.startsWith(`${name}:`))?.slice(name.length + 1);
  const inode = Number(valueOf("ino"));
  const cookie = valueOf("sk");
  // For a socket that is bound to a device, `%device` appears between the address and the port.
  const [localText, peerText] = [local, peer].map((end) => end.replace(/%[^:]+(?=:\d+$)/, ""));
  const [, address, port] = /^\[?([^\]]+)\]?:(\d+)$/.exec(peerText ?? "") ?? [];
  const known = localText !== undefined && peerText !== undefined && address !== undefined;
  if (!known || cookie === undefined || !Number.isInteger(inode)) {
    throw new QuorateError(
      "TOOL_FAILED",
      `ss says of a connection: ${line.trim().slice(0, 300)}`,
      "This version of iproute2 is not understood; run: ss -Htne state connected",
    );
  }
  // An IPv6 socket shows an IPv4 peer as a mapped address.
  const end = { address: address.replace(/^::ffff:(?=\d+\.)/i, ""), port: Number(port) };
  const user = Number(valueOf("uid") ?? 0);
  return {
    state,
    waitingBytes: Number(waiting),
    localText,
    peerText,
    ...end,
    peer: endpointKey(end.address, end.port),
    user,
    inode,
    cookie,
  };
}

function endpointKeys(storage: readonly StorageEndpoint[]): ReadonlySet<string> {
  return new Set(storage.map(({ address, port }) => endpointKey(address, port)));
}

function endpointKey(address: string, port: number): string {
  return `${normaliseAddress(address)} ${port}`;
}

function isHealthy({ state, waitingBytes }: Connection): boolean {
  return state === "ESTAB" && waitingBytes === 0;
}

/** In the listed states, either all bytes are acknowledged or none can have been written yet. */
function mayHoldBytes({ state }: Connection): boolean {
  return !["SYN-SENT", "SYN-RECV", "FIN-WAIT-2", "TIME-WAIT"].includes(state);
}

function notGone(left: readonly Connection[]): QuorateError {
  const shown = left.map(({ state, localText, peerText }) => `${state} ${localText} to ${peerText}`);
  return new QuorateError(
    "TOOL_FAILED",
    `The kernel keeps connections that were to be destroyed: ${shown.slice(0, 5).join("; ")}.`,
    "Needs CONFIG_INET_DIAG_DESTROY, and Linux 6.11 (or its fix for orphans in tcp_abort) where a process was killed.",
  );
}
