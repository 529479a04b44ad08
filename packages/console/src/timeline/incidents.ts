/** Sorts the decisions of all hosts into incidents, so that one cause and all that followed from it take one line. */
import type { ReasonCode } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";

/** `routine`: nothing in it is known to begin an incident. `vm`: it began with a VM, not with a host. */
export type IncidentKind = "loss" | "start" | "command" | "handover" | "fault" | "vm" | "routine";

export interface Incident {
  kind: IncidentKind;
  /** The decision with which it began. */
  first: JournalRow;
  /** Oldest first. */
  rows: JournalRow[];
}

/** A pause of this length ends an incident, except for the VMs that still wait or boot. */
const QUIET_MS = 10_000;
/** Hosts that fail within this time have one cause, such as a switch. */
const TOGETHER_MS = 3000;
/** The master may place a VM a moment before its host records the order. */
const ORDER_LATE_MS = 1000;

const FAULTS: ReadonlySet<string> = new Set<ReasonCode>([
  "process_exit",
  "CRASHED",
  "PROCESS_FROZEN",
  "TABLES_LOST",
  "CLOCK_STEPPED",
  "DISK_FULL",
  "DISK_NEARLY_FULL",
  "CARRIER",
  "network-parted",
  "link-lossy",
  "ADDRESS_IN_USE",
  "SERVICE_FAILED",
  "STORAGE_GONE",
]);

/** The steps that follow from something else, however long after it. */
const VM_STEPS: ReadonlySet<string> = new Set<ReasonCode>([
  "VM_ORDER_TIMEOUT",
  "VM_START_QUEUED",
  "VM_SHUTDOWN_WAITS",
  "VM_RESTART_HELD",
  "VM_PLACED",
  "VM_STORAGE_FENCED",
  "VM_WAITS_FOR_ORDER",
  "VM_NO_ROOM",
  "VM_STARTED",
  "VM_FAILED",
  "VM_REACHABLE",
  "VM_BOOTING",
  "VM_READY",
  "VM_GUEST_RESTARTED",
  "VM_MOVED",
  "VM_MOVE_FAILED",
  "VM_SHUTTING_DOWN",
  "VM_ENDED_HARD",
]);
const LAST_STEPS: ReadonlySet<string> = new Set<ReasonCode>([
  "VM_REACHABLE",
  "VM_READY",
  "VM_MOVED",
  "VM_MOVE_FAILED",
]);

/** What goes wrong inside a guest is an incident of its own, whatever the hosts do at that time. */
export const GUEST_FAULTS: ReadonlySet<string> = new Set<ReasonCode>([
  "VM_ENDED",
  "VM_GUEST_FAILED",
  "VM_GUEST_RESET",
  "VM_PROBE_FAILED",
  "VM_CRASH_LOOP",
  "VM_STAYS_OFF",
]);

/** Returns the incidents, newest first. Each row is in exactly one. */
export function incidentsOf(rows: readonly JournalRow[]): Incident[] {
  const sorter = new Sorter();
  for (const row of rows.toSorted((left, right) => timeOf(left) - timeOf(right) || left.seq - right.seq))
    sorter.add(row);
  return sorter.incidents.sort((left, right) => right.first.wallMs - left.first.wallMs);
}

/** Services and hosts may record an effect a moment before its cause, so those causes are sorted in earlier. */
function timeOf(row: JournalRow): number {
  const { silentMs } = row.facts;
  if (isSilence(row) && typeof silentMs === "number") return row.wallMs - silentMs / 2;
  return row.code === "VM_ORDERED" ? row.wallMs - ORDER_LATE_MS : row.wallMs;
}

/** Returns the incidents that touched one VM, without the decisions about other VMs. */
export function incidentsOfVm(rows: readonly JournalRow[], vm: string): Incident[] {
  const relevant = rows.filter(({ facts }) => (facts["vm"] ?? vm) === vm);
  return incidentsOf(relevant).filter((incident) => incident.rows.some((row) => vmOf(row) === vm));
}

/** Every new master waits a moment for each VM, so that wait says nothing about a VM. */
export function vmOf({ code, facts: { vm } }: JournalRow): string | null {
  return typeof vm === "string" && code !== "VM_WAITS_FOR_ANSWER" ? vm : null;
}

/** The other host that a decision is about. */
export function peerOf({ facts }: JournalRow): number | null {
  const peer = facts["peer"] ?? facts["node"];
  return typeof peer === "number" ? peer : null;
}

export function isElection({ event, new: now }: JournalRow): boolean {
  return event === "quorum.role_changed" && now === "master";
}

/** A host that has not been heard since this one started is not lost. */
export function isSilence({ event, code, new: now }: JournalRow): boolean {
  return event === "membership.peer_state_changed" && now === "failed" && code !== "never-heard";
}

function kindOf(row: JournalRow): IncidentKind {
  const { event, code } = row;
  if (isSilence(row) || event === "quorum.node_removed") return "loss";
  if (event === "node.node_started") return "start";
  // Every host that stores the revision records its reason again, even days later.
  if (event === "config.config_proposed" && code.startsWith("operator_")) return "command";
  if (event === "quorum.handover_started" || code === "MOVE_ORDERED" || code === "HOST_LEAVING")
    return "handover";
  return FAULTS.has(code) ? "fault" : "routine";
}

