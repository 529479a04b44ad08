/** A rolling reboot or a shutdown is told like an incident: once at its start, and once with its result. */
import type { HostNames, ReasonCode } from "@quorate/contracts";
import { type Finding, type Incident, type Observation, phasesFor } from "@quorate/core-notify";
import { recentStopsText, type Status } from "@quorate/queries";

const keyOf = (id: string) => `maintenance:${id}`;

export function plannedFindings(
  { maintenance }: Status,
  names: HostNames,
  staysOff: readonly string[],
): Finding[] {
  if (maintenance?.state !== "running") return [];
  const { id, kind, text, hosts } = maintenance;
  const list = hosts.map(({ node }) => names.of(node)).join(", ");
  const planned = { key: keyOf(id), remedy: null, graceMs: 0, isCritical: false, isPlanned: true, vms: [] };
  if (kind !== "shutdown")
    return [{ ...planned, code: "ROLLING_REBOOT", text: `A rolling reboot has begun. Its hosts: ${list}.` }];
  if (staysOff.length === 0) return [{ ...planned, code: "CLUSTER_SHUTDOWN", text }];
  const stops = recentStopsText(staysOff);
  const both = `${text} Note that ${stops.text}`;
  return [{ ...planned, code: "CLUSTER_SHUTDOWN", text: both, remedy: stops.remedy, vms: staysOff }];
}

/** Whether each of this host's receivers has had the opening message of that run. */
export function isNotified(
  id: string,
  incidents: readonly Incident[],
  receivers: readonly string[],
): boolean {
  const incident = incidents.find(({ items }) => items.some(({ key }) => key === keyOf(id)));
  return receivers.every(
    (receiver) => incident !== undefined && !phasesFor(incident, receiver, receivers).includes("opening"),
  );
}

export function plannedResults({ maintenance }: Status): Observation["results"] {
  if (maintenance === undefined || maintenance.state === "running") return undefined;
  const { id, state, text } = maintenance;
  const code: ReasonCode = state === "stopped" ? "ROLLING_REBOOT_STOPPED" : "ROLLING_REBOOT";
  return new Map([[keyOf(id), { code, text }]]);
}
