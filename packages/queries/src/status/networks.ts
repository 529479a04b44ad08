import { type Network, nodesText } from "@quorate/contracts";

/** Describes which hosts cannot reach each other on the network. Returns null if no partition is known. */
export function partitionText({ sides }: Network): string | null {
  const [first, ...others] = sides.map(nodesText);
  return others.length === 0 ? null : `${first} cannot reach ${others.join(", nor ")}`;
}

/** Returns one line for each monitored network. */
export function networkRows(networks: readonly Network[]): string[] {
  return networks.map((network) => {
    const { device, sides, unknown } = network;
    const [side = []] = sides;
    const whole = side.length > 1 ? `${nodesText(side)} reach each other` : null;
    const known = partitionText(network) ?? whole;
    const rest = unknown.length === 0 ? null : `not known of ${nodesText(unknown)}`;
    return `${device}: ${[known, rest].filter((text) => text !== null).join("; ") || "no other host is there"}`;
  });
}
