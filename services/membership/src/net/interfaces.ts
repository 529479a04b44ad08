import { networkInterfaces } from "node:os";
import { canonicalAddress, isInNetwork } from "@quorate/contracts/addresses";
import type { HostAddress } from "@quorate/runtime";

/** The addresses of all interfaces with carrier, including loopback, in the kernel's order. The call is cheap. */
export function hostAddresses(): HostAddress[] {
  const found: HostAddress[] = [];
  for (const [interfaceName, entries] of Object.entries(networkInterfaces())) {
    for (const entry of entries ?? []) {
      const prefixLength = Number(entry.cidr?.split("/")[1] ?? (entry.family === "IPv6" ? 128 : 32));
      found.push({
        interfaceName,
        family: entry.family === "IPv6" ? 6 : 4,
        address: entry.address,
        prefixLength,
      });
    }
  }
  return found;
}

/** Compares two addresses by value, whatever their notation. A zone (`%eth0`) is ignored. */
export function sameAddress(left: string, right: string): boolean {
  const address = canonicalAddress(withoutZone(left));
  return address !== undefined && address === canonicalAddress(withoutZone(right));
}

/** Whether `other` lies in the network of a host's address, by that interface's own mask. */
export function inNetworkOf({ address, prefixLength }: HostAddress, other: string): boolean {
  return isInNetwork(withoutZone(other), `${withoutZone(address)}/${prefixLength}`);
}

function withoutZone(address: string): string {
  return address.split("%", 1)[0] ?? "";
}
