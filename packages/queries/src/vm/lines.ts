import {
  gainsByMigration,
  givesUpFailover,
  isLeftUnprotected,
  keptNetworksOf,
  MARK_CAUSE_TEXTS,
  MOVE_HOLD_ID,
  newestRecordOf,
  type NodeId,
  quotedForShell,
  type VmRecord,
  type VmReport,
} from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";
import { withGroupNotes } from "./broken-groups.ts";
import type { VmLine } from "./schema.ts";
import { healthFields, healthNotes } from "./health.ts";
import { offersByVm } from "./offers.ts";
import { leftoverNotes } from "./leftovers.ts";
import { replicationsByVm } from "./replication.ts";
import { VmStates } from "./state.ts";
import { runsWithoutQuorumOf, watchedHosts } from "./without-quorum.ts";
import { stopNotes } from "./stops.ts";
import { adoptionNotes, foreignStartNotes, holdNotes, problemsOf } from "./troubles.ts";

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
    const heldOn =
      record.hold?.node ?? (isHold && record.started?.hold !== MOVE_HOLD_ID ? stored.node : undefined);
    const state = states.of(
      vm,
      node,
      stored.node,
      isHold && instance?.state !== "migrating" ? undefined : instance,
    );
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
