import { isIP } from "node:net";
import { isInNetwork } from "@quorate/contracts/addresses";
import type { StorageEndpoint, StorageNetwork } from "../storage/endpoints.ts";

/** Whether the endpoint lies in one of the networks, on one of its ports. */
export function isWithin({ address, port }: StorageEndpoint, networks: readonly StorageNetwork[]): boolean {
  return networks.some(({ network, ports }) => {
    const isOpen = portRanges(ports).some(([first, last]) => first <= port && port <= last);
    return isOpen && isInNetwork(address, network);
  });
}

/** Whether the network can be gated: it needs a valid address with a prefix length, and valid ports. */
export function isStorageNetwork({ network, ports }: StorageNetwork): boolean {
  const [base = "", prefix = "", ...rest] = network.split("/");
  const longest = { 0: -1, 4: 32, 6: 128 }[isIP(base)] ?? -1;
  // An IPv4-mapped IPv6 address would be gated in the wrong address family.
  const isSubnet = /^\d{1,3}$/.test(prefix) && Number(prefix) <= longest && !/%|^::ffff:/i.test(base);
  const isPort = (port: number): boolean => port >= 1 && port <= 65_535;
  const arePorts =
    /^\d{1,5}(-\d{1,5})?(,\d{1,5}(-\d{1,5})?)*$/.test(ports) &&
    portRanges(ports).every(([first, last]) => isPort(first) && isPort(last) && first <= last);
  return isSubnet && rest.length === 0 && arePorts;
}

/** Parses a list such as `3300,6800-7568` into pairs of first and last port. */
export function portRanges(ports: string): (readonly [number, number])[] {
  return ports.split(",").map((part) => {
    const [first = "", last = first] = part.split("-");
    return [Number(first), Number(last)];
  });
}
