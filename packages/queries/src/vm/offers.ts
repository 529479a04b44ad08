/** Which hosts could start a VM, for `vm list`, `vm define` and `status`. */
import type { NodeId, OfferSummary, Problem, UnmetRequirement } from "@quorate/contracts";
import { lackText } from "@quorate/contracts/lack-text";
import type { VmLine } from "./schema.ts";

type VmOffers = NonNullable<VmLine["offers"]>;

/** How many VMs one line of `status` names. */
const NAMED_AT_MOST = 5;

/** Looks a VM up in the summary. `node` is its present or last host. Undefined: every host has all that it needs. */
export function offersByVm(
  summary: OfferSummary | undefined,
): (vm: string, node: NodeId) => VmOffers | undefined {
  const lacks = new Map<string, UnmetRequirement[]>();
  // The summary's order depends on which other VMs it covers.
  const sorted = summary?.lacking.toSorted((left, right) => left.what.localeCompare(right.what, "en")) ?? [];
  for (const { vms, ...lack } of sorted)
    for (const vm of vms) lacks.set(vm, [...(lacks.get(vm) ?? []), lack]);
  const unknown = new Map(summary?.unchecked.flatMap(({ nodes, vms }) => vms.map((vm) => [vm, nodes])));
  return (vm, node) => {
    const lacking = lacks.get(vm) ?? [];
    const unchecked = (unknown.get(vm) ?? []).filter((each) => each !== node);
    if (lacking.length === 0 && unchecked.length === 0) return undefined;
    const others = new Set([node, ...unchecked, ...lacking.flatMap(({ nodes }) => nodes)]);
    return { lacking, unchecked, able: (summary?.hosts ?? []).filter((each) => !others.has(each)) };
  };
}

/** The requirements that other hosts lack, if no other host meets all of the VM's requirements. */
export function lackedEverywhere({ offers, node, keeper }: VmLine): UnmetRequirement[] {
  if (offers === undefined || offers.able.length + offers.unchecked.length > 0) return [];
  return offers.lacking.filter(({ nodes }) => nodes.some((each) => each !== (node ?? keeper)));
}

/** Returns true if no other host has confirmed that it could start the VM, and some are still unchecked. */
export function isUnconfirmed({ offers }: Pick<VmLine, "offers">): boolean {
  return offers !== undefined && offers.able.length === 0 && offers.unchecked.length > 0;
}

export function lackWithRemedy(lack: UnmetRequirement): string {
  return `${lackText(lack)}. ${lack.remedy}`;
}

function uncheckedText(nodes: readonly NodeId[]): string {
  return `it is not known whether ${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")} can start it (not checked yet, or its UEFI variables or TPM state are not copied yet)`;
}

/** The lines below the table of `vm list`. */
export function offerNotes(line: Pick<VmLine, "offers">): string[] {
  const { lacking = [], unchecked = [] } = line.offers ?? {};
  return [...lacking.map(lackWithRemedy), ...(isUnconfirmed(line) ? [uncheckedText(unchecked)] : [])];
}

/** One problem for each thing that hosts lack for VMs which should run. */
export function lackProblems(lines: readonly VmLine[]): Problem[] {
  const all = lines.flatMap(({ vm, wanted, offers }) =>
    wanted === "running" ? (offers?.lacking ?? []).map((lack) => ({ vm, lack })) : [],
  );
  return [...Map.groupBy(all, ({ lack }) => lackText(lack))].map(([text, group]) => {
    const names = group
      .slice(0, NAMED_AT_MOST)
      .map(({ vm }) => vm)
      .join(", ");
    const more = group.length > NAMED_AT_MOST ? ` and ${group.length - NAMED_AT_MOST} more` : "";
    const { nodes = [], kind = "", remedy = "" } = group[0]?.lack ?? {};
    const message = `N${text.slice(1)}, so ${names}${more} cannot start there.`;
    return { code: "host_lacks", message, facts: { nodes: nodes.join(), kind, remedy } };
  });
}
