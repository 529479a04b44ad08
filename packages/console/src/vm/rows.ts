/** Filters and sorts the table of VMs. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { VmLine } from "@quorate/queries";
import { compareNames } from "../format.ts";
import { failoverOf, healthOf, needsAttention, stateOf, TONES_WORST_FIRST, toneOfVm } from "./state.ts";

export const SUBSETS = [
  { name: "", title: "all VMs", has: () => true },
  { name: "attention", title: "need attention", has: needsAttention },
  {
    name: "running",
    title: "running",
    has: ({ state }: VmLine) => state === "running" || state === "migrating",
  },
  { name: "stopped", title: "stopped", has: ({ state }: VmLine) => state === "stopped" },
  {
    name: "no-failover",
    title: "failover in doubt",
    has: (line: VmLine) => failoverOf(line).tone !== "good",
  },
] as const;

interface Column {
  name: string;
  title: string;
  keyOf: (line: VmLine, hosts: HostNames) => string | number;
}

export const COLUMNS: readonly Column[] = [
  { name: "name", title: "Name", keyOf: ({ vm }) => vm },
  { name: "state", title: "State", keyOf: (line) => TONES_WORST_FIRST.indexOf(toneOfVm(line)) },
  { name: "host", title: "Host", keyOf: ({ node }, hosts) => (node === null ? "" : hosts.of(node)) },
  {
    name: "health",
    title: "Health",
    keyOf: (line) => TONES_WORST_FIRST.indexOf(healthOf(line)?.tone ?? "off"),
  },
  { name: "failover", title: "Failover", keyOf: (line) => failoverOf(line).text },
  { name: "memory", title: "Memory", keyOf: ({ memoryMib }) => memoryMib },
  { name: "vcpus", title: "vCPUs", keyOf: ({ vcpus }) => vcpus },
  { name: "priority", title: "Priority", keyOf: ({ prio }) => prio },
];

export interface TableFilter {
  /** Each word must be in the VM's name, its state or its host's name. */
  search: string;
  host: string;
  show: string;
  /** A column's name, after a minus for descending order. */
  sort: string;
}

/** `lines` must be sorted by name, which then is the order among equals. */
export function rowsOf(lines: readonly VmLine[], filter: TableFilter, hosts: HostNames): VmLine[] {
  const { host, show, sort } = filter;
  const words = filter.search.toLowerCase().match(/\S+/g) ?? [];
  const matches = (line: VmLine) => {
    const text = `${line.vm} ${stateOf(line, hosts)} ${line.node === null ? "" : hosts.of(line.node)}`;
    return words.every((word) => text.toLowerCase().includes(word));
  };
  const subset = SUBSETS.find(({ name }) => name === show) ?? SUBSETS[0];
  const wanted = lines.filter(
    (line) =>
      (host === "" || String(line.node) === host) &&
      subset.has(line) &&
      (words.length === 0 || matches(line)),
  );
  const column = COLUMNS.find(({ name }) => name === sort.replace(/^-/, ""));
  if (column === undefined) return wanted;
  const sign = sort.startsWith("-") ? -1 : 1;
  return wanted
    .map((line) => ({ line, key: column.keyOf(line, hosts) }))
    .sort(({ key: left }, { key: right }) =>
      typeof left === "number" ? sign * (left - Number(right)) : sign * compareNames(left, String(right)),
    )
    .map(({ line }) => line);
}
