/** Which decisions somebody wants to see. */
import type { JournalRow } from "@quorate/journal-file";

export const KINDS = [
  { kind: "vms", title: "VMs" },
  { kind: "failover-actuator", title: "address and service" },
  { kind: "quorum-evaluator", title: "votes and master" },
  { kind: "membership", title: "hosts and links" },
  { kind: "config-distributor", title: "configuration" },
  { kind: "others", title: "processes and people" },
] as const;

export interface Wish {
  /** A VM's name finds what is about that one alone; all else what has the text in it. */
  search: string;
  isVm: boolean;
  host: string;
  kind: string;
  weight: string;
}

export function isWanted(row: JournalRow, { search, isVm, host, kind, weight }: Wish): boolean {
  return (
    (host === "" || String(row.node) === host) &&
    (weight === "" || row.weight === weight) &&
    (kind === "" || kindOf(row) === kind) &&
    (search === "" || (isVm ? isAbout(row, search) : has(row, search.toLowerCase())))
  );
}

function kindOf({ service, facts }: JournalRow): string {
  if (typeof facts["vm"] === "string") return "vms";
  return KINDS.some(({ kind }) => kind === service) ? service : "others";
}

/** An order has the name as a word of its command, in quotes if it has blanks. */
function isAbout({ facts, message }: JournalRow, vm: string): boolean {
  return facts["vm"] === vm || ` ${message} `.includes(vm.includes(" ") ? ` '${vm}' ` : ` ${vm} `);
}

function has({ message, code, service }: JournalRow, text: string): boolean {
  return `${message} ${code} ${service}`.toLowerCase().includes(text);
}
