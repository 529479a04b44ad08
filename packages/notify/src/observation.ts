/**
 * Reads the problems of `quorate status` as findings, and adds those of the journal. A problem that is not named here is
 * told once it has lasted for a minute.
 */
import type { NodeId, ReasonCode, ReceivedReason } from "@quorate/contracts";
import { type Finding, GRACE_MS, type Observation } from "@quorate/core-notify";
import type { JournalRow } from "@quorate/journal-file";
import { groupByCause, type Status, type VmLine, vmNowText } from "@quorate/queries";
import type { BlackoutAnswer } from "./blackout-watch.ts";
import { blackoutFindings, type EventView, eventFindings, hostFinding } from "./events.ts";
import { plannedFindings, plannedResults } from "./planned-work.ts";

/** For what planned work causes and takes its time to undo, such as a VM that waits for a host's reboot. */
const LONG_GRACE_MS = 15 * 60_000;
/** Hosts that are switched on together come up minutes apart. */
const BOOT_GRACE_MS = 5 * 60_000;
/** A host that was cut off reports its storages as gone until it has probed them again. */
const STORAGE_GRACE_MS = 20_000;

function codes(...listed: ReasonCode[]): ReadonlySet<unknown> {
  return new Set(listed);
}

/** An administrator caused these, and knows. A message about undelivered messages would only join them. */
const NOT_TOLD = codes(
  "drained",
  "disarmed",
  "DISARMED",
  "unprotected",
  "NODE_STOPPING",
  "group_broken",
  "file_differs",
  "not_honoured",
  "NO_CLUSTER_IP",
  "PORTAL_UNNAMED",
  "outside_hosts",
  "soft_rule_unmet",
  "notify_refused",
  "notify_failing",
  "notify_incomplete",
);
/** Every member sees these alike, so the sender's own view counts. Each host announces the others itself. */
const OF_CLUSTER = codes(
  "no_master",
  "MASTER_UNABLE",
  "witness_away",
  "network-parted",
  "storage_gone",
  "storage_low",
  "host_lacks",
  "release_unsupported",
  "leftover_definition",
  "disk_conflict",
  "disk_unprepared",
  "failover_ended",
  "machine_waits",
  "machine_keeps_ending",
  "guest_failed",
  "guest_not_stopped",
  "replication_degraded",
  "copies_differ",
  "copies_not_compared",
);
const CRITICAL = codes(
  "no_master",
  "MASTER_UNABLE",
  "SERVICE_FAILED",
  "storage_gone",
  "machine_waits",
  "machine_keeps_ending",
  "guest_failed",
  "VM_NOT_FENCED",
);
/** These do not pass by themselves, or are reported only after a wait of their own. */
const AT_ONCE = codes(
  "machine_keeps_ending",
  "crash_recorded",
  "VM_EDIT_UNDONE",
  "VM_DISK_MISSING",
  "VM_GATE_MISSING",
  "VM_NOT_FENCED",
  "disk_unprepared",
  "failover_ended",
);
/** A VM that waits for these is on its way. */
const ORDERLY_WAITS = codes("VM_WAITS_FOR_ORDER", "VM_START_QUEUED", "VM_MOVE_WAITS", "VM_BOOT_GRACE");
/** The facts that tell two problems with one code apart. The others change while it lasts. */
const IDENTIFYING_FACTS = ["vm", "storage", "service", "subject", "path"];

export interface HostView extends EventView {
  readonly status: Status;
  readonly tokenMs: number;
  readonly vms: readonly VmLine[];
  /** The hosts from which this host has received no heartbeat since it started. */
  readonly neverHeard: readonly NodeId[];
  /** The recent decisions of this host, oldest first. */
  readonly rows: readonly JournalRow[];
  /** During a shutdown: the VMs that were stopped just before it. Only the sender looks for them. */
  readonly staysOff?: readonly string[];
  /** The blackout from which the hosts have just returned. Only the sender looks for it. */
  readonly blackout: BlackoutAnswer;
  /** Whether this host has belonged to a quorum since its start. */
  readonly wasMember: boolean;
}

