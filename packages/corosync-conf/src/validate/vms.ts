import type { NodeConfig, VmsConfig } from "@quorate/contracts";
import { parseAddress } from "@quorate/contracts/addresses";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { checkPlacement } from "./placement.ts";
import { refuseCycles } from "./start-order.ts";
import { TypedSection } from "./typed-section.ts";
import { type Group, readGroups } from "./vm-groups.ts";
import { readVmRules } from "./vm-rules.ts";

/** Reads the `machines` section. Returns undefined if there is none. `nodes` is null if the node list has errors. */
export function readVms(
  root: ConfSection,
  nodes: readonly NodeConfig[] | null,
  findings: Findings,
): VmsConfig | undefined {
  const sections = sectionsNamed(root, "machines");
  const [first] = sections;
  if (first === undefined) return undefined;
  const typed = new TypedSection("machines", sections, findings, first);
  const groups = sections.flatMap((section) => readGroups(section, findings));
  const byVm = readVmRules(sections, nodes, findings);
  const maximumPerNode = typed.integer("maximum_per_node")?.value ?? null;
  refuseCycles(byVm, findings);
  checkPlacement({ groups, byVm, nodeCount: nodes?.length ?? null, maximumPerNode }, findings);
  // A section with only a name changes nothing.
  const rules = [...byVm.values()].map((each) => each.rules).filter((each) => Object.keys(each).length > 1);
  const softTogether = membersOf(groups, "together", false);
  const softApart = membersOf(groups, "apart", false);
  const bandwidth = typed.integer("migration_bandwidth")?.value;
  const resyncMibPerS = typed.integer("resync_bandwidth")?.value;
  const rebuildAfterMs = typed.integer("rebuild_after")?.value;
  const verifyDays = typed.integer("verify_days")?.value;
  const libvirtTools = typed.get("libvirt_tools")?.value;
  const luns = [...new Set(sections.flatMap((section) => readLuns(section, findings)))];
  return {
    hypervisor: typed.stringOrDefault("hypervisor").value,
    migrationPort: typed.integerOrDefault("migration_port").value,
    storageSettleMs: typed.integerOrDefault("storage_settle").value,
    relocateAfterMs: typed.integerOrDefault("relocate_after").value,
    bootGraceMs: typed.integerOrDefault("boot_grace").value,
    shutdownGraceMs: typed.integerOrDefault("shutdown_grace").value,
    ...(!typed.isWritten("shutdown_grace") && { stopsWait: true as const }),
    storagePatienceMs: typed.integerOrDefault("storage_patience").value,
    memoryPercent: typed.integerOrDefault("memory_percent").value,
    vcpuPercent: typed.integerOrDefault("vcpu_percent").value,
    ...(!typed.isWritten("vcpu_percent") && { vcpusOnlyRank: true as const }),
    maximumPerNode,
    liveMovesPerNode: typed.integerOrDefault("live_moves_per_node").value,
    ...(bandwidth === undefined ? {} : { migrationBandwidthMibPerS: bandwidth }),
    ...(typed.get("migration_encryption")?.value === "off" ? { migrationEncryption: "off" as const } : {}),
    ...(typed.get("replication_encryption")?.value === "off"
      ? { replicationEncryption: "off" as const }
      : {}),
    ...(resyncMibPerS === undefined ? {} : { resyncMibPerS }),
    ...(rebuildAfterMs === undefined ? {} : { rebuildAfterMs }),
    ...(verifyDays === undefined ? {} : { verifyDays }),
    storage: sections.flatMap((section) => readStorage(section, findings)),
    storageNetworks: sections.flatMap((section) => readStorageNetwork(section, findings)),
    sharedMounts: sections.flatMap((section) => readSharedMount(section, findings)),
    ...(luns.length === 0 ? {} : { luns }),
    together: membersOf(groups, "together", true),
    apart: membersOf(groups, "apart", true),
    ...(softTogether.length === 0 ? {} : { softTogether }),
    ...(softApart.length === 0 ? {} : { softApart }),
    ...(rules.length === 0 ? {} : { rules }),
    ...readStarts(typed),
    ...readRebalance(typed),
    ...(libvirtTools === "follow" || libvirtTools === "ignore" ? { libvirtTools } : {}),
  };
}

function membersOf(groups: readonly Group[], placement: Group["placement"], isStrict: boolean): string[][] {
  return groups
    .filter((group) => group.placement === placement && group.isStrict === isStrict)
    .map(({ members }) => members);
}

function readStarts(typed: TypedSection): Pick<VmsConfig, "startsPerNode" | "readyAfterMs"> {
  const startsPerNode = typed.integer("starts_per_node")?.value;
  const readyAfterMs = typed.integerOrDefault("ready_after").value;
  return {
    ...(startsPerNode === undefined ? {} : { startsPerNode }),
    ...(readyAfterMs === 0 ? {} : { readyAfterMs }),
  };
}

function readRebalance(typed: TypedSection): Pick<VmsConfig, "rebalance"> {
  if (typed.stringOrDefault("rebalance").value === "off") return {};
  const thresholdPercent = typed.integerOrDefault("rebalance_threshold").value;
  return { rebalance: { thresholdPercent, cooldownMs: typed.integerOrDefault("rebalance_cooldown").value } };
}

function readStorage(machines: ConfSection, findings: Findings): VmsConfig["storage"] {
  return sectionsNamed(machines, "storage").flatMap((section) => {
    const typed = new TypedSection("machines.storage", [section], findings, section);
    typed.require(["address", "port"], findings);
    const address = parseAddress(typed.string("address")?.value ?? "");
    const port = typed.integer("port");
    return address === undefined || port === undefined ? [] : [{ address: address.text, port: port.value }];
  });
}

function readStorageNetwork(
  machines: ConfSection,
  findings: Findings,
): NonNullable<VmsConfig["storageNetworks"]> {
  return sectionsNamed(machines, "storage_network").flatMap((section) => {
    const typed = new TypedSection("machines.storage_network", [section], findings, section);
    typed.require(["network"], findings);
    const network = typed.string("network");
    return network === undefined
      ? []
      : [{ network: network.value, ports: typed.stringOrDefault("ports").value }];
  });
}

function readSharedMount(machines: ConfSection, findings: Findings): string[] {
  return sectionsNamed(machines, "shared_mount").flatMap((section) => {
    const typed = new TypedSection("machines.shared_mount", [section], findings, section);
    typed.require(["path"], findings);
    const path = typed.string("path");
    return path === undefined ? [] : [path.value];
  });
}

function readLuns(machines: ConfSection, findings: Findings): string[] {
  return sectionsNamed(machines, "lun").flatMap((section) => {
    const typed = new TypedSection("machines.lun", [section], findings, section);
    typed.require(["wwid"], findings);
    return typed.string("wwid")?.value ?? [];
  });
}
