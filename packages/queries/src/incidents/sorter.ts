/** Decides for each decision whether it begins an incident, or to which one it belongs. */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import type { Blackout } from "./blackouts.ts";
import {
  type Beginning,
  beginningOf,
  durationUs,
  isAdmission,
  isElection,
  isHostLoss,
  isJoining,
  isLastStep,
  isRebootOrder,
  isRemoval,
  isSilence,
  isStart,
  isStop,
  isVmFault,
  isVmOrder,
  isVmStep,
  isWait,
  peerOf,
  textFact,
  vmOf,
} from "./rows.ts";
import { isShutdownOrder, Shutdown } from "./shutdown.ts";
import { BLACKOUT_RECOVERY_MS, CAUSE_MS, QUIET_MS, SKEW_MS, TOGETHER_MS } from "./timing.ts";

/** `routine`: nothing in it is known to begin an incident. `vm`: it began with a VM, not with a host. */
export type IncidentKind = Exclude<Beginning, "symptom"> | "blackout" | "shutdown" | "vm";

export interface Group {
  kind: IncidentKind;
  /** The decision with which it began. */
  first: JournalRow;
  /** Oldest first. */
  rows: JournalRow[];
  blackout: Blackout | null;
  /** For a start: the loss from which that host returns. */
  returnsFrom: Group | null;
}

/** Services and hosts may record an effect a moment before its cause, so those causes are sorted in earlier. */
export function timeOf(row: JournalRow): number {
  if (isSilence(row)) return row.wallMs - durationUs(row) / 2000;
  if (row.code === "VM_ORDERED" || isShutdownOrder(row)) return row.wallMs - SKEW_MS;
  // A frozen process records its stall only afterwards.
  return beginningOf(row) === "symptom" ? row.wallMs - durationUs(row) / 1000 : row.wallMs;
}

/** A VM's current incident, with its newest row. */
interface Episode {
  group: Group;
  last: JournalRow;
}

/** What has happened so far in the newest incident of the hosts. */
interface Progress {
  group: Group;
  lastMs: number;
  /** The last row that was not routine, or was a change of role. */
  activeMs: number;
  electedMs: number | null;
  roleChangedMs: number | null;
  /** The host to which the master role is handed over. */
  successor: NodeId | null;
  /** When each fault was last recorded. */
  faults: Map<string, number>;
  lost: Set<NodeId | null>;
}

export class Sorter {
  readonly groups = new Set<Group>();
  #ofHosts: Progress | undefined;
  /** The newest incident of VMs for each cause, so that the VMs of one command share a line. */
  readonly #ofVms = new Map<string, Group>();
  /** The hosts that are lost. A VM may wait hours for the proof that its host is off. */
  readonly #losses = new Map<NodeId | null, Group>();
  readonly #lostStorages = new Map<string, Group>();
  readonly #episodes = new Map<string, Episode>();
  readonly #blackouts: readonly Blackout[];
  readonly #ofBlackouts = new Map<Blackout, Group>();
  readonly #signs: ReadonlyMap<JournalRow, Blackout>;
  /** The boots after a blackout. */
  readonly #returning = new Map<string, Blackout>();
  /** The boots after a blackout in which the host has joined the cluster. */
  readonly #joined = new Set<string>();
  /** The boots that a rolling reboot is about to end. */
  readonly #rebooting = new Set<string>();
  #shutdown: { group: Group; course: Shutdown } | undefined;
  readonly #roles = new Map<NodeId, JournalRow["new"]>();
  #recovery: { group: Group; untilMs: number } | undefined;

  constructor(blackouts: readonly Blackout[]) {
    this.#blackouts = blackouts;
    this.#signs = new Map(blackouts.flatMap((each) => each.signs.map((row) => [row, each] as const)));
    for (const blackout of blackouts)
      for (const { node, bootId } of blackout.hosts) this.#returning.set(`${node} ${bootId}`, blackout);
  }

  /** The rows must come in the order of `timeOf`. */
  add(row: JournalRow): void {
    const vm = vmOf(row);
    const group = vm === null ? this.#forHostRow(row) : this.#forVmRow(row, this.#episodes.get(vm));
    group.rows.push(row);
    if (vm !== null) this.#episodes.set(vm, { group, last: row });
    // A busy host never pauses in recording routine, which must not keep an incident open.
    if (group === this.#ofHosts?.group && (row.weight === "important" || beginningOf(row) !== "routine"))
      this.#ofHosts.lastMs = Math.max(this.#ofHosts.lastMs, timeOf(row));
  }

  #begin(kind: IncidentKind, first: JournalRow): Group {
    const group = { kind, first, rows: [], blackout: null, returnsFrom: null };
    this.groups.add(group);
    return group;
  }