export function observationOf(view: HostView): Observation {
  const { status, hosts } = view;
  const self = status.node.id;
  const isMember = status.quorate === "yes" && status.role !== "suspended";
  const inView = status.view?.members ?? [];
  const members = status.nodes.flatMap(({ id, isMember }) => (isMember && inView.includes(id) ? id : []));
  const isStopping =
    status.maintenance?.kind === "shutdown" || status.degraded.some(({ code }) => code === "NODE_STOPPING");
  const problems = isMember ? problemFindings(view) : [];
  const isBlind = status.degraded.some(({ code }) => code === "machines_unknown");
  const isExpected = (node: NodeId) => isPlanned(view, node) || view.neverHeard.includes(node);
  const ofBlackout =
    view.blackout === null || view.blackout === "pending" ? [] : blackoutFindings(view, view.blackout);
  return {
    isMember,
    isolation: isMember || isStopping ? null : isolationOf(view),
    master: status.leader,
    members,
    nodes: status.nodes.map(({ id }) => id),
    local: [
      ...problems.filter(({ seenBy }) => seenBy === self),
      ...eventFindings(view, view.rows, isExpected),
    ],
    cluster: [
      ...ofBlackout,
      ...plannedFindings(status, hosts, view.staysOff ?? []),
      ...hostFindings(view, members, ofBlackout[0]?.key),
      ...problems.filter(({ seenBy }) => seenBy === undefined),
    ],
    isComplete:
      !isBlind &&
      view.blackout !== "pending" &&
      status.leader !== null &&
      status.ages.peers !== null &&
      status.ages.report !== null &&
      status.machines?.masterKnown !== false,
    results: plannedResults(status),
    unready: unreadyVms(view, problems),
    vmStates: new Map(view.vms.map((line) => [line.vm, hosts.inText(vmNowText(line))])),
  };
}

function isolationOf({ status, hosts, tokenMs, lastVms, wasMember }: HostView): Finding {
  const self = status.node.id;
  const isSuspended = status.role !== "unknown";
  const problem = status.degraded.find(({ code }) => code === "suspended") ?? status.degraded[0];
  const vms = lastVms.get(self) ?? [];
  const what = isSuspended
    ? `Node ${self} has no quorum. It serves nothing${vms.length === 0 ? "" : ", and its protected VMs are paused"}.`
    : `Node ${self} does not know whether it has a quorum. ${problem?.message ?? ""}`.trim();
  // An election takes up to three tokens, and a process that has ended is restarted sooner.
  const graceMs = isSuspended ? 3000 + 3 * tokenMs : GRACE_MS;
  return {
    key: "quorum",
    code: problem?.code ?? "suspended",
    text: hosts.inText(what),
    remedy: remedyIn(problem),
    graceMs: wasMember ? graceMs : BOOT_GRACE_MS,
    isCritical: true,
    vms,
    why: `node:${self}`,
  };
}

function remedyIn(problem: ReceivedReason | undefined): string | null {
  const remedy = problem?.facts?.["remedy"];
  return typeof remedy === "string" ? remedy : null;
}

/** Whether the host was taken out of service on purpose. A drained host counts once it has no VMs. */
function isPlanned({ status, lastVms }: HostView, node: unknown): boolean {
  const line = status.nodes.find(({ id }) => id === node);
  if (line === undefined) return false;
  return line.state === "left" || (line.drainedUntil !== null && (lastVms.get(line.id) ?? []).length === 0);
}

function hostFindings(view: HostView, members: readonly NodeId[], blackout: string | undefined): Finding[] {
  const { status, neverHeard } = view;
  return status.nodes.flatMap(({ id, state, isLocal }) => {
    if (isLocal || state === "unknown" || (state === "joined" && members.includes(id))) return [];
    const problem = status.degraded.find(({ code, facts }) => code === "peer_away" && facts?.["node"] === id);
    const isLost = state === "failed" || state === "one-way";
    const what = state === "failed" ? "has failed" : isLost ? "does not hear the others" : "is not a member";
    const graceMs = neverHeard.includes(id) ? BOOT_GRACE_MS : isLost ? 0 : 2 * GRACE_MS;
    return {
      ...hostFinding(view, id, `Node ${id} ${what}.`),
      remedy: remedyIn(problem) ?? "Run `quorate status` there.",
      graceMs: isPlanned(view, id) ? null : graceMs,
      cause: neverHeard.includes(id) ? blackout : undefined,
    };
  });
}

