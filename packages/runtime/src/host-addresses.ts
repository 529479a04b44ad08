import { execFile, execFileSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import { promisify } from "node:util";

/** One address of this host. */
export interface HostAddress {
  readonly interfaceName: string;
  readonly family: 4 | 6;
  readonly address: string;
  readonly prefixLength: number;
}

/**
 * `os.networkInterfaces` omits interfaces without carrier. A host that boots before its switch, or has a cable
 * unplugged, still has its addresses, so this module uses `ip` instead.
 */
const COMMAND = ["-json", "address", "show"];
const LIMIT_MS = 2000;

interface Link {
  ifname: string;
  addr_info?: { family: string; local?: string; prefixlen?: number }[];
}

/** Parses the output of `ip -json address show`. */
export function parseAddresses(text: string): HostAddress[] {
  const links = JSON.parse(text) as Link[];
  return links.flatMap(({ ifname, addr_info: infos = [] }) =>
    infos.flatMap(({ family, local, prefixlen }) => {
      if (local === undefined || (family !== "inet" && family !== "inet6")) return [];
      const isFour = family === "inet";
      return [
        {
          interfaceName: ifname,
          family: isFour ? (4 as const) : (6 as const),
          address: local,
          prefixLength: prefixlen ?? (isFour ? 32 : 128),
        },
      ];
    }),
  );
}

/** Lists all addresses, including those of interfaces without carrier. Throws if `ip` cannot be run. */
export async function allAddresses(): Promise<HostAddress[]> {
  const { stdout } = await promisify(execFile)("ip", COMMAND, { timeout: LIMIT_MS });
  return parseAddresses(stdout);
}

/** Like `allAddresses`, but blocking. It is meant for CLI commands. */
export function allAddressesSync(): HostAddress[] {
  return parseAddresses(execFileSync("ip", COMMAND, { encoding: "utf8", timeout: LIMIT_MS }));
}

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
