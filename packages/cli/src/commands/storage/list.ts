import type { HostNames } from "@quorate/contracts";
import { fetchVmKnowledge, type NodeDirs } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { withVms } from "../vm/vms.ts";

export async function listStorages(paths: NodeDirs, hosts: HostNames): Promise<CommandResult> {
  return withVms(paths, async (bus, { nodeId }) => {
    const { reports } = (await fetchVmKnowledge(bus, nodeId)).own;
    const records = reports
      .flatMap((report) => report.records)
      .filter(({ wanted }) => wanted !== "undefined");
    const storages = [...new Set(records.flatMap((record) => record.storages))].sort().map((name) => ({
      name,
      unreachableFrom: reports.flatMap(({ node, storageGone }) => (storageGone.includes(name) ? node : [])),
      vms: [...new Set(records.flatMap(({ vm, storages: used }) => (used.includes(name) ? vm : [])))].sort(),
    }));
    const rows = storages.map(({ name, unreachableFrom, vms }) => [
      name,
      unreachableFrom.map((node) => hosts.short(node)).join(", ") || "-",
      vms.join(", "),
    ]);
    return { json: { storages }, text: formatTable([["STORAGE", "UNREACHABLE FROM", "VMS"], ...rows]) };
  });
}