function problemFindings(view: HostView): Finding[] {
  const self = view.status.node.id;
  return groupByCause(view.status.degraded).flatMap(({ causes: [root, ...alike], related }) => {
    if (root === undefined) return [];
    const causeOf = (problem: ReceivedReason) =>
      root.code === "peer_away" ? `host:${problem.facts?.["node"]}` : keyOf(root, self);
    return [
      ...[root, ...alike].map((problem) => ({ problem, cause: undefined })),
      ...related.map((problem) => ({ problem, cause: causeOf(problem) })),
    ]
      .filter(({ problem: { code } }) => code !== "peer_away" && !NOT_TOLD.has(code))
      .map(({ problem, cause }) => ({ ...problemFinding(view, problem), cause }));
  });
}

/** `status` has no problem for a guest that boots, or whose probe has only begun to fail. */
function unreadyVms({ vms }: HostView, problems: readonly Finding[]): Observation["unready"] {
  const unready = new Map<string, "starting" | "failing">();
  for (const { vm, health } of vms)
    if (health !== undefined && health.state !== "ready")
      unready.set(vm, health.state === "booting" ? "starting" : "failing");
  for (const vm of problems.flatMap((problem) => (problem.code === "machine_waits" ? problem.vms : [])))
    unready.set(vm, "starting");
  return unready;
}

/** A guest's failure has a key of its own, so that its incident does not hide that the VM has ended or cannot start. */
function keyOf({ code, facts = {} }: ReceivedReason, self: NodeId): string {
  if (code === "machine_keeps_ending") return `loop:${facts["vm"]}`;
  if (code === "guest_failed") return `guest:${facts["vm"]}`;
  if (code === "machine_waits") return `vm:${facts["vm"]}`;
  const names = IDENTIFYING_FACTS.flatMap((name) => facts[name] ?? []);
  const peer = code === "link_down" || code === "host_lacks" ? [facts["node"], facts["ring"]] : [];
  return [code, ...(OF_CLUSTER.has(code) ? [] : [self]), ...names, ...peer].join(":");
}

function problemFinding(view: HostView, problem: ReceivedReason): Finding {
  const { code, message, facts = {} } = problem;
  const { hosts, status } = view;
  const self = status.node.id;
  const isLocal = !OF_CLUSTER.has(code);
  const lost = code === "storage_gone" ? status.machines?.lostStorages : [];
  return {
    key: keyOf(problem, self),
    // Receivers of notifications know this case by its released code.
    code: code === "failover_ended" && facts["isEdit"] === true ? "VM_EDIT_ENDS_FAILOVER" : code,
    text: isLocal ? `On ${hosts.of(self)}: ${message}` : message,
    remedy: remedyIn(problem),
    graceMs: graceOf(view, problem),
    isCritical: CRITICAL.has(code),
    vms:
      typeof facts["vm"] === "string"
        ? [facts["vm"]]
        : (lost?.find(({ storage }) => storage === facts["storage"])?.machines ?? []),
    seenBy: isLocal ? self : undefined,
  };
}

function graceOf(view: HostView, { code, facts = {} }: ReceivedReason): number | null {
  const { kind, state } = view.status.maintenance ?? {};
  // A rolling reboot fills the other hosts for a while.
  if (code === "failover_ended" && state === "running") return LONG_GRACE_MS;
  if (AT_ONCE.has(code)) return 0;
  // The run has its own time limits, and tells of them.
  if (kind === "shutdown" || (state === "running" && isPlanned(view, facts["node"]))) return null;
  if (code === "storage_gone") return STORAGE_GRACE_MS;
  if (code === "replication_degraded") {
    // A copy that is being built or is catching up needs nobody, however long it takes.
    const copies = view.vms.find(({ vm }) => vm === facts["vm"])?.replication?.copies ?? [];
    const isResyncing = copies.some(({ state, failure }) => state === "resyncing" && failure === undefined);
    return isResyncing ? null : LONG_GRACE_MS;
  }
  return isPlanned(view, facts["node"]) || ORDERLY_WAITS.has(facts["why"]) ? LONG_GRACE_MS : GRACE_MS;
}
