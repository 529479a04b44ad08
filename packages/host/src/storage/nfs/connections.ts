/** Reads the state of the connections of the VMs' NFS clients, which the host's own list of sockets does not show. */
import type { StorageEndpoint } from "../endpoints.ts";
import type { HostShell } from "./host-shell.ts";

/** A single loss is normal. */
const STALLED_AFTER_RETRIES = 3;

export interface ClientConnection {
  /** The VM's number. */
  readonly number: number;
  readonly peer: string;
  /** It is established, and the server has acknowledged all data. */
  readonly isHealthy: boolean;
  /** Its packets are being sent again and again. */
  readonly isStalled: boolean;
}

/** `directories` are those of the VMs' mounts. */
export async function readConnections(
  shell: HostShell,
  directories: readonly string[],
): Promise<ClientConnection[]> {
  if (directories.length === 0) return [];
  const lines = (await shell.run("connections", directories)).split("\n").filter((line) => line !== "");
  return lines.map((line) => {
    const [number, state, , waitingBytes, , peer = ""] = line.split(/\s+/);
    const retries = Number(/timer:\(on,[^,]*,(\d+)\)/.exec(line)?.[1] ?? 0);
    const isHealthy = state === "ESTAB" && waitingBytes === "0";
    return { number: Number(number), peer, isHealthy, isStalled: retries >= STALLED_AFTER_RETRIES };
  });
}

/** The numbers of the VMs that have connections to this server, all of them healthy. */
export function servedBy(all: readonly ClientConnection[], { address, port }: StorageEndpoint): number[] {
  const toServer = all.filter(({ peer }) => peer === `${address}:${port}`);
  return [...Map.groupBy(toServer, ({ number }) => number)].flatMap(([number, own]) =>
    own.every(({ isHealthy }) => isHealthy) ? number : [],
  );
}
