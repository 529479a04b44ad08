/** Finds running VMs that are not where their own rules or their soft groups want them. */
import { type NodeId, quotedForShell, type Reason } from "@quorate/contracts";
import { brokenGroups, isOff } from "./broken-groups.ts";
import type { KnownVms } from "./lines.ts";
import type { VmLine } from "./schema.ts";

type Line = Pick<VmLine, "vm" | "node" | "state" | "rules">;

const SEE_REBALANCE = "To see what can be moved: quorate rebalance --dry-run";

function running(lines: readonly Line[]): (Line & { node: NodeId })[] {
  return lines.flatMap((line) =>
    line.node === null || isOff(line.state) ? [] : { ...line, node: line.node },
  );
}

/** A new rule can exclude the host on which a VM runs. The VM is not stopped for that. */
export function vmsOutsideHosts(lines: readonly Line[]): Reason[] {
  return running(lines).flatMap(({ vm, node, rules }) => {
    if (rules?.hosts === undefined || rules.hosts.includes(node)) return [];
    const message = `${vm} runs on node ${node}, but its rule \`hosts\` allows only node ${rules.hosts.join(", node ")}.`;
    const remedy = `Change the rule, or move it: quorate vm move ${quotedForShell(vm)} ${rules.hosts[0]}`;
    return { code: "outside_hosts" as const, message, facts: { vm, node, remedy } };
  });
}

/** Soft groups and preferences that are not met. They do not make the cluster degraded. */
export function unmetSoftRules(groups: KnownVms["groups"], lines: readonly Line[]): Reason[] {
  const soft = { together: groups?.softTogether ?? [], apart: groups?.softApart ?? [] };
  const ofGroups = brokenGroups(soft, lines).map(({ placement, vms }) => {
    const names = vms.map(({ vm }) => vm).join(", ");
    const nodes = [...new Set(vms.map(({ node }) => node))].join(", node ");
    return placement === "apart"
      ? `${names} share node ${nodes}, although their soft group is to run apart.`
      : `${names} are on node ${nodes}, although their soft group is to run together.`;
  });
  const ofVms = running(lines).flatMap(({ vm, node, rules }) => {
    const [best = node] = rules?.prefer ?? [];
    return best === node ? [] : `${vm} runs on node ${node}, and prefers node ${best}.`;
  });
  return [...ofGroups, ...ofVms].map((message) => ({
    code: "soft_rule_unmet",
    message,
    facts: { remedy: SEE_REBALANCE },
  }));
}
