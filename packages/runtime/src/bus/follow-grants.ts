import { type GrantLeases, localSubject, type NodeId } from "@quorate/contracts";
import { BusConnection } from "./connection.ts";
import { newBusCounters } from "./counters.ts";
import type { BusCredentials } from "./credentials.ts";
import { crash, Subscriptions } from "./subscriptions.ts";

export interface BusAccess {
  readonly credentials: BusCredentials;
  readonly clusterName: string;
  readonly nodeId: NodeId;
}

/**
 * Subscribes to the local grants for as long as the thread runs, without logging. `Bus` would load the schemas of all
 * messages, which take megabytes in each thread. So only the fields that define a lease are checked, by hand.
 */
export function followGrants(
  { credentials, clusterName, nodeId }: BusAccess,
  handlers: { name: string; onGrant(grant: GrantLeases): void; onConnection(isConnected: boolean): void },
): void {
  const ignore = () => {};
  const counters = newBusCounters();
  const subscriptions = new Subscriptions(counters, (_subject, error) => crash(error));
  subscriptions.add(localSubject(clusterName, nodeId, "grant"), (message) => {
    const grant = readGrant(message.string());
    if (grant !== null) handlers.onGrant(grant);
  });
  new BusConnection({
    credentials: () => credentials,
    name: handlers.name,
    logger: { info: ignore, warn: ignore },
    counters,
    onClient: (client) => subscriptions.attach(client),
  }).onChange(handlers.onConnection);
}

function readGrant(text: string): GrantLeases | null {
  try {
    const grant = JSON.parse(text) as GrantLeases;
    const { stampUs, term, generation, masterLeaseEndUs, nodeLeaseEndUs, view } = grant;
    const numbers = [stampUs, term, generation, masterLeaseEndUs, nodeLeaseEndUs, view.term, view.number];
    return numbers.every(Number.isSafeInteger) && typeof grant.close === "boolean" ? grant : null;
  } catch {
    // The main thread gets the same message, and logs that it is invalid.
    return null;
  }
}
