import { QuorateError } from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import type { Hosts } from "../plan/spec.ts";
import type { HostSet } from "./host-set.ts";

/** If no host has taken the address by then, none will without intervention. */
const CLUSTER_READY_LIMIT_MS = 90_000;
const POLL_MS = 500;
/** These pass within moments of a start, so they are reported only if they last. */
const STARTING = new Set(["NOT_COMMITTED", "EVALUATOR_SILENT", "service_silent"]);
const STARTING_LIMIT_MS = 5000;

/**
 * Waits until one of these hosts holds the cluster address, all have joined, and another host gets a response from the
 * address. Without an address, a master suffices. Returns the master's host, and what the hosts reported at that moment.
 */
export async function waitForCluster(
  names: readonly string[],
  set: HostSet,
  hasAddress: boolean,
): Promise<{ master: string; hosts: Hosts }> {
  let hosts: Hosts = new Map();
  const findMaster = async () => {
    hosts = await set.inspect();
    return masterIfReady(names, hosts, hasAddress);
  };
  const master = await poll(findMaster, { everyMs: POLL_MS, limitMs: CLUSTER_READY_LIMIT_MS });
  if (master === null) throw clusterNotReady(names, hosts);
  const isStarting = () =>
    hosts.values().some((facts) => facts?.status?.degraded.some(({ code }) => STARTING.has(code)) === true);
  if (!isStarting()) return { master, hosts };
  const findSettledMaster = async () => {
    const found = await findMaster();
    return isStarting() ? null : found;
  };
  const settled = await poll(findSettledMaster, { everyMs: POLL_MS, limitMs: STARTING_LIMIT_MS });
  return { master: settled ?? master, hosts };
}

function masterIfReady(names: readonly string[], hosts: Hosts, hasAddress: boolean): string | null {
  const master = names.find((host) => {
    const status = hosts.get(host)?.status ?? null;
    return status !== null && (hasAddress ? status.holdsAddress : status.leader === status.node);
  });
  const all = names.map((host) => hosts.get(host));
  // The view may have more members than these hosts, such as a witness.
  const nodes = all.map((facts) => facts?.status?.node ?? 0);
  const allJoined = all.every((facts) =>
    nodes.every((node) => facts?.status?.members.includes(node) === true),
  );
  const isHeard = !hasAddress || all.length === 1 || all.some((facts) => (facts?.claim ?? null) !== null);
  return master !== undefined && allJoined && isHeard ? master : null;
}

function clusterNotReady(names: readonly string[], hosts: Hosts): QuorateError {
  const reasons = names.map((host) => {
    const status = hosts.get(host)?.status;
    const why = status?.degraded.map(({ message }) => message).join(" ") ?? "";
    return `  ${host}: ${status === null || status === undefined ? "gives no reason" : why || status.summary}`;
  });
  return new QuorateError(
    "REQUEST_TIMEOUT",
    `All hosts were started, but the cluster is not ready after ${CLUSTER_READY_LIMIT_MS / 1000} s.\n${reasons.join("\n")}`,
    "Run on these hosts: quorate status; journalctl -u quorate -n 50. Run this command again to go on waiting.",
  );
}
