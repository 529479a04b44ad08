/** Describes a rolling reboot or a shutdown. The commands, the log, the console and notifications use the same words. */
import {
  type HostNames,
  type NodeId,
  type RebootRun,
  type RebootStep,
  RECENT_RUN_MS,
} from "@quorate/contracts";
import type { Status } from "./schema.ts";
import type { Snapshot } from "./snapshot.ts";

const PHASE_TEXTS: Record<RebootStep["phase"], string> = {
  check: "being checked",
  drain: "being drained",
  update: "being updated",
  reboot: "rebooting",
  rejoin: "being checked again",
  return: "returning to service",
};

export function rebootText({ hosts, step, end }: RebootRun): string {
  const count = (wanted: string) => hosts.filter(({ state }) => state === wanted).length;
  if (end === null) {
    const done = hosts.filter(({ node, state }) => node !== step.node && state !== "pending").length;
    return `Rolling reboot, host ${done + 1} of ${hosts.length}: node ${step.node} is ${PHASE_TEXTS[step.phase]}.`;
  }
  if (end.state === "done") {
    const skipped = count("skipped") === 0 ? "" : `, and ${count("skipped")} needed no reboot`;
    return `The rolling reboot is complete: ${count("rebooted")} ${count("rebooted") === 1 ? "host was" : "hosts were"} rebooted${skipped}. ${end.why}`.trim();
  }
  const how = end.state === "stopped" ? "has stopped" : "was cancelled";
  return `The rolling reboot ${how} while node ${step.node} was ${PHASE_TEXTS[step.phase]}. ${end.why}`.trim();
}

function hostText({ step, end }: RebootRun, { node, state }: RebootRun["hosts"][number]): string {
  if (node === step.node && end?.state !== "done")
    return `${end === null ? "" : "was "}${PHASE_TEXTS[step.phase]}`;
  return {
    pending: end === null ? "waiting" : "not rebooted",
    rebooted: "rebooted",
    skipped: "needed no reboot",
  }[state];
}

/** The remedy for a host that is away because Quorate itself has taken it down. */
export function plannedAbsence(snapshot: Snapshot, { maintenance }: Status, node: NodeId): string | null {
  if (maintenance?.state !== "running") return null;
  if (maintenance.kind === "shutdown") return "Nothing. It is being shut down with the cluster.";
  const step = snapshot.distributor.value?.maintenance?.reboot?.step;
  return step?.node === node && step.phase === "reboot" ? "Wait. Quorate is rebooting it." : null;
}

export function maintenanceStatus(snapshot: Snapshot, names: HostNames): Pick<Status, "maintenance"> {
  const { reboot = null, shutdown = null } = snapshot.distributor.value?.maintenance ?? {};
  const boot = shutdown?.boots[snapshot.nodeId];
  if (shutdown !== null && boot !== undefined && boot === snapshot.quorum.value?.bootId) {
    const text = "The cluster is being shut down: first the VMs, then the hosts.";
    return { maintenance: { kind: "shutdown", id: shutdown.id, state: "running", text, hosts: [] } };
  }
  if (reboot === null || snapshot.wallClock.getTime() - (reboot.end?.atMs ?? Infinity) > RECENT_RUN_MS)
    return {};
  return {
    maintenance: {
      kind: "reboot",
      id: reboot.id,
      state: reboot.end?.state ?? "running",
      text: names.inText(rebootText(reboot)),
      hosts: reboot.hosts.map((host) => ({ node: host.node, text: hostText(reboot, host) })),
    },
  };
}
