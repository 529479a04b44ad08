import { networkInterfaces } from "node:os";
import { allAddressesSync } from "@quorate/runtime";

/**
 * Returns this host's addresses, sorted. Without the `ip` tool it finds only those of interfaces that have a carrier.
 */
export function hostAddresses(): string[] {
  return everyAddress().sort();
}

function everyAddress(): string[] {
  try {
    return allAddressesSync().map(({ address }) => address);
  } catch {
    return Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map(({ address }) => address));
  }
}
