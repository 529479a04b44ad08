import { type VmsConfig, splitVmNames } from "@quorate/contracts";
import { parseAddress } from "@quorate/contracts/addresses";
import type { ConfSection } from "../syntax/document.ts";
import { sectionsNamed } from "../syntax/document.ts";
import type { Findings } from "./findings.ts";
import { TypedSection } from "./typed-section.ts";

/** Reads the `machines` section. Returns undefined if there is none. */
export function readVms(root: ConfSection, findings: Findings): VmsConfig | undefined {
  const sections = sectionsNamed(root, "machines");
  const [first] = sections;
  if (first === undefined) return undefined;
  const typed = new TypedSection("machines", sections, findings, first);
  const groups = sections.flatMap((section) => readGroups(section, findings));
  refuseContradictions(groups, findings);
  const bandwidth = typed.integer("migration_bandwidth")?.value;
  const resyncMibPerS = typed.integer("resync_bandwidth")?.value;
  const rebuildAfterMs = typed.integer("rebuild_after")?.value;
  const luns = [...new Set(sections.flatMap((section) => readLuns(section, findings)))];
  return {
    hypervisor: typed.stringOrDefault("hypervisor").value,
    migrationPort: typed.integerOrDefault("migration_port").value,
    storageSettleMs: typed.integerOrDefault("storage_settle").value,
    relocateAfterMs: typed.integerOrDefault("relocate_after").value,
    bootGraceMs: typed.integerOrDefault("boot_grace").value,
    shutdownGraceMs: typed.integerOrDefault("shutdown_grace").value,
    storagePatienceMs: typed.integerOrDefault("storage_patience").value,
    memoryPercent: typed.integerOrDefault("memory_percent").value,
    vcpuPercent: typed.integerOrDefault("vcpu_percent").value,
    maximumPerNode: typed.integer("maximum_per_node")?.value ?? null,
    liveMovesPerNode: typed.integerOrDefault("live_moves_per_node").value,
    ...(bandwidth === undefined ? {} : { migrationBandwidthMibPerS: bandwidth }),
    ...(resyncMibPerS === undefined ? {} : { resyncMibPerS }),
    ...(rebuildAfterMs === undefined ? {} : { rebuildAfterMs }),
    storage: sections.flatMap((section) => readStorage(section, findings)),
    storageNetworks: sections.flatMap((section) => readStorageNetwork(section, findings)),
    sharedMounts: sections.flatMap((section) => readSharedMount(section, findings)),
    ...(luns.length === 0 ? {} : { luns }),
    together: groups.flatMap(({ placement, members }) => (placement === "together" ? [members] : [])),
    apart: groups.flatMap(({ placement, members }) => (placement === "apart" ? [members] : [])),
  };
}

function readStorage(machines: ConfSection, findings: Findings): VmsConfig["storage"] {
  return sectionsNamed(machines, "storage").flatMap((section) => {
    const typed = new TypedSection("machines.storage", [section], findings, section);
    for (const key of ["address", "port"]) requireKey(typed, key, section, findings);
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
    requireKey(typed, "network", section, findings);
    const network = typed.string("network");
    return network === undefined
      ? []
      : [{ network: network.value, ports: typed.stringOrDefault("ports").value }];
  });
}

function readSharedMount(machines: ConfSection, findings: Findings): string[] {
  return sectionsNamed(machines, "shared_mount").flatMap((section) => {
    const typed = new TypedSection("machines.shared_mount", [section], findings, section);
    requireKey(typed, "path", section, findings);
    const path = typed.string("path");
    return path === undefined ? [] : [path.value];
  });
}

function readLuns(machines: ConfSection, findings: Findings): string[] {
  return sectionsNamed(machines, "lun").flatMap((section) => {
    const typed = new TypedSection("machines.lun", [section], findings, section);
    requireKey(typed, "wwid", section, findings);
    return typed.string("wwid")?.value ?? [];
  });
}

interface Group {
  readonly placement: string;
  readonly members: string[];
  readonly section: ConfSection;
}

function readGroups(machines: ConfSection, findings: Findings): Group[] {
  return sectionsNamed(machines, "group").flatMap((section) => {
    const typed = new TypedSection("machines.group", [section], findings, section);
    for (const key of ["placement", "members"]) requireKey(typed, key, section, findings);
    const placement = typed.string("placement");
    const members = typed.string("members");
    if (placement === undefined || members === undefined) return [];
    const names = [...new Set(splitVmNames(members.value))].sort();
    if (names.length < 2) {
      findings.warning(members.position ?? section, "a group with one VM has no effect", "name at least two");
    }
    return [{ placement: placement.value, members: names, section }];
  });
}

/**
 * Rejects two VMs that must run both apart and together, because neither could ever start. They may be tied together by
 * one group, or by several groups that share a VM.
 */
function refuseContradictions(groups: readonly Group[], findings: Findings): void {
  const heads = togetherHeads(groups.filter(({ placement }) => placement === "together"));
  for (const { placement, members, section } of groups) {
    if (placement !== "apart") continue;
    const membersByHead = new Map<string, string[]>();
    for (const name of members) {
      const head = headOf(name, heads);
      membersByHead.set(head, [...(membersByHead.get(head) ?? []), name]);
    }
    for (const both of membersByHead.values()) {
      if (both.length < 2) continue;
      const what = `${both.join(" and ")} must be kept apart, but another group keeps them together`;
      findings.error(section, what, "remove one of them from one of the groups");
    }
  }
}

/**
 * Merges groups that share a VM, by union-find. Each VM maps to its parent, and the head of a merged group maps to
 * itself.
 */
function togetherHeads(groups: readonly Group[]): Map<string, string> {
  const heads = new Map<string, string>();
  for (const { members } of groups) {
    const [first = ""] = members;
    for (const name of members) heads.set(headOf(name, heads), headOf(first, heads));
  }
  return heads;
}

function headOf(name: string, heads: Map<string, string>): string {
  let head = name;
  for (let next = heads.get(head); next !== undefined && next !== head; next = heads.get(head)) {
    // Path compression shortens the next lookup.
    heads.set(head, heads.get(next) ?? next);
    head = next;
  }
  return head;
}

function requireKey(typed: TypedSection, key: string, section: ConfSection, findings: Findings): void {
  if (!typed.isWritten(key))
    findings.error(section, `the section ${typed.path} has no ${key}`, `add ${key}:`);
}
