import {
  drainLeftMs,
  type Problem,
  type ProblemCode,
  type Reason,
  type ReasonCode,
  type ReceivedReason,
} from "@quorate/contracts";
import { LOW_SPACE_BYTES } from "@quorate/runtime";
import { localTime } from "../local-time.ts";
import { hostRuleProblems } from "./rule-problems.ts";
import { endedFailovers, unpreparedDisks } from "./failover-problems.ts";
import { groupProblems } from "./group-problems.ts";
import type { Snapshot } from "./snapshot.ts";
import type { Status } from "./schema.ts";
import {
  degradedReplications,
  diskConflicts,
  hostsThatLack,
  leftoverDefinitions,
  waitingVms,
  vmProblems,
  unhealthyVms,
  unsupportedHosts,
} from "./vms.ts";
import { lowSpaceProblems } from "./low-space.ts";
import { plannedAbsence } from "./maintenance.ts";
import { overdueStops } from "./overdue-stops.ts";
import { partitionText } from "./networks.ts";
import { lostStorageText } from "./storages.ts";

const AFTER_CLEAN_STOP =
  "If that host is rebooting, wait. Otherwise switch it on, or run `systemctl start quorate` there.";

/**
 * A report is stale once it is older than both this and two tokens. Every service repeats its report once per token.
 */
const STALE_MS = 3000;

/**
 * Returns the problems that `status` lists, worst first. The codes match the manual's troubleshooting
 * table.
 */