function isOpen(incident: Incident | undefined, row: JournalRow): incident is Incident {
  return incident !== undefined && row.wallMs - (incident.rows.at(-1)?.wallMs ?? 0) < QUIET_MS;
}

/** Whether a decision that could begin an incident is part of the one under way. */
function continues(incident: Incident, row: JournalRow, kind: IncidentKind): boolean {
  if (kind === "routine" || incident.kind === "routine") return true;
  const isTogether = row.wallMs - incident.first.wallMs < TOGETHER_MS;
  switch (kind) {
    case "loss":
      // The first master removes the hosts that are slower to start, and a handover may be part of leaving.
      if (incident.kind === "start" || incident.kind === "handover") return !isSilence(row);
      if (incident.kind !== "loss") return incident.kind === "fault";
      return (
        isTogether || incident.rows.some((each) => kindOf(each) === "loss" && peerOf(each) === peerOf(row))
      );
    case "handover":
      return incident.kind !== "start" && !incident.rows.some(isElection);
    case "fault":
      return isTogether || incident.first.code === row.code;
    default:
      return kind === "start" && incident.kind === "start";
  }
}

/** What a VM is going through. */
interface Episode {
  incident: Incident;
  last: JournalRow;
}

class Sorter {
  readonly incidents: Incident[] = [];
  #ofHosts: Incident | undefined;
  /** The newest incident of VMs by what began it, so that the VMs of one command share a line. */
  readonly #ofVms = new Map<string, Incident>();
  /** The hosts that are lost. A VM may wait hours for the proof that its host is off. */
  readonly #losses = new Map<number | null, Incident>();
  readonly #episodes = new Map<string, Episode>();

  add(row: JournalRow): void {
    const vm = vmOf(row);
    const incident = vm === null ? this.#forHostRow(row) : this.#forVmRow(row, this.#episodes.get(vm));
    incident.rows.push(row);
    if (vm !== null) this.#episodes.set(vm, { incident, last: row });
  }

  #begin(kind: IncidentKind, first: JournalRow): Incident {
    const incident = { kind, first, rows: [] };
    this.incidents.push(incident);
    return incident;
  }

  #forHostRow(row: JournalRow): Incident {
    const peer = peerOf(row);
    const loss = this.#losses.get(peer);
    if (loss !== undefined && (row.event === "quorum.node_fenced" || row.code.startsWith("HOST_OFF_")))
      return loss;
    if (row.event === "quorum.node_admitted") this.#losses.delete(peer);
    const kind = kindOf(row);
    const open = this.#ofHosts;
    const incident = isOpen(open, row) && continues(open, row, kind) ? open : this.#begin(kind, row);
    const outranks = incident.kind === "routine" || (kind === "loss" && incident.kind !== "start");
    if (kind !== "routine" && kind !== incident.kind && outranks)
      Object.assign(incident, { kind, first: row });
    if (peer !== null && row.event === "quorum.node_removed" && incident.kind === "loss")
      this.#losses.set(peer, incident);
    this.#ofHosts = incident;
    return incident;
  }

  #forVmRow(row: JournalRow, episode: Episode | undefined): Incident {
    const isStep = VM_STEPS.has(row.code);
    const isOrder = row.facts["by"] != null && !isStep;
    if (isOrder) return this.#beginForVm(row);
    const loss = isStep ? undefined : this.#losses.get(peerOf(row));
    if (loss !== undefined) return loss;
    const isRecent = episode !== undefined && row.wallMs - episode.last.wallMs < QUIET_MS;
    const isUnfinished =
      episode !== undefined && (row.code === "VM_READY" || !LAST_STEPS.has(episode.last.code));
    if (GUEST_FAULTS.has(row.code))
      return isRecent && GUEST_FAULTS.has(episode.last.code) ? episode.incident : this.#beginForVm(row);
    if (isRecent && (isStep || isUnfinished)) return episode.incident;
    const hosts = isOpen(this.#ofHosts, row) && this.#ofHosts.kind !== "routine" ? this.#ofHosts : undefined;
    // The end of the VM's last episode may be in the journal of the host that has just failed.
    const isFailover =
      row.code === "VM_PLACED" && hosts?.kind === "loss" && episode?.incident.kind !== "loss";
    if (isStep && isUnfinished && !isFailover) return episode.incident;
    // A guest that boots without having been started has rebooted by itself.
    return hosts === undefined || row.code === "VM_BOOTING" ? this.#beginForVm(row) : hosts;
  }

  #beginForVm(row: JournalRow): Incident {
    const key = JSON.stringify([row.code, row.facts["wanted"], row.facts["by"]]);
    const alike = this.#ofVms.get(key);
    if (isOpen(alike, row) && this.#episodes.get(vmOf(row) ?? "")?.incident !== alike) return alike;
    const incident = this.#begin("vm", row);
    this.#ofVms.set(key, incident);
    return incident;
  }
}
