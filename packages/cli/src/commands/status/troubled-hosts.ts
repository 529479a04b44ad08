import type { ReceivedReason } from "@quorate/contracts";
import type { Status } from "@quorate/queries";

/** The problems of the other hosts, under a heading such as "On h2, h8:". Hosts with the same problems share one. */
export function troubledHosts({
  others = [],
  nodes,
}: Status): { where: string; problems: ReceivedReason[] }[] {
  const nameOf = (node: number) => nodes.find(({ id }) => id === node)?.name ?? `node ${node}`;
  const alike = Map.groupBy(
    others.filter(({ problems }) => problems.length > 0),
    ({ problems }) => problems.map(({ message }) => message).join("\n"),
  );
  return [...alike.values()].map((hosts) => ({
    where: `On ${hosts.map(({ node }) => nameOf(node)).join(", ")}:`,
    problems: hosts[0]?.problems ?? [],
  }));
}
