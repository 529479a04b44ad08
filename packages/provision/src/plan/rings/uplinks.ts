/** Follows a host's interfaces down to its network cards, to tell which of them share a cable. */
import type { HostFacts } from "../inspect/facts.ts";

/** Returns the network cards through which an interface sends. A private bridge and a tunnel have none. */
export function uplinksOf(host: HostFacts, device: string, above: readonly string[] = []): string[] {
  const found = host.interfaces.find(({ name }) => name === device);
  // The two ends of a veth pair name each other as their parent.
  if (found === undefined || found.kind === "virtual" || above.includes(device)) return [];
  if (found.lower.length === 0) return found.kind === "bridge" ? [] : [device];
  return found.lower.flatMap((lower) => uplinksOf(host, lower, [...above, device]));
}

export function shareUplink(host: HostFacts, one: string, other: string): boolean {
  return uplinksOf(host, one).some((uplink) => uplinksOf(host, other).includes(uplink));
}

/** Returns the bridges and macvtaps whose guests send through the same network card as this interface. */
export function guestDevicesBeside(host: HostFacts, device: string): string[] {
  return host.interfaces.flatMap(({ name, kind }) =>
    kind !== "plain" && shareUplink(host, device, name) ? name : [],
  );
}
