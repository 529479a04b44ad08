import { isLoopback, parseAddress, unusableReason } from "@quorate/contracts/addresses";

/**
 * Returns a resolver for the names in the text of an /etc/hosts. Loopback lines are skipped, because Debian maps a
 * host's own name to 127.0.1.1, which no other host can reach.
 */
export function hostsResolver(hostsText: string): (name: string) => string | undefined {
  const addresses = new Map<string, string>();
  for (const line of hostsText.split("\n")) {
    const [text = "", ...names] = (line.split("#")[0] ?? "").trim().split(/\s+/);
    const address = parseAddress(text);
    if (address === undefined || isLoopback(address) || unusableReason(address) !== undefined) continue;
    for (const name of names) {
      const key = name.toLowerCase();
      if (!addresses.has(key)) addresses.set(key, address.text);
    }
  }
  return (name) => addresses.get(name.toLowerCase());
}