  #openAt(row: JournalRow): Progress | undefined {
    const open = this.#ofHosts;
    if (open === undefined || timeOf(row) - open.lastMs < QUIET_MS) return open;
    // Hosts that have all lost each other record nothing until the network is back.
    const isAllLost = this.#roles.size > 0 && this.#roles.values().every((role) => role === "suspended");
    return open.group.kind === "loss" && isAllLost ? open : undefined;
  }

  #forHostRow(row: JournalRow): Group {
    const peer = peerOf(row);
    const storage = `${row.node} ${textFact(row, "storage")}`;
    const isFence = row.event === "quorum.node_fenced" || row.code.startsWith("HOST_OFF_");
    const earlier = isFence
      ? this.#losses.get(peer)
      : row.code === "STORAGE_BACK"
        ? this.#lostStorages.get(storage)
        : undefined;
    if (earlier !== undefined) return earlier;
    const beginning = beginningOf(row);
    const progress = this.#progressFor(row, beginning);
    const { group } = progress;
    this.#ofHosts = progress;
    note(progress, row, beginning);
    if (isStart(row) && group.kind === "start") group.returnsFrom ??= this.#losses.get(row.node) ?? null;
    if (row.event === "quorum.role_changed") this.#roles.set(row.node, row.new);
    if (isAdmission(row)) this.#losses.delete(peer);
    if (isRemoval(row) && peer !== null && (group.kind === "loss" || group.kind === "blackout"))
      this.#losses.set(peer, group);
    if (row.code === "STORAGE_GONE") this.#lostStorages.set(storage, group);
    return group;
  }

  #progressFor(row: JournalRow, beginning: Beginning): Progress {
    const open = this.#openAt(row);
    const blackout = this.#signs.get(row) ?? this.#returnOf(row);
    if (blackout !== undefined) {
      const group = this.#groupOf(blackout, row);
      if (open?.group === group) return open;
      // The routine rows that the last hosts recorded just before they lost the others belong to the blackout.
      if (open?.group.kind === "routine") {
        group.rows.push(...open.group.rows);
        this.groups.delete(open.group);
      }
      return progressOf(group, row);
    }
    const shutdown = this.#shutdownOf(row, open);
    if (shutdown !== undefined) return open?.group === shutdown ? open : progressOf(shutdown, row);
    const kind = beginning === "symptom" ? "fault" : beginning;
    const boot = `${row.node} ${row.bootId}`;
    if (isRebootOrder(row)) this.#rebooting.add(boot);
    // The stop follows the drain within seconds, but belongs with the host's removal. It must not split a failure.
    const isReboot = isStop(row) && this.#rebooting.delete(boot) && open?.group.kind !== "loss";
    if (open === undefined || isReboot || !continues(open, row, beginning))
      return progressOf(this.#begin(kind, row), row);
    const { group } = open;
    const outranks =
      group.kind === "routine" || (kind === "loss" && ["fault", "handover"].includes(group.kind));
    if (kind !== "routine" && outranks) Object.assign(group, { kind, first: row });
    return open;
  }

  #shutdownOf(row: JournalRow, open: Progress | undefined): Group | undefined {
    const isNew = isShutdownOrder(row) && row.facts["run"] !== this.#shutdown?.group.first.facts["run"];
    // A host without a quorum shuts down only itself.
    if (isNew && this.#roles.get(row.node) !== "suspended")
      this.#shutdown = { group: this.#begin("shutdown", row), course: new Shutdown() };
    else if (isNew) return undefined;
    if (this.#shutdown === undefined) return undefined;
    const { group, course } = this.#shutdown;
    return course.takesHostRow(row) || (open?.group === group && course.isSettling(row)) ? group : undefined;
  }

  /** All that a host decides between its boot and its first role is part of the blackout, however long it is alone. */
  #returnOf(row: JournalRow): Blackout | undefined {
    const boot = `${row.node} ${row.bootId}`;
    const blackout = this.#returning.get(boot);
    // On a busy host, the journal may start and report the crash only after the host has joined.
    if (blackout === undefined || (this.#joined.has(boot) && row.code !== "HOST_WENT_DOWN")) return undefined;
    if (isJoining(row)) this.#joined.add(boot);
    const group = this.#groupOf(blackout, row);
    if (
      this.#recovery?.group !== group &&
      blackout === this.#blackouts.findLast(({ backMs }) => backMs <= row.wallMs)
    ) {
      // Whatever a VM was going through has ended with its host.
      this.#episodes.clear();
      this.#losses.clear();
      this.#shutdown = undefined;
      this.#recovery = { group, untilMs: 0 };
    }
    if (this.#recovery?.group === group) this.#recovery.untilMs = row.wallMs + BLACKOUT_RECOVERY_MS;
    return blackout;
  }

  #groupOf(blackout: Blackout, row: JournalRow): Group {
    const group =
      this.#ofBlackouts.get(blackout) ?? Object.assign(this.#begin("blackout", row), { blackout });
    this.#ofBlackouts.set(blackout, group);
    return group;
  }

  #forVmRow(row: JournalRow, episode: Episode | undefined): Group {
    const shutdown = this.#shutdown;
    const isTaken = shutdown?.course.takesVmRow(row, vmOf(row) ?? "") === true;
    // A shutdown is reported as planned work, in which these would go unseen.
    const isHarm = row.code === "VM_FAILED" || row.code === "VM_ENDED_HARD";
    if (isHarm && (isTaken || episode?.group.kind === "shutdown")) return this.#beginForVm(row);
    if (isTaken) return shutdown.group;
    if (isVmOrder(row)) return this.#beginForVm(row);
    const isRecent = episode !== undefined && row.wallMs - episode.last.wallMs < QUIET_MS;
    if (isVmFault(row)) {
      // The master restarts a guest, or gives up on it, only after its host has reported the fault.
      const isVerdict = row.code === "VM_GUEST_RESTARTED" || row.code === "VM_CRASH_LOOP";
      const goesOn =
        episode !== undefined &&
        isVmFault(episode.group.first) &&
        (isVerdict ? isRecent || !isLastStep(episode.last) : isRecent && isVmFault(episode.last));
      return goesOn ? episode.group : this.#beginForVm(row);
    }
    const isStep = isVmStep(row);
    const recovery = this.#recovery;
    if (episode === undefined && recovery !== undefined && row.wallMs < recovery.untilMs)
      if (isWait(row) || row.code === "VM_PLACED" || row.code === "VM_STARTED") return recovery.group;
    const open = this.#openAt(row)?.group;
    const hosts = open?.kind === "routine" ? undefined : open;
    // A VM that has no host waits for every host that is lost, which changes nothing for it.
    const isWaiting = episode !== undefined && isWait(episode.last) && row.code !== "VM_WAITS_FOR_HOST";
    const loss = isStep || isWaiting ? undefined : this.#losses.get(peerOf(row));
    if (loss !== undefined) return loss;
    if (episode !== undefined && continuesEpisode(episode, row, hosts)) return episode.group;
    // A guest that boots without having been started has rebooted by itself, and no host pauses a VM for a backup.
    // Nor does a host's failure start an unmanaged VM.
    const isOwn = ["VM_BOOTING", "VM_PAUSED", "VM_FOREIGN"].includes(row.code);
    return hosts === undefined || isOwn ? this.#beginForVm(row) : hosts;
  }

  #beginForVm(row: JournalRow): Group {
    const { wanted, by, how } = row.facts;
    const key = JSON.stringify([row.code, wanted, by, how]);
    const alike = this.#ofVms.get(key);
    // VMs that fail at different moments have different causes.
    const isOpen =
      alike !== undefined &&
      (isVmFault(row) && row.code !== "VM_PROBE_FAILED"
        ? row.wallMs - alike.first.wallMs < TOGETHER_MS
        : row.wallMs - (alike.rows.at(-1)?.wallMs ?? 0) < QUIET_MS);
    if (isOpen && this.#episodes.get(vmOf(row) ?? "")?.group !== alike) return alike;
    const group = this.#begin("vm", row);
    this.#ofVms.set(key, group);
    return group;
  }
}

