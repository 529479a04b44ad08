import { once } from "node:events";
import { connect } from "node:net";
import { loopbackListener } from "../listeners.ts";
import type { BusCredentials } from "./credentials.ts";

/**
 * Makes sure that the bus's port belongs to a user of the nats-server. Call the result once connected, and before the
 * password is sent: a socket that listened before and after the connection was made is the one that accepted it. Both throw.
 */
export async function checkServer({ url, serverUsers }: BusCredentials): Promise<() => void> {
  if (serverUsers === undefined) return () => {};
  const port = Number(new URL(url).port);
  // This is tried every 20 ms while the server is down, and costs far less than the kernel's list.
  const probe = connect(port, "127.0.0.1");
  await once(probe, "connect", { signal: AbortSignal.timeout(2000) }).finally(() => probe.destroy());
  const listener = loopbackListener(port);
  if (listener === null || !serverUsers.includes(listener.uid))
    throw new Error(`another program listens on port ${port}; find it with: ss -ltnp 'sport = :${port}'`);
  return () => {
    if (loopbackListener(port)?.inode !== listener.inode)
      throw new Error("the server was replaced meanwhile");
  };
}
