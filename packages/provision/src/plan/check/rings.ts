/** The advice of `quorate check` on rings. None of it is a fault, because a cluster with one ring works. */
import { type ClusterConfig, quotedForShell } from "@quorate/contracts";
import { listensOnlyOnRing0 } from "../rings/bus-listener.ts";
import { describeRings } from "../rings/describe.ts";
import { suitableNetworks, unusedNetworks } from "../rings/unused.ts";
import type { AddFinding, InspectedHost } from "./host.ts";

export function findRings(
  config: ClusterConfig,
  inspected: readonly InspectedHost[],
  note: AddFinding,
): void {
  const hosts = new Map(inspected.map(({ host, facts }) => [host, facts]));
  const members = inspected.map(({ host, node }) => ({
    host,
    node: node.id,
    address: node.addresses[0] ?? "",
  }));
  const further = describeRings({ config, members }, hosts)
    .slice(1)
    .map(({ network }) => network);
  const unused = suitableNetworks(unusedNetworks({ config, members }, hosts));
  // The command removes a ring that it does not name, so it is given only if all of them are known.
  const isKnown = inspected.length === config.nodes.length && !further.includes(null);
  const up = (added: readonly string[]) =>
    ["quorate up", ...[...hosts.keys()].map(quotedForShell), "--rings", ...further, ...added].join(" ");
  const adding = `To test and add ${unused.length === 1 ? "it" : "them"} without an interruption: ${up(unused)}`;
  const shared = `All hosts are also in ${unused.join(" and ")}.`;
  if (config.rings.length === 1 && config.nodes.length > 1) {
    const remedy =
      unused.length > 0
        ? `${shared} ${adding}`
        : "A second network on another switch avoids that: networks.md in the manual";
    note(
      "NOT_QUORATE",
      null,
      `The cluster has only one ring. While its switch reboots, ${outageOf(config)}.`,
      remedy,
    );
  } else if (unused.length > 0 && isKnown) {
    note("USAGE", null, `All hosts are in ${unused.join(" and ")}, which the cluster does not use.`, adding);
  }
  for (const { host, node, facts } of inspected) {
    const lacking = node.addresses.length;
    if (lacking < config.rings.length) {
      const remedy = isKnown
        ? `Once it has an address in ${further[lacking - 1]}: ${up([])}`
        : "To add it: networks.md in the manual";
      note(
        "ADDRESS_MISSING",
        host,
        `is not on ring ${lacking}, so it is cut off sooner than the others`,
        remedy,
      );
    }
    if (listensOnlyOnRing0(config, node.id, facts)) {
      const what = "accepts the bus only on ring 0, so commands and VM failover need that ring";
      note("STATE_MISSING", host, what, "Run there, on one host after the other: systemctl restart quorate");
    }
  }
}

function outageOf({ twoNode, clusterIps, machines }: ClusterConfig): string {
  if (twoNode !== undefined)
    return "the hosts lose each other, and one is switched off if its power device can be reached";
  const effects = [
    ...(clusterIps.length === 0 ? [] : ["no host serves the cluster address"]),
    ...(machines === undefined ? [] : ["all protected VMs are paused"]),
  ];
  return `it has no quorum${effects.length === 0 ? "" : `: ${effects.join(", and ")}`}`;
}
