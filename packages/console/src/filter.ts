/** Filters the decisions that the timeline shows. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";

export const KINDS = [
  { kind: "vms", title: "VMs" },
  { kind: "failover-actuator", title: "address and service" },
  { kind: "quorum-evaluator", title: "votes and master" },
  { kind: "membership", title: "hosts and links" },
  { kind: "config-distributor", title: "configuration" },
  { kind: "others", title: "processes and people" },
] as const;

export interface TimelineFilter {
  /** A VM's name matches only the rows about that VM. Any other text matches the rows that contain it. */
  search: string;
  isVm: boolean;
  host: string;
  kind: string;
  weight: string;
}

export function isWanted(
  row: JournalRow,
  { search, isVm, host, kind, weight }: TimelineFilter,
  hosts: HostNames,
): boolean {
  return (
    (host === "" || String(row.node) === host) &&
    (weight === "" || row.weight === weight) &&
    (kind === "" || kindOf(row) === kind) &&
    (search === "" || (isVm ? isAbout(row, search) : has(row, search.toLowerCase(), hosts)))
  );
}

function kindOf({ service, facts }: JournalRow): string {
  if (typeof facts["vm"] === "string") return "vms";
  return KINDS.some(({ kind }) => kind === service) ? service : "others";
}

/** An operator's command mentions the VM only as a word in its message, which is quoted if the name has spaces. */
function isAbout({ facts, message }: JournalRow, vm: string): boolean {
  return facts["vm"] === vm || ` ${message} `.includes(vm.includes(" ") ? ` '${vm}' ` : ` ${vm} `);
}

/** The message is searched as it is shown, with host names, and as it is stored, with node ids. */
function has({ message, code, service }: JournalRow, text: string, hosts: HostNames): boolean {
  return `${hosts.inText(message)} ${message} ${code} ${service}`.toLowerCase().includes(text);
}
