import { QuorateError } from "@quorate/contracts";
import type { Hosts } from "../plan/spec.ts";
import type { HostSet } from "./host-set.ts";

/** If no host has taken the address by then, none will without intervention. */
const CLUSTER_READY_LIMIT_MS = 90_000;
const POLL_MS = 500;

/**
 * Waits until one of these hosts holds the cluster address, all have joined, and another host gets a response from the
 * address. Returns the master's host, and what the hosts reported at that moment.
 */
export async function waitForCluster(
  names: readonly string[],
  set: HostSet,
): Promise<{ master: string; hosts: Hosts }> {
  const endsAt = Date.now() + CLUSTER_READY_LIMIT_MS;
  for (;;) {
    const hosts = await set.inspect();
    const master = names.find((host) => hosts.get(host)?.status?.holdsAddress === true);
    const all = names.map((host) => hosts.get(host));
    const allJoined = all.every((facts) => facts?.status?.members.length === names.length);
    const isHeard = all.length === 1 || all.some((facts) => (facts?.claim ?? null) !== null);
    if (master !== undefined && allJoined && isHeard) return { master, hosts };
    if (Date.now() > endsAt) throw clusterNotReady(names, hosts);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

function clusterNotReady(names: readonly string[], hosts: Hosts): QuorateError {
  const reasons = names.map((host) => {
    const status = hosts.get(host)?.status;
    const why = status?.degraded.map(({ message }) => message).join(" ") ?? "";
    return `  ${host}: ${status === null || status === undefined ? "gives no reason" : why || status.summary}`;
  });
  return new QuorateError(
    "REQUEST_TIMEOUT",
    `All hosts were started, but the cluster address does not answer after ${CLUSTER_READY_LIMIT_MS / 1000} s.\n${reasons.join("\n")}`,
    "Run on these hosts: quorate status; journalctl -u quorate -n 50. Run this command again to go on waiting.",
  );
}
