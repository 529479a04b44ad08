/** Chooses the host for a second copy. The shell surveys each candidate against which there is no objection yet. */
import { type NodeId, QuorateError, rulesOf, type VmId } from "@quorate/contracts";
import type { PlanPolicy } from "../planner/planner.ts";
import { lackOfRoom } from "./room.ts";

export interface ClusterHosts {
  readonly nodes: readonly NodeId[];
  readonly members: readonly NodeId[] | undefined;
  readonly policy: Pick<PlanPolicy, "blocked" | "rules">;
}

export type Candidate = { readonly node: NodeId } & (
  | { readonly objection: string }
  | { readonly objection?: undefined; readonly freeBytes: number }
);

/** Lists the host that was named, or else every host except `from`, with what is known against it without a survey. */
export function candidateHosts(
  { nodes, members, policy }: ClusterHosts,
  { vm, from, to }: { vm: VmId; from: NodeId; to: NodeId | undefined },
): { node: NodeId; objection: string | null }[] {
  const { hosts } = rulesOf(policy.rules, vm) ?? {};
  const objectionTo = (node: NodeId) => {
    if (!nodes.includes(node)) return "It is not a host of this cluster.";
    if (hosts?.includes(node) === false) return `The rule \`hosts\` of ${vm} excludes it.`;
    if (members?.includes(node) !== true) return "It is not in the cluster at present.";
    return to === undefined && policy.blocked.includes(node) ? "It is drained." : null;
  };
  const candidates = to === undefined ? nodes.filter((node) => node !== from) : [to];
  return candidates.map((node) => ({ node, objection: objectionTo(node) }));
}

/** Reads a host's survey. `mustExist`: an operator has named the directory. */
export function surveyedHost(
  node: NodeId,
  survey: { lacks: readonly string[]; isDirectory: boolean; freeBytes: number | null },
  { directory, mustExist, bytes }: { directory: string; mustExist: boolean; bytes: number },
): Candidate {
  const { lacks, isDirectory, freeBytes } = survey;
  if (lacks.length > 0) return { node, objection: lacks.join(" ") };
  // A typing error or a missing mount would otherwise fill the root file system.
  if (mustExist && !isDirectory) return { node, objection: `It has no directory ${directory}.` };
  if (freeBytes === null) return { node, objection: `${directory} is not on a local disk there.` };
  const lack = lackOfRoom(freeBytes, bytes);
  return lack === null ? { node, freeBytes } : { node, objection: `${directory} ${lack}.` };
}

/** Returns a host that the VM prefers, or else the one with the most free space. Throws QuorateError. */
export function bestHost(policy: ClusterHosts["policy"], vm: VmId, candidates: readonly Candidate[]): NodeId {
  const { prefer = [] } = rulesOf(policy.rules, vm) ?? {};
  const rank = (node: NodeId) => (prefer.includes(node) ? prefer.indexOf(node) : prefer.length);
  const [best] = candidates
    .flatMap((each) => (each.objection === undefined ? each : []))
    .sort((a, b) => rank(a.node) - rank(b.node) || b.freeBytes - a.freeBytes);
  if (best !== undefined) return best.node;
  const objections = candidates.map(({ node, objection }) => `\n  node ${node}: ${objection}`).join("");
  throw new QuorateError(
    "UNSAFE",
    `No host can take a second copy of ${vm}. Nothing was changed.${objections}`,
    "Correct that, or choose another host with --to or another place with --directory.",
  );
}
