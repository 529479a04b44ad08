import {
  type DiskDoubt,
  fullDiskText,
  gainsByMigration,
  givesUpFailover,
  HostNames,
  hostNetworksText,
  type InstanceReport,
  isLeftUnprotected,
  keptNetworksOf,
  leaveNetworkHint,
  MARK_CAUSE_TEXTS,
  newestRecordOf,
  type NodeId,
  printable,
  quotedForShell,
  replicatedStorage,
  UNGATED_PROCESS_NOTE,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";
import { tableLines } from "../table-lines.ts";
import { withGroupNotes } from "./broken-groups.ts";
import type { VmLine } from "./schema.ts";
import { healthFields, healthNotes, healthText } from "./health.ts";
import { isUnconfirmed, lackedEverywhere, offerNotes, offersByVm } from "./offers.ts";
import { conditionNote } from "./conditions.ts";
import { copyProblemOf, lacksCopyElsewhere } from "./copy-problems.ts";
import { leftoverNotes } from "./leftovers.ts";
import { replicateNotes } from "./replicate-hint.ts";
import { replicationsByVm } from "./replication.ts";
import { stateText, VmStates } from "./state.ts";
import { runsWithoutQuorumOf, watchedHosts, withoutQuorum } from "./without-quorum.ts";
import { stopNotes } from "./stops.ts";
import { migrationText } from "./migration-text.ts";

export type DesiredState = VmRecord["wanted"];

/** What one node knows about the cluster's VMs. */
export type KnownVms = Extract<Answer<"failover-actuator", "machines">, { ok: true }>;

/** What this node knows about the VMs, and what the master knows if it answered. */
export interface VmKnowledge {
  readonly own: KnownVms;
  readonly master: KnownVms | null;
}

const LINES = new WeakMap<VmKnowledge, readonly VmLine[]>();

/** Like `vmLines`, but computed once for all who read the same answers, as the parts of `status` do. */
export function linesOf(known: VmKnowledge): readonly VmLine[] {
  const lines = LINES.get(known) ?? vmLines(known.own, known.master);
  LINES.set(known, lines);
  return lines;
}

/** Returns all managed VMs, sorted by name. */
export function vmLines(own: KnownVms, master: KnownVms | null): VmLine[] {
  const reports = (master ?? own).reports;
  const states = new VmStates(own, master);
  const current = reports.filter((report) => states.isCurrent(report));
  const recorded = new Map(((master ?? own).recorded ?? []).map((each) => [each.record.vm, each]));
  const newest = recordsOf(master ?? own);
  const table = byName(master?.table);
  const reasons = byName(master?.blocked);
  const instances = new Map(reports.map((report) => [report.node, byName(report.copies)]));
  const fencingNotes = Map.groupBy(own.fencingNotes ?? [], ({ vm }) => vm);
  const leftovers = leftoverNotes(current);
  const offersOf = offersByVm(master?.offers ?? own.offers);
  const noOtherHost = new Map(master?.noOtherHost?.flatMap((each) => each.vms.map((vm) => [vm, each])));
  const sources = [own, master].map((known) => ({
    obstacles: byName(known?.obstacles),
    elsewhere: byName(known?.elsewhere),
  }));
  const conflicts = byName(master?.diskConflicts);
  const rules = new Map(own.rules?.map(({ vm, ...rest }) => [vm, rest]));
  const watched = watchedHosts(newest.values());
  const unprotectedWriters = unprotectedOnSan(newest);
  const replications = replicationsByVm(master?.replicated ?? own.replicated ?? [], (host) =>
    states.isCurrent(host),
  );
  const lines = [...newest.keys()].sort().flatMap((vm): VmLine[] => {
    const stored = newest.get(vm);
    if (stored === undefined || stored.record.wanted === "undefined") return [];
    const { record } = stored;
    const entry = table.get(vm);
    const node = entry?.owner ?? (record.released === null ? stored.node : null);
    const instance = node === null ? undefined : instances.get(node)?.get(vm);
    const obstacles = sources.flatMap((known) => known.obstacles.get(vm)?.obstacles ?? []);
    const [replicable] = sources.flatMap((known) => known.obstacles.get(vm)?.replicable ?? []);
    const notes = sources.flatMap((known) => known.elsewhere.get(vm)?.notes ?? []);
    const foreignNodes = current.flatMap(({ node: at }) =>
      instances.get(at)?.get(vm)?.placement === null ? at : [],
    );
    const isHold = record.started?.hold !== undefined;
    const heldOn = record.hold?.node ?? (isHold ? stored.node : undefined);
    const state = states.of(vm, node, stored.node, isHold ? undefined : instance);
    const size = (state === "stopped" || state === "down" ? undefined : record.started?.size) ?? record;
    const migration = state === "migrating" ? instance?.migration?.progress : undefined;
    const stopping = state === "unknown" || state === "down" ? undefined : instance?.stopping;
    const blocked = reasons.get(vm)?.reason;
    const health = healthFields(
      state,
      instance,
      record.wanted === "running" ? entry : undefined,
      blocked?.code,
    );
    const isExplained = [blocked?.code, entry?.restartHold?.code].includes("VM_CRASH_LOOP");
    const conflict = conflicts.get(vm);
    const offers = offersOf(vm, node ?? stored.node);
    const replication = replications.get(vm);
    const neighbour =
      record.fencedByStorage === true && node !== null ? unprotectedWriters.get(node) : undefined;
    const isHeldBack = neighbour !== undefined && record.unprotected === undefined;
    const needsOperator = isHeldBack || record.unprotected?.cause === "departure";
    const { why = null, remedy: roomRemedy } = noOtherHost.get(vm) ?? {};
    const hostNetworks = keptNetworksOf(record, own.rules);
    const mayLeave = record.storage !== "local" && hostNetworks.length === 0;
    const isChecked = master?.noOtherHost !== undefined && entry !== undefined && mayLeave;
    return [
      {
        vm,
        node,
        keeper: stored.node,
        state,
        wanted: record.wanted,
        prio: record.prio,
        memoryMib: size.memoryMib,
        vcpus: size.vcpus,
        storage: record.storage,
        snapshot: record.snapshot ?? null,
        ...(replication === undefined ? {} : { replication }),
        obstacles: [...obstaclesOf(obstacles, record), ...(isHeldBack ? [neighbourText(neighbour)] : [])],
        ...(replicable !== undefined && { replicable }),
        ...endedFailoverOf(record),
        ...(record.started?.hasLocalDisk === true && { hasLocalDisk: true as const }),
        ...(hostNetworks.length > 0 && { hostNetworks: [...hostNetworks] }),
        ...(record.hostNetworks && !record.keepsNetworks && { leavesNetworks: true as const }),
        ...(record.started?.unprepared && { unpreparedDisks: record.started.unprepared }),
        elsewhere: [...new Set(notes)],
        ...(offers === undefined ? {} : { offers }),
        ...(isChecked ? { noOtherHost: why } : {}),
        ...(isChecked && roomRemedy !== undefined && { roomRemedy }),
        ...(conflict === undefined ? {} : { diskInUse: true }),
        hasDevice: !needsOperator && own.powerDevices?.includes(node ?? stored.node) === true,
        // A watchdog that no longer guards the instance guarantees nothing.
        watchdogS:
          record.watchdogUs === undefined || instance?.unguarded === true || needsOperator
            ? null
            : record.watchdogUs / 1_000_000,
        unprotected: isLeftUnprotected(record),
        ...(watched.has(node ?? stored.node)
          ? { resetsWithHost: true }
          : runsWithoutQuorumOf(record, own.rules)),
        ...(own.followsTools === true && { followsTools: true }),
        ...(heldOn === undefined ? {} : { heldOn }),
        ...(record.move === undefined ? {} : { move: record.move }),
        ...(typeof record.relocateAfterMs === "number" ? { relocateAfterMs: record.relocateAfterMs } : {}),
        ...(recorded.get(vm)?.isDone === false ? { pending: true } : {}),
        ...(rules.has(vm) ? { rules: rules.get(vm) } : {}),
        ...health,
        ...(stopping === undefined ? {} : { stopping }),
        ...(entry?.failback === undefined ? {} : { failback: entry.failback }),
        movingTo: entry?.movingTo ?? null,
        ...(migration === undefined ? {} : { migration }),
        troubles: [
          ...holdNotes(record),
          ...foreignStartNotes(foreignNodes, record),
          ...(conflict === undefined || blocked?.code === "VM_DISK_IN_USE"
            ? []
            : [`${conflict.message} ${conflict.remedy}`]),
          ...(fencingNotes.get(vm) ?? []).map(({ message, remedy }) => `${message} ${remedy}`),
          ...stopNotes(record, stopping),
          ...healthNotes(health, isExplained),
          ...problemsOf(current, node, record, instance),
          ...(gainsByMigration(record, own.rules) ? adoptionNotes(current, stored) : []),
          // Last, because the first trouble is shown as the reason for a VM's state.
          ...(leftovers.get(vm) ?? []),
        ],
        blocked: blocked?.message ?? null,
      },
    ];
  });
  return withGroupNotes(own.groups, lines);
}

/** Returns the VMs that an operator has left unprotected, and their hosts. */
export function unprotectedOf(known: KnownVms): { vm: string; node: NodeId }[] {
  return [...recordsOf(known).values()]
    .filter(({ record }) => isLeftUnprotected(record) && record.handedBack === undefined)
    .map(({ node, record }) => ({ vm: record.vm, node }))
    .sort((left, right) => (left.vm < right.vm ? -1 : 1));
}

/** Returns the VMs that `vm release` has handed back, and whether each may still have its process of that time. */
export function releasedOf(known: KnownVms): { vm: string; node: NodeId; isRunning: boolean }[] {
  return [...recordsOf(known).values()].flatMap(({ node, record: { vm, handedBack, released } }) =>
    handedBack === undefined ? [] : { vm, node, isRunning: released === null },
  );
}

/** Returns the forgotten VMs that a connected host still has an instance of. They have no line, but still use their disks. */
export function shuttingDownOf({ own, master }: VmKnowledge): { vm: string; node: NodeId }[] {
  const known = master ?? own;
  const records = recordsOf(known);
  const states = new VmStates(own, master);
  const unconfirmed = new Set(known.forgotten?.map(({ vm }) => vm));
  return known.reports
    .filter((report) => states.isCurrent(report))
    .flatMap(({ node, copies }) =>
      copies.flatMap(({ vm, placement }) => {
        const record = records.get(vm)?.record;
        const isForgotten = record?.wanted === "undefined" && record.handedBack === undefined;
        return isForgotten && placement !== null && !unconfirmed.has(vm) ? { vm, node } : [];
      }),
    );
}

function recordsOf({ reports, recorded = [] }: KnownVms): ReturnType<typeof newestOf> {
  return new Map([...newestOf(reports), ...recorded.map((each) => [each.record.vm, each] as const)]);
}

/** Returns an unprotected VM on a SAN for each host that has one. Such a host is not cut off from the SAN for another VM. */
function unprotectedOnSan(newest: ReturnType<typeof newestOf>): ReadonlyMap<NodeId, string> {
  const unprotected = [...newest.values()].filter(
    ({ record }) =>
      record.unprotected !== undefined &&
      record.handedBack === undefined &&
      (record.fencedByStorage === true || record.started?.fencedByStorage === true),
  );
  return new Map(unprotected.map(({ node, record }) => [node, record.vm]));
}

function neighbourText(vm: string): string {
  return `its storage could refuse its host only by stopping ${vm} too, which is unprotected (to end that: quorate vm protect ${quotedForShell(vm)})`;
}

/** Builds an index, because a linear search would be too slow with thousands of VMs. */
function byName<Of extends { vm: string }>(all: readonly Of[] = []): ReadonlyMap<string, Of> {
  return new Map(all.map((each) => [each.vm, each]));
}

/** The answer holds each host's report, so each VM's newest record is chosen here. */
function newestOf(reports: readonly VmReport[]): ReadonlyMap<string, { node: NodeId; record: VmRecord }> {
  const stored = reports.flatMap(({ node, records }) => records.map((record) => ({ node, record })));
  const byVm = Map.groupBy(stored, ({ record }) => record.vm);
  const newest = [...byVm.values()].flatMap((records) => newestRecordOf(records) ?? []);
  return new Map(newest.map((each) => [each.record.vm, each]));
}

function holdNotes({ vm, hold }: VmRecord): string[] {
  if (hold === undefined) return [];
  return [
    `its disks are held for a command on node ${hold.node}. To kill that: quorate vm hold --end ${quotedForShell(vm)}`,
  ];
}

/** Returns a note for each node on which virsh or virt-manager started a VM that should be stopped. */
function foreignStartNotes(nodes: readonly NodeId[], { vm, wanted }: VmRecord): string[] {
  if (wanted === "running") return [];
  return nodes.map(
    (node) =>
      `it runs on node ${node} although it should be stopped: somebody started it without Quorate. It is left alone, but Quorate cuts it off from network storage. To manage it again, shut it down there (virsh shutdown ${quotedForShell(vm)}) and start it: quorate vm start ${quotedForShell(vm)}`,
  );
}

function problemsOf(
  reports: readonly VmReport[],
  node: NodeId | null,
  record: VmRecord,
  instance: InstanceReport | undefined,
): string[] {
  const report = reports.find((each) => each.node === node);
  if (report === undefined || record.wanted !== "running") return [];
  const gone = record.storages.filter((storage) => report.storageGone.includes(storage));
  const silent =
    report.hypervisorSilent === true ? [`the hypervisor of node ${report.node} does not answer`] : [];
  // Quorate itself pauses a VM that it switches to replicated disks.
  const isSwitching = report.diskCopies?.some(
    ({ replication, state }) =>
      state === "switching" && record.storages.includes(replicatedStorage(replication)),
  );
  const pause = instance?.held === true && isSwitching !== true ? [pauseText(instance)] : [];
  const condition = instance === undefined ? null : conditionNote(instance);
  const held = condition === null ? pause : [condition];
  const full = instance?.fullDisk === undefined ? [] : [fullDiskText(instance.fullDisk)];
  const times = full.length === 0 ? instance?.relapses : undefined;
  const relapses =
    times === undefined
      ? []
      : [
          `it was found paused ${times} times in a row, as after a disk error. It is resumed automatically, with growing pauses`,
        ];
  const given = (record.started?.given ?? [])
    .filter((device) => device !== UNGATED_PROCESS_NOTE)
    .map(
      (device) =>
        `${device} was attached while it ran, but is missing in its definition: a restart removes it`,
    );
  const storages = gone.map((storage) => `its storage ${storage} does not answer node ${report.node}`);
  const networks = (instance?.cutOff ?? []).map(
    (device) => `it cannot be reached on ${device}: node ${report.node} is cut off there`,
  );
  const queued =
    instance?.queued === true ? ["it waits for other guests there to boot (starts_per_node)"] : [];
  return [
    ...silent,
    ...queued,
    ...networks,
    ...storages,
    ...full,
    ...relapses,
    ...held,
    ...given,
    ...(record.started?.unprepared ?? []).map(unpreparedNote),
    ...(record.started?.removed ?? []),
    ...(instance == null || record.started?.hold !== undefined
      ? []
      : (record.diskDoubts?.disks ?? []).map(mirrorNote)),
  ];
}

function adoptionNotes(
  reports: readonly VmReport[],
  { node, record }: { node: NodeId; record: VmRecord },
): string[] {
  const report = reports.find((each) => each.node === node);
  if (report === undefined || record.wanted !== "running") return [];
  const name = quotedForShell(record.vm);
  const what = "it runs as a process that libvirt started by itself, which Quorate cannot cut off";
  if (report.migrationBlockers?.some(({ vm }) => vm === record.vm) !== true)
    return [
      `${what}. A live migration or a restart changes that; run on node ${node}: quorate vm adopt ${name}`,
    ];
  return record.gated ? [`${what}. A restart changes that: quorate vm restart ${name}`] : [];
}

function mirrorNote({ target, other }: DiskDoubt): string {
  return `disk ${target} is being mirrored to ${printable(other)}: until that ends, a failover waits for your choice of an image`;
}

export function unpreparedNote(target: string): string {
  return `disk ${target} lacks the settings that a start gives it, so an outage can give the guest I/O errors`;
}

function pauseText({ vm, pausedBy }: InstanceReport): string {
  const restart = `To have it started again: quorate vm stop --wait ${quotedForShell(vm)} && quorate vm start ${quotedForShell(vm)}`;
  if (pausedBy === "panic")
    return `its guest has panicked, and is preserved as its definition says (on_crash). ${restart}`;
  if (pausedBy === "watchdog") return `its guest hung, and its <watchdog> has paused it. ${restart}`;
  return `somebody paused it without Quorate, perhaps for a backup, so it is left alone. To resume it, run on its host: virsh resume ${quotedForShell(vm)}`;
}

/** Such a VM is not live-migrated. */
export function usesLocalDisk({ storage, hasLocalDisk }: Pick<VmLine, "storage" | "hasLocalDisk">): boolean {
  return storage === "local" || hasLocalDisk === true;
}

function obstaclesOf(named: readonly string[], record: VmRecord): string[] {
  const { vm, unprotected } = record;
  const why =
    unprotected?.cause === "departure"
      ? `it runs on without a quorum, because ${MARK_CAUSE_TEXTS.departure}. That ends by itself once the quorum is back`
      : `it is unprotected (to end that: quorate vm protect ${quotedForShell(vm)})`;
  return [...(givesUpFailover(record) ? [why] : []), ...ungatedOf(named, record)];
}

function ungatedOf(named: readonly string[], { gated, started }: VmRecord): string[] {
  if (named.length > 0) return [...new Set(named)];
  if (!gated) return ["Quorate cannot cut off all of its disks and networks"];
  return started?.gated === false
    ? (started.ungated ?? ["Quorate cannot cut off all disks and networks that it has now"])
    : [];
}

function endedFailoverOf({ failoverEnded, gated, started }: VmRecord): Pick<VmLine, "failoverEnded"> {
  if (failoverEnded !== true || (gated && started?.gated !== false)) return {};
  return { failoverEnded: gated ? "instance" : "definition" };
}

const COLUMNS: readonly { title: string; of: (line: VmLine, hosts: HostNames) => string }[] = [
  { title: "NAME", of: (line: VmLine) => line.vm },
  { title: "NODE", of: (line, hosts) => (line.node === null ? "-" : hosts.short(line.node)) },
  {
    title: "STATE",
    of: ({ movingTo, state }, hosts) =>
      movingTo === null || state === "unknown" ? stateText(state) : `moving to ${hosts.short(movingTo)}`,
  },
  { title: "HEALTH", of: (line: VmLine) => healthText(line) ?? "-" },
  { title: "WANTED", of: (line: VmLine) => line.wanted },
  { title: "PRIO", of: (line: VmLine) => String(line.prio) },
  { title: "MEMORY", of: (line: VmLine) => `${line.memoryMib} MiB` },
  { title: "VCPUS", of: (line: VmLine) => String(line.vcpus) },
  { title: "WITHOUT QUORUM", of: withoutQuorum },
  { title: "RELOCATABLE", of: relocatable },
];

/** Returns the RELOCATABLE column, which shows before any failure whether the VM could fail over. */
export function relocatable(line: VmLine) {
  const { storage, snapshot, obstacles, hasDevice, watchdogS } = line;
  if (line.unprotected) return "no: unprotected";
  if (line.diskInUse === true) return "no: disk in use";
  if (snapshot !== null) return "no: snapshot";
  if (storage === "local") return "no: local disk";
  if (line.hostNetworks !== undefined) return "no: local network";
  if (typeof line.noOtherHost === "string" && lacksCopyElsewhere(line)) return "no: no second copy";
  const [lack] = lackedEverywhere(line);
  if (lack !== undefined) return `no: ${lack.kind} missing` as const;
  if (typeof line.noOtherHost === "string") return "no: no other host";
  if (obstacles.length === 0)
    return isUnconfirmed(line) || line.noOtherHost === undefined ? "unknown" : "yes";
  if (hasDevice) return "by power device";
  return watchdogS === null ? "not by lease" : "by watchdog";
}

/**
 * Describes the proof of fencing that the VM needs before it can start elsewhere. Returns null if the lease is enough,
 * or if the VM cannot be relocated at all.
 */
export function proofNeeded(line: VmLine): string | null {
  const { storage, obstacles, hasDevice, watchdogS, node, keeper } = line;
  if (storage === "local" || line.hostNetworks !== undefined || obstacles.length === 0) return null;
  const host = node ?? keeper;
  const silent = `when node ${host} is silent`;
  if (hasDevice && !line.unprotected) return `${silent}, its power device switches it off first`;
  if (watchdogS !== null && !line.unprotected)
    return `${silent}, it waits until the watchdog has certainly reset that host: a token and ${3 * (watchdogS + 1)} s, or twice that with iTCO_wdt or wdat_wdt`;
  return `${silent}, it waits until you switch that host off and confirm it: quorate node confirm-off ${host}`;
}

export function hostNetworkNotes({ vm, hostNetworks }: Pick<VmLine, "vm" | "hostNetworks">): string[] {
  return hostNetworks === undefined ? [] : [`${hostNetworksText(hostNetworks)}. ${leaveNetworkHint(vm)}`];
}

export function pendingNote({ keeper }: Pick<VmLine, "keeper">): string {
  return `the last command is recorded, not yet done: node ${keeper} has not confirmed it`;
}

export function forgottenNote({ vm, node }: { vm: string; node: NodeId }): string {
  return `${vm}: vm forget is recorded, not yet done: node ${node} has not confirmed it`;
}

/** Empty if the notes on its copies or on what hosts lack already explain it, or if the VM is blocked and shows that reason. */
export function noOtherHostNotes(line: VmLine): string[] {
  const isExplained =
    line.blocked !== null ||
    line.diskInUse === true ||
    lackedEverywhere(line).length > 0 ||
    lacksCopyElsewhere(line);
  return typeof line.noOtherHost !== "string" || isExplained ? [] : [noOtherHostText(line)];
}

export function noOtherHostText({ noOtherHost, roomRemedy }: VmLine): string {
  return `no other host could start it now (${noOtherHost})${roomRemedy === undefined ? "" : `. ${roomRemedy}`}`;
}

/** Puts the VM's name before a note, unless the VM is already the subject of the note. */
export function aboutVm(vm: string, note: string): string {
  const isSubject = ["waits", "is", "was", "has", "may", "fits", "cannot", "runs,"].some((verb) =>
    note.startsWith(`${vm} ${verb}`),
  );
  return isSubject ? note : `${vm}: ${note}`;
}

/** The reason of a VM that waits without a current copy describes its copies already. */
function copyNotes(line: VmLine): string[] {
  const isExplained =
    line.blocked !== null && line.replication?.copies.every(({ state }) => state !== "current");
  return isExplained === true ? [] : [copyProblemOf(line)?.message ?? []].flat();
}

export function vmTable(lines: readonly VmLine[], hosts = new HostNames([])): string {
  if (lines.length === 0)
    return "Quorate manages no VMs yet. To see those of libvirt: quorate vm discover. To add a new one: quorate vm define FILE\n";
  const isWatched = lines.some((line) => line.rules?.probe !== undefined || line.health !== undefined);
  const isMixed = lines.some((line) => line.storage === "local" || withoutQuorum(line) === "runs on");
  const columns = COLUMNS.filter(
    ({ title }) => (title !== "HEALTH" || isWatched) && (title !== "WITHOUT QUORUM" || isMixed),
  );
  const rows = [
    columns.map(({ title }) => title),
    ...lines.map((line) => columns.map(({ of }) => of(line, hosts))),
  ];
  const text = tableLines(rows);
  const notes = lines.flatMap((line) =>
    [
      ...(line.pending === true ? [pendingNote(line)] : []),
      ...(line.migration === undefined ? [] : [`migrating for ${migrationText(line.migration)}`]),
      ...(line.blocked === null ? [] : [line.blocked]),
      ...line.troubles,
      ...copyNotes(line),
      ...line.obstacles,
      ...replicateNotes(line),
      ...hostNetworkNotes(line),
      ...offerNotes(line),
      ...noOtherHostNotes(line),
      ...line.elsewhere.map((note) => `on another host: ${note}`),
    ].map((note) => aboutVm(line.vm, note)),
  );
  return `${[...text, ...notes].join("\n")}\n`;
}
