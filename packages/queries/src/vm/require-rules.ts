import { type ClusterConfig, hasSafeDefaults, type NodeId, QuorateError } from "@quorate/contracts";
import { type Bus, QUORATE_VERSION } from "@quorate/runtime";
import { hostVersions } from "../host-versions.ts";
import { fetchVmKnowledge, NO_VMS } from "./requests.ts";

interface Change {
  readonly before: ClusterConfig;
  readonly after: ClusterConfig;
}

/**
 * Refuses to give a VM its own `shutdown_grace` while a host runs 1.1.0, which accepts the key but ignores it. The rule
 * can always be removed. Throws QuorateError UNSAFE.
 */
export async function requireVmRules(bus: Bus, nodeId: NodeId, { before, after }: Change): Promise<void> {
  const inUse = shutdownGracesIn(before);
  if (shutdownGracesIn(after).isSubsetOf(inUse)) return;
  const nodes = after.nodes.map(({ id }) => id).filter((node) => before.nodes.some(({ id }) => id === node));
  const known = before.machines === undefined ? null : await fetchVmKnowledge(bus, nodeId, NO_VMS);
  const all = [...(known?.master?.reports ?? []), ...(known?.own.reports ?? [])];
  const reports = Object.fromEntries(all.map((report) => [report.node, report]));
  const lacking = nodes.filter((node) => !hasSafeDefaults(reports[node]));
  const older = lacking.filter((node) => node in reports);
  if (older.length > 0) {
    throw new QuorateError(
      "UNSAFE",
      `These rules for VMs need a newer version of Quorate on node ${older.join(", node ")}, which would ignore them. Nothing was changed.`,
      "Upgrade all hosts first. See: quorate upgrade --help",
    );
  }
  // All hosts had the feature when the first rule was set, so one that is down must not block the next.
  if (inUse.size > 0) return;
  const unknown = (await hostVersions(bus, lacking)).filter(({ version }) => version !== QUORATE_VERSION);
  if (unknown.length === 0) return;
  throw new QuorateError(
    "UNSAFE",
    `It is not known whether the version of Quorate on node ${unknown.map(({ node }) => node).join(", node ")} follows these rules for VMs. Nothing was changed.`,
    "All hosts must run this version before the first rule is set. See: quorate status -v",
  );
}

function shutdownGracesIn({ machines }: ClusterConfig): Set<string> {
  const rules = (machines?.rules ?? []).filter(({ shutdownGraceMs }) => shutdownGraceMs !== undefined);
  return new Set(rules.map(({ vm, shutdownGraceMs }) => `${vm} ${shutdownGraceMs}`));
}