export function degradation(snapshot: Snapshot, status: Status): ReceivedReason[] {
  const services = [
    ...(snapshot.quorum.value?.problems ?? []),
    ...(snapshot.report.value?.problems ?? []),
    ...(snapshot.distributor.value?.problems ?? []),
    ...(snapshot.peers.value?.problems ?? []),
    ...vmProblems(snapshot.machines),
  ];
  const isReported = (code: ReasonCode) => services.some((problem) => problem.code === code);
  const found: ReceivedReason[] = [];
  const add = (code: ProblemCode, message: string, facts?: NonNullable<Reason["facts"]>) =>
    found.push({ code, message, ...(facts === undefined ? {} : { facts }) });
  if (status.amnesic && !isReported("AMNESIC")) {
    add(
      "amnesic",
      "This node has lost its stored votes. It has no vote until a master that was elected without it readmits it.",
    );
  }
  if (status.role === "suspended") {
    add("suspended", `This node is suspended. ${status.reason?.message ?? "It has no quorum."}`);
  } else if (status.role !== "unknown" && status.leader === null) {
    add("no_master", "No master is known.");
  }
  const answers = {
    membership: snapshot.peers,
    "quorum-evaluator": snapshot.quorum,
    "failover-actuator": snapshot.report,
    "config-distributor": snapshot.distributor,
  };
  if (!snapshot.isRunning && !snapshot.busAnswers) {
    add(
      "not_running",
      "Quorate does not run on this host. This information is from its disk, and may be old.",
    );
  } else if (!snapshot.busAnswers) {
    add(
      "bus_down",
      "The local NATS server does not answer. This information is from its disk, and may be old.",
    );
  } else {
    const staleMs = Math.max(STALE_MS, 2 * (snapshot.config?.tokenMs ?? 0));
    for (const [service, { value, problem, ageMs }] of Object.entries(answers)) {
      const facts = { service };
      if (value === null) add("service_silent", `${service} does not answer: ${problem}`, facts);
      else if (ageMs !== null && ageMs > staleMs)
        add("service_old", `${service} last reported ${ageMs} ms ago.`, facts);
    }
    const { answers: isAnswering, problem } = snapshot.journal;
    if (!isAnswering) add("service_silent", `journal does not answer: ${problem}.`, { service: "journal" });
  }
  found.push(...services);
  const service = snapshot.report.value?.service;
  if (status.role === "master" && service === "stopping") {
    const message =
      "The managed service is still being stopped on this node. It is started again as soon as it has ended.";
    add("service_not_ready", message, {
      remedy:
        "After stop_timeout it is killed. `quorate log managed-service` or the unit's journal may say what it waits for.",
    });
  }
  if (
    status.role === "master" &&
    (service === "starting" || service === "failing") &&
    !isReported("SERVICE_FAILED") &&
    !isReported("SERVICE_SLOW")
  ) {
    const ports = status.service.ports.join(" and ");
    const message = `The managed service is ${service} and does not answer yet${ports === "" ? "" : ` on port ${ports}`}.`;
    add("service_not_ready", message, {
      remedy: "Look at `quorate log managed-service` or the unit's journal, and check the configured port.",
    });
  }
  const { machines } = snapshot;
  if (machines !== null && machines.value === null && snapshot.report.value !== null) {
    add("machines_unknown", `The state of the VMs on this host is not known: ${machines.problem}`);
  }
  for (const lost of status.machines?.lostStorages ?? [])
    add("storage_gone", lostStorageText(lost), { storage: lost.storage });
  found.push(...waitingVms(snapshot.machines, status.machines));
  found.push(...lowSpaceProblems(snapshot.machines?.value ?? null));
  found.push(...diskConflicts(snapshot.machines));
  found.push(...endedFailovers(snapshot.machines?.value ?? null));
  found.push(...unpreparedDisks(snapshot.machines?.value ?? null, status.nodes));
  found.push(...degradedReplications(snapshot.machines));
  found.push(...overdueStops(snapshot.machines));
  found.push(...unhealthyVms(snapshot.machines), ...hostsThatLack(snapshot.machines));
  found.push(...leftoverDefinitions(snapshot.machines), ...unsupportedHosts(snapshot.machines));
  for (const { message, facts } of groupProblems(snapshot.machines?.value ?? null))
    add("group_broken", message, facts);
  found.push(...hostRuleProblems(snapshot.machines?.value ?? null));
  for (const [node, here] of Map.groupBy(status.machines?.unprotected ?? [], (each) => each.node)) {
    const names = here.map(({ vm }) => vm).join(", ");
    add("unprotected", `Unprotected on node ${node}, and so without failover: ${names}.`, { node });
  }
  for (const node of status.nodes) {
    if (node.isLocal || node.state === "joined" || node.state === "unknown") continue;
    const why = status.peers.find(({ id }) => id === node.id)?.reason ?? null;
    const verb = node.state === "failed" || node.state === "left" ? "has" : "is";
    const is = `Node ${node.id} (${node.address}) ${verb} ${node.state}.`;
    const cause =
      node.state === "left" ? "Quorate was stopped there." : why?.replace(`Node ${node.id} `, "It ");
    const remedy =
      plannedAbsence(snapshot, status, node.id) ?? (node.state === "left" ? AFTER_CLEAN_STOP : null);
    add("peer_away", cause === undefined ? is : `${is} ${cause}`, {
      node: node.id,
      ...(remedy !== null && { remedy }),
    });
  }
  found.push(...quarantinedHosts(status, snapshot.report.value?.strays ?? []));
  if (status.witness !== null && !status.witness.votes && status.role !== "unknown") {
    const { address, port } = status.witness;
    const good = status.endurance === null ? "" : `: ${status.endurance} until it does`;
    add("witness_away", `The witness (${address}) does not vote${good}.`, {
      remedy: `Run \`systemctl status quorate-witness\` on that computer. Check that no firewall blocks UDP port ${port}. If it was restored from a snapshot with older keys: quorate invite --witness`,
    });
  }
  found.push(...linksDown(snapshot, status));
  for (const network of status.networks) {
    const parted = partitionText(network);
    if (parted === null) continue;
    const { device, addresses } = network;
    const use = addresses.length === 0 ? "VMs" : addresses.join(" and ");
    const message = `On ${device}, the network of ${use}, ${parted}.`;
    add("network-parted", message, {
      remedy: `On the hosts that are cut off, check the cable, the switch port and the VLAN of ${device}, and the firewall.`,
    });
  }
  const armedAtMs = Date.parse(status.disarmedUntil ?? "");
  if (armedAtMs > snapshot.wallClock.getTime() && !isReported("DISARMED"))
    add("disarmed", `Automatic failover is off until ${localTime(armedAtMs)}.`);
  for (const node of snapshot.config?.nodes ?? []) {
    if (drainLeftMs(node, snapshot.wallClock.getTime()) === 0) continue;
    const until = localTime(node.maintenanceUntil ?? "");
    add("drained", `Node ${node.id} is drained until ${until} and gets no VMs.`, { node: node.id });
  }
  const { stateFreeBytes, stateDir } = snapshot;
  if (stateFreeBytes !== null && stateFreeBytes < LOW_SPACE_BYTES && !isReported("DISK_FULL")) {
    const left = `${Math.floor(stateFreeBytes / 1024)} KB`;
    const message =
      stateFreeBytes === 0
        ? `The file system of ${stateDir} is full or read-only: this node cannot vote when the next master is elected.`
        : `The file system of ${stateDir} has only ${left} left. Soon this node may be unable to store a vote, a configuration or its log.`;
    add("DISK_FULL", message, {
      remedy: `Free space, or repair the disk: df -h ${stateDir}; findmnt -T ${stateDir}; dmesg`,
    });
  }
  if (snapshot.journal.answers && snapshot.journal.problem !== null) {
    add(
      "journal_not_written",
      `The disk refuses the journal (${snapshot.journal.problem}). New entries are kept in memory.`,
      { remedy: `Free space, or repair the disk: df -h ${stateDir}; dmesg` },
    );
  }
  for (const { path, code, message } of snapshot.refusedFiles) {
    const remedy = `The node works without it. Check the disk (dmesg, smartctl), then remove the copy: rm ${path}`;
    add("STATE_REFUSED", `A state file could not be used: ${message}`, { path, why: code, remedy });
  }
  found.push(...crashes(snapshot), ...snapshot.notifyProblems);
  if (snapshot.renewal !== null) {
    const { process, why } = snapshot.renewal;
    const message = `Not all processes of this node could be replaced by new ones: it stopped at ${process}. ${why}`;
    const remedy = `quorate log ${process} says more. Install a version that works, or the previous one, then: systemctl restart quorate`;
    add("renewal_ended", message, { process, remedy });
  }
  if (status.configuration.note !== null) add("file_differs", status.configuration.note);
  for (const entry of snapshot.config?.notHonoured ?? []) {
    add("not_honoured", entry.message, { key: entry.key, line: entry.line });
  }
  return withoutRepetitions(found);
}

