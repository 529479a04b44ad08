/** The details that `quorate status --verbose` prints. */
import { clusterRouteText, type HostNames } from "@quorate/contracts";
import { localTime, networkRows, type Status, vmStatusRows } from "@quorate/queries";
import { formatTable } from "../../table.ts";

/** Formats an age or a duration in a readable unit. */
function duration(ms: number | null): string {
  if (ms === null) return "unknown";
  if (ms < 10_000) return `${(ms / 1000).toFixed(ms < 1000 ? 2 : 1)} s`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return `${Math.round(ms / 3_600_000)} h`;
}

function hostTable({ nodes }: Status, hosts: HostNames): string {
  return formatTable([
    ["HOST", "ID", "ADDRESS", "STATE", "ROLE", "PRIO", "VOTES"],
    ...nodes.map(({ id, address, state, letter, prio, votes, drainedUntil }) => [
      hosts.of(id),
      String(id),
      address,
      drainedUntil === null ? state : `${state}, drained`,
      { M: "master", S: "slave", "-": "-" }[letter],
      String(prio),
      String(votes),
    ]),
  ]);
}

/**
 * A lease is renewed more often than it is reported, so the end in a report may have passed while the node holds a
 * newer one. The role tells whether the lease was valid at the time of the report.
 */
function leaseText(leftMs: number | null, isHeld: boolean): string {
  if (!isHeld) return "not held";
  return leftMs === null || leftMs <= 0 ? "held at the last report" : `held, ${duration(leftMs)} left`;
}

function leaseRows({ leases, role }: Status): string[] {
  if (role === "unknown") return ["unknown"];
  const { masterMs, nodeMs, promise } = leases;
  return [
    `master lease ${leaseText(masterMs, role === "master")}; node lease ${leaseText(nodeMs, role !== "suspended")}`,
    ...(promise === null ? [] : [`votes only for node ${promise.to} for ${duration(promise.forMs)}`]),
  ];
}

export function statusDetails(
  status: Status,
  hosts: HostNames,
  colors: Record<"good" | "bad" | "faint", (text: string) => string>,
): string[] {
  const lines = [hostTable(status, hosts)];
  const part = (name: string, ...texts: string[]) => {
    texts.forEach((text, index) =>
      lines.push(`${(index === 0 ? name : "").padEnd(15)}${hosts.inText(text)}`),
    );
  };
  const { configuration, clusterIp, ages } = status;
  const view = status.view === null ? "unknown" : `${status.view.term}.${status.view.number}`;
  part("Cluster", `${status.cluster}, term ${status.term ?? "unknown"}`);
  part(
    "This host",
    `node ${status.node.id}, ${status.role}${status.out ? ", not yet readmitted" : ""}; view ${view}`,
  );
  if (status.votes !== null) {
    const { present, total, quorum } = status.votes;
    const good = status.endurance === null ? "" : `; ${status.endurance}`;
    part("Votes", `${present} of ${total} present, ${quorum} needed; quorate: ${status.quorate}${good}`);
  }
  if (status.witness !== null) {
    const { address, votes, lastHeardMs } = status.witness;
    const heard = lastHeardMs === null ? "not heard yet" : `heard ${duration(lastHeardMs)} ago`;
    part("Witness", `${address}, ${votes ? "votes" : "does not vote"}; ${heard}`);
  }
  part("Leases", ...leaseRows(status));
  for (const fence of status.fences) {
    part("Fencing", `node ${fence.node}: ${fence.verdict === "yes" ? "fenced" : "not known to be fenced"}`);
  }
  for (const { node, removals, waitMs, forMs } of status.quarantines) {
    const times = removals > 1 ? `, removed ${removals} times lately` : "";
    const when = forMs === null ? "counted from when it is joined" : `for ${duration(forMs)} more`;
    part("Quarantine", `node ${node}: joined for ${duration(waitMs)} before it may return${times}; ${when}`);
  }
  part(
    "Configuration",
    configuration.version === null
      ? "unknown"
      : `version ${configuration.version} (term ${configuration.term}), ` +
          `${configuration.committed ? "committed" : "not known to be committed"}, ` +
          `digest ${configuration.digest?.slice(0, 12)}`,
  );
  part(
    "Cluster IP",
    ...(clusterIp.addresses.length === 0
      ? ["none configured"]
      : clusterIp.addresses.map(
          ({ address, prefixLength, device }) => `${address}/${prefixLength} on ${device}`,
        )),
    `here: ${clusterIp.state}, gate ${clusterIp.gate}`,
  );
  part(
    "Routes",
    ...(clusterIp.routes ?? []).map((route) => `${clusterRouteText(route)}; here: ${route.state}`),
  );
  part("Network", ...networkRows(status.networks));
  const ports = status.service.ports.length === 0 ? "" : ` (port ${status.service.ports.join(", ")})`;
  part("Service", `${status.service.state} here${ports}`);
  if (status.console.length > 0) part("Console", status.console.join(" "));
  if (status.machines !== null) part("VMs", ...vmStatusRows(status.machines, status.degraded));
  if (status.reason !== null) part("Why", status.reason.message);
  if (status.disarmedUntil !== null) part("Disarmed until", localTime(status.disarmedUntil));
  part(
    "Guarantees",
    ...(status.guarantees.length === 0
      ? ["unknown: the failover-actuator has not reported it"]
      : status.guarantees.map(({ name, inForce, detail }) => {
          const state = inForce ? colors.good("in force") : colors.bad("NOT in force");
          return `${name}: ${state}${detail === "" ? "" : ` (${detail})`}`;
        })),
  );
  const age = (name: string, ms: number | null) => `${name} ${ms === null ? "silent" : duration(ms)}`;
  const parts = [
    age("quorum", ages.quorum),
    age("peers", ages.peers),
    age("report", ages.report),
    age("configuration", ages.configuration),
  ];
  if (ages.evaluatorFile !== null) parts.push(age("state file", ages.evaluatorFile));
  lines.push(colors.faint(`${"Data age".padEnd(15)}${parts.join(", ")}`));
  return lines;
}
