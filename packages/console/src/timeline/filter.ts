/** Filters the incidents that the timeline shows. */
import type { HostNames } from "@quorate/contracts/host-names";
import type { JournalRow } from "@quorate/journal-file";
import { type Incident, peerOf, vmOf } from "@quorate/queries/incidents";
import { isRoutine, summaryOf } from "./summary.ts";

export interface TimelineFilter {
  /** A VM's name matches only the incidents of that VM. Any other text matches the incidents that contain it. */
  search: string;
  isVm: boolean;
  host: string;
  withRoutine: boolean;
}

export function isWanted(incident: Incident, filter: TimelineFilter, hosts: HostNames): boolean {
  const { search, isVm, host, withRoutine } = filter;
  const { rows } = incident;
  if (host !== "" && !rows.some((row) => [row.node, peerOf(row)].includes(Number(host)))) return false;
  if (search === "") return withRoutine || !isRoutine(incident);
  if (isVm) return rows.some((row) => isAbout(row, search));
  const text = search.toLowerCase();
  const { title, effect } = summaryOf(incident, hosts);
  return `${title} ${effect}`.toLowerCase().includes(text) || rows.some((row) => has(row, text, hosts));
}

/** A command in the console mentions the VM only as a word, which is quoted if the name has spaces. */
function isAbout(row: JournalRow, vm: string): boolean {
  if (row.code !== "CONSOLE_ORDER") return vmOf(row) === vm;
  return ` ${row.message} `.includes(vm.includes(" ") ? ` '${vm}' ` : ` ${vm} `);
}

/** The message is searched as it is shown, with host names, and as it is stored, with node ids. */
function has({ message, code, service }: JournalRow, text: string, hosts: HostNames): boolean {
  return `${hosts.inText(message)} ${message} ${code} ${service}`.toLowerCase().includes(text);
}
