/**
 * Resets the connection of a live migration whose target no longer receives. QEMU sends the last round with the guest paused
 * and its monitor blocked, so libvirt cannot cancel it, and TCP gives up only after a quarter of an hour.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import type { MemoryDestination } from "./hypervisor.ts";

const TOOL_TIMEOUT_MS = 3000;

/** The address as in a URI, and in the filters of `ss`. */
export function hostOf(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}

/** Resets the connection if none of its waiting bytes are acknowledged within `withinMs`. */
export async function resetIfStalled(
  context: HostContext,
  { address, port, user }: MemoryDestination,
  withinMs: number,
): Promise<void> {
  const list = () => ss(context, "-HOtnei", `dst ${hostOf(address)} and dport = :${port}`);
  const before = await list();
  if (acknowledgedBytes(before, user).size === 0) return;
  await delay(withinMs);
  for (const each of stalledConnections(before, await list(), user)) await ss(context, "-HtnK", each);
}

function ss(context: HostContext, flags: string, filter: string): Promise<string> {
  const command = ["ss", flags, "state", "established", "state", "close-wait", filter];
  return runToolOrThrow(context, command, { timeoutMs: TOOL_TIMEOUT_MS });
}

/** Compares two listings of `ss`, and returns a filter for each connection whose waiting bytes have made no progress. */
export function stalledConnections(before: string, after: string, user = 0): string[] {
  const earlier = acknowledgedBytes(before, user);
  return [...acknowledgedBytes(after, user)].flatMap(([filter, bytes]) =>
    earlier.get(filter) === bytes ? filter : [],
  );
}

/** Returns the count for each of the user's connections that has bytes waiting. Those of a VM's disks have the VM's user. */
function acknowledgedBytes(listing: string, user = 0): Map<string, number> {
  const counts = new Map<string, number>();
  for (const line of listing.split("\n")) {
    const [, , waiting, local, peer] = line.trim().split(/\s+/);
    // `ss` prints no uid for root.
    const owner = Number(/ uid:(\d+)/.exec(line)?.[1] ?? 0);
    if (peer === undefined || waiting === "0" || owner !== user) continue;
    counts.set(`src ${local} and dst ${peer}`, Number(/\bbytes_acked:(\d+)/.exec(line)?.[1] ?? 0));
  }
  return counts;
}
