/**
 * An NFSv4 server knows a client by its name. When the name appears with a new verifier, the server takes that for a reboot:
 * it finishes the old client's requests and drops its locks at once. Each VM has two names, because two of its instances
 * exist during a live migration.
 */
import type { Arrival } from "../storage-kind.ts";

export type Client = "a" | "b";

export interface ClientChoice {
  readonly client: Client;
  /** The other name, if an earlier instance may have left locks under it. */
  readonly evicted: Client | null;
}

/** A start takes over both names, so nobody has to remember which one the last instance had. */
export function chooseClient(arrival: Arrival): ClientChoice {
  if (arrival.by === "start") return { client: "a", evicted: "b" };
  // A VM that is being adopted has used the host's mount, and so neither name.
  return { client: arrival.handover === "a" ? "b" : "a", evicted: null };
}

/** The host name of the process that mounts, from which the kernel derives the client's name. */
export function clientHostName(number: number, client: Client): string {
  return `quorate-${number}-${client}`;
}