/**
 * Returns one problem per service, however often it crashed. It names the first recording, which most likely has the
 * cause.
 */
function crashes({ crashes: recordings }: Snapshot): Problem[] {
  const services = [...new Set(recordings.map(({ service }) => service))].sort();
  return services.flatMap((service) => {
    const of = recordings.filter((recording) => recording.service === service);
    const [first] = of;
    if (first === undefined) return [];
    const { path, atMs } = first;
    const more = of.length === 1 ? "" : ` (${of.length} recordings, the oldest first)`;
    const message = `${service} stopped at ${localTime(atMs)} because of a bug in Quorate. What led to it was recorded: ${path}${more}.`;
    const remedy = `Please report it with that file. \`quorate replay ${path}\` replays it. Remove it afterwards: rm ${of.map((one) => one.path).join(" ")}`;
    return [{ code: "crash_recorded", message, facts: { service, path, remedy } }];
  });
}

/** A host that is heard again has no lease, and takes no VM, until the master readmits it. Only the master knows when. */
function quarantinedHosts({ quarantines, nodes }: Status, strays: readonly number[]): Problem[] {
  return quarantines.flatMap(({ node, forMs }) => {
    if (forMs === null || nodes.find(({ id }) => id === node)?.state !== "joined") return [];
    const message = `Node ${node} is heard again, but has not been readmitted yet, so it cannot run VMs.`;
    const remedy =
      forMs === 0 && strays.includes(node)
        ? "The master waits for its report that it has no instance of another host's VM, or for the commit of its return. If that lasts, check the bus port (TCP 5407 by default) and the free space of the other hosts, and run `quorate status` on both hosts."
        : "Wait. `quorate status --verbose` on the master shows for how long.";
    return { code: "peer_away", message, facts: { node, remedy } };
  });
}

/** Reports broken links to peers that stay joined through another ring, because the next fault would be an outage. */
function linksDown(snapshot: Snapshot, status: Status): Problem[] {
  return status.peers
    .filter(({ state }) => state === "joined")
    .flatMap(({ id, links }) => {
      const addresses = snapshot.config?.nodes.find((node) => node.id === id)?.addresses;
      const up = links.filter(({ hears, heard }) => hears && heard).map(({ ring }) => ring);
      const rest =
        up.length === 0
          ? "no ring works in both directions"
          : `ring ${up.join(" and ")} still ${up.length === 1 ? "works" : "work"}`;
      return links
        .filter(({ hears, heard }) => !hears || !heard)
        .map(({ ring, hears }) => ({
          code: "link_down",
          message: `Ring ${ring} to node ${id} (${addresses?.[ring] ?? "?"}) is down (${hears ? "not answered" : "not heard"}); ${rest}.`,
          facts: { node: id, ring },
        }));
    });
}

/** Two services may report the same problem. The report with facts is preferred, because it carries the remedy. */
function withoutRepetitions(found: readonly ReceivedReason[]): ReceivedReason[] {
  const unique: ReceivedReason[] = [];
  for (const entry of found) {
    const index = unique.findIndex(({ code, message }) => code === entry.code && message === entry.message);
    const known = unique[index];
    if (known === undefined) unique.push(entry);
    else if (known.facts === undefined) unique[index] = entry;
  }
  return unique;
}