function progressOf(group: Group, row: JournalRow): Progress {
  const atMs = timeOf(row);
  return {
    group,
    lastMs: atMs,
    activeMs: atMs,
    electedMs: null,
    roleChangedMs: null,
    successor: null,
    faults: new Map(),
    lost: new Set(),
  };
}

function faultName({ code, node, facts }: JournalRow): string {
  return `${code} ${node} ${facts["process"]}`;
}

function note(progress: Progress, row: JournalRow, beginning: Beginning): void {
  const atMs = timeOf(row);
  if (beginning !== "routine" || row.event === "quorum.role_changed") progress.activeMs = row.wallMs;
  if (row.event === "quorum.role_changed" && row.old !== null) progress.roleChangedMs = atMs;
  if (isAdmission(row)) progress.lost.clear();
  if (isElection(row)) progress.electedMs = atMs;
  if (beginning === "handover") progress.successor = peerOf(row) ?? progress.successor;
  if (beginning === "fault") progress.faults.set(faultName(row), atMs);
  if (beginning === "loss") progress.lost.add(peerOf(row));
}

/** Whether a decision that could begin an incident is part of the one under way. */
function continues(progress: Progress, row: JournalRow, beginning: Beginning): boolean {
  const { kind, first } = progress.group;
  if (kind === "shutdown") return false;
  const atMs = timeOf(row);
  const isActive = atMs - progress.activeMs < CAUSE_MS;
  const isDecided = progress.electedMs !== null && atMs - progress.electedMs > SKEW_MS;
  // Another change of master, after the last one has settled, has a cause of its own.
  const endsMastership =
    row.event === "quorum.role_changed" && (row.old === "master" || row.new === "master");
  if (beginning === "routine") return !(endsMastership && isDecided && !isActive);
  if (kind === "routine") return !isDecided;
  switch (beginning) {
    case "loss":
      // The successor's death has a cause of its own. Only its journal would show that the handover had finished.
      if (kind === "handover" && isSilence(row) && peerOf(row) === progress.successor) return false;
      // The first master removes the hosts that are slower to start, and a handover may be part of leaving.
      if (kind === "start" || kind === "blackout") return !isSilence(row);
      if (kind === "handover") return !isSilence(row) || (isActive && !isDecided);
      if (kind !== "loss") return kind === "fault" && isActive;
      return row.wallMs - first.wallMs < TOGETHER_MS || progress.lost.has(peerOf(row));
    case "handover":
      // A drain or a fault may cause a handover, but not one that an operator has asked for.
      if (row.code === "MOVE_ORDERED" && kind !== "handover") return false;
      return kind !== "start" && kind !== "blackout" && progress.electedMs === null;
    case "fault": {
      const isRepeated = atMs - (progress.faults.get(faultName(row)) ?? Number.NEGATIVE_INFINITY) < CAUSE_MS;
      const isNoticedLate = progress.roleChangedMs !== null && atMs - progress.roleChangedMs <= SKEW_MS;
      return isRepeated || isNoticedLate || (!isDecided && atMs - first.wallMs < TOGETHER_MS);
    }
    case "symptom":
      return isActive;
    case "start":
      // A host that has started already was killed since, which has a cause of its own.
      if (row.code === "node_start_after_kill" && kind === "start")
        return !progress.group.rows.some((each) => isStart(each) && each.node === row.node);
      // A supervisor that was killed starts again without a boot.
      return kind === "start" || (kind === "fault" && isActive && row.code === "supervisor_restarted");
    case "command":
      return false;
  }
}

function continuesEpisode({ group, last }: Episode, row: JournalRow, hosts: Group | undefined): boolean {
  const isRecent = row.wallMs - last.wallMs < QUIET_MS;
  // The end of the VM's last episode may be in the journal of the host that has just failed.
  const isNewLoss =
    hosts !== undefined && hosts !== group && (hosts.kind === "loss" || hosts.kind === "blackout");
  if (isHostLoss(row)) return isWait(last) && !(isNewLoss && row.code === "VM_WAITS_FOR_HOST");
  if (
    row.code === "VM_PLACED" &&
    isNewLoss &&
    !isRecent &&
    group.kind !== "loss" &&
    group.kind !== "blackout"
  )
    return isWait(last);
  if (!isVmStep(row)) {
    const isUnderWay = isWait(last) || last.code === "VM_MOVING" || last.code === "VM_MOVE_STALLED";
    return !isLastStep(last) && (isRecent || isUnderWay);
  }
  if (isRecent || !isLastStep(last)) return true;
  // The guest, or the second copy of its disks, may take long after the VM runs.
  return ["VM_READY", "COPY_RESYNCING", "DISKS_REPLICATED"].includes(row.code);
}
