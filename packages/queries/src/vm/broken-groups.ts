/**
 * Finds violated affinity and anti-affinity groups. Quorate obeys them when it places a VM, but a manual move or a new
 * rule can break them, and no VM is moved to repair that.
 */
import type { VmsConfig, NodeId } from "@quorate/contracts";
import type { VmLine } from "./schema.ts";

type Groups = Pick<VmsConfig, "together" | "apart">;
type Placed = Pick<VmLine, "vm" | "node" | "state">;

export interface BrokenGroup {
  placement: "together" | "apart";
  /** The members that break the rule, and their hosts. */
  vms: { vm: string; node: NodeId }[];
}

/** Only VMs that have a process count. A VM that is stopped or down will be placed by the rules when it starts. */
export function brokenGroups(groups: Groups | undefined, lines: readonly Placed[]): BrokenGroup[] {
  if (groups === undefined) return [];
  const nodes = new Map(lines.map(({ vm, node, state }) => [vm, isOff(state) ? null : node]));
  const located = (members: readonly string[]) =>
    members.flatMap((vm) => {
      const node = nodes.get(vm) ?? null;
      return node === null ? [] : { vm, node };
    });
  const split = groups.together.map(located).filter((vms) => vms.some(({ node }) => node !== vms[0]?.node));
  const colocated = groups.apart
    .flatMap((members) => [...Map.groupBy(located(members), ({ node }) => node).values()])
    .filter((vms) => vms.length > 1);
  return [
    ...split.map((vms) => ({ placement: "together" as const, vms })),
    ...colocated.map((vms) => ({ placement: "apart" as const, vms })),
  ];
}

export function isOff(state: string): boolean {
  return state === "stopped" || state === "down" || state === "ended";
}

/**
 * Adds a note to each VM that breaks a rule. The note names only one other member, because a group may have thousands.
 */
export function withGroupNotes(groups: Groups | undefined, lines: VmLine[]): VmLine[] {
  const notes = new Map<string, string[]>();
  for (const broken of brokenGroups(groups, lines))
    for (const { vm } of broken.vms) notes.set(vm, [...(notes.get(vm) ?? []), noteOn(broken, vm)]);
  if (notes.size === 0) return lines;
  return lines.map((line) => ({ ...line, troubles: [...line.troubles, ...new Set(notes.get(line.vm))] }));
}

/** Returns a warning for each rule that the VM would break on the node `to`. */
export function groupWarnings(
  groups: Groups | undefined,
  lines: readonly Placed[],
  vm: string,
  to: NodeId,
): string[] {
  const moved = lines.map((line) => (line.vm === vm ? { ...line, node: to } : line));
  const broken = brokenGroups(groups, moved).filter(({ vms }) => vms.some((each) => each.vm === vm));
  return [...new Set(broken.map((each) => `On node ${to}, ${vm} ${breach(each, vm)}.`))];
}

function noteOn(broken: BrokenGroup, vm: string): string {
  return `it ${breach(broken, vm)}`;
}

function breach({ placement, vms }: BrokenGroup, vm: string): string {
  if (placement === "apart")
    return `breaks an apart group: it shares its host with ${vms.find((other) => other.vm !== vm)?.vm}`;
  const own = vms.find((each) => each.vm === vm)?.node;
  const other = vms.find(({ node }) => node !== own);
  return `breaks a together group: ${other?.vm} is on node ${other?.node}`;
}
