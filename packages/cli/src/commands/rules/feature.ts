import {
  type ClusterConfig,
  hostsWithout,
  type NodeId,
  QuorateError,
  type VmFeature,
  vmRuleSettings,
} from "@quorate/contracts";
import { fetchVmKnowledge, hostVersions, NO_VMS } from "@quorate/queries";
import { type Bus, QUORATE_VERSION } from "@quorate/runtime";

interface Change {
  readonly before: ClusterConfig;
  readonly after: ClusterConfig;
}

/**
 * Refuses a new rule while a host has an older version, which accepts the keys but ignores them, and keeps a soft group
 * strictly. Rules can always be removed. Throws QuorateError UNSAFE.
 */
export async function requireVmRules(bus: Bus, nodeId: NodeId, change: Change): Promise<void> {
  await requireFeature(bus, nodeId, change, "vm-rules", rulesIn);
  await requireFeature(bus, nodeId, change, "safe-defaults", ({ machines }) =>
    (machines?.rules ?? []).flatMap(({ vm, shutdownGraceMs }) =>
      shutdownGraceMs === undefined ? [] : `${vm} ${shutdownGraceMs}`,
    ),
  );
  await requireFeature(bus, nodeId, change, "libvirt-tools", ({ machines }) =>
    machines?.libvirtTools === "follow" ? ["follow"] : [],
  );
}

async function requireFeature(
  bus: Bus,
  nodeId: NodeId,
  { before, after }: Change,
  feature: VmFeature,
  settingsIn: (config: ClusterConfig) => string[],
): Promise<void> {
  const inUse = new Set(settingsIn(before));
  if (settingsIn(after).every((setting) => inUse.has(setting))) return;
  const nodes = after.nodes.map(({ id }) => id).filter((node) => before.nodes.some(({ id }) => id === node));
  const known = before.machines === undefined ? null : await fetchVmKnowledge(bus, nodeId, NO_VMS);
  // This node's copies count first, because an older master drops the features from the reports of newer hosts.
  const all = [...(known?.master?.reports ?? []), ...(known?.own.reports ?? [])];
  const reports = Object.fromEntries(all.map((report) => [report.node, report]));
  const lacking = hostsWithout(feature, nodes, reports);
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

/** One string for each setting that needs the feature. */
function rulesIn({ machines }: ClusterConfig): string[] {
  const { rules, softGroups, keys } = vmRuleSettings(machines);
  const ofVms = rules.flatMap(({ vm, ...rest }) => Object.entries(rest).map((rule) => [vm, rule]));
  return [...ofVms, ...softGroups, ...keys].map((setting) => JSON.stringify(setting));
}
