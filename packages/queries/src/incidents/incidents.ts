/**
 * The one definition of an incident: a cause, and all that followed from it on any host. `quorate why`, `quorate
 * incident`, the notifications and the console all use it. It is pure, and runs in the browser too. See docs/adr/0070.
 */
import type { NodeId } from "@quorate/contracts";
import type { JournalRow } from "@quorate/journal-file";
import { type Blackout, blackoutBeganMs, blackoutsIn } from "./blackouts.ts";
import {
  durationUs,
  isAdmission,
  isJoining,
  isLastStep,
  isPeerState,
  isRemoval,
  isSilence,
  isStart,
  isVmFault,
  isWait,
  peerOf,
  vmFailureOf,
  vmOf,
  isSignificant,
} from "./rows.ts";
import { type Group, type IncidentKind, Sorter, timeOf } from "./sorter.ts";

export interface Incident {
  kind: IncidentKind;
  /** The decision with which it began. */
  first: JournalRow;
  /** Oldest first. */
  rows: readonly JournalRow[];
  /** Set for the kind `blackout`. */
  blackout: Blackout | null;
  /** For a start: the first decision of the loss from which that host returns. */
  returnsFrom: JournalRow | null;
  /** The hosts that went down, were lost or had the fault. Empty for the kind `vm`. */
  hosts: NodeId[];
  /** The VMs that failed, waited, or were started or moved in it. */
  vms: string[];
  /** For a lost host, its last heartbeat. Null if nobody knows when a blackout began. */
  beganMs: number | null;
  /** When its hosts and VMs were all back. Null until the journals show that. */
  endedMs: number | null;
}

/**
 * Returns the incidents in the decisions of any number of hosts, newest first. Each decision is in exactly one, except
 * for idle waits and details. Journals drop details first, so they must not change the result.
 */
export function incidentsOf(rows: readonly JournalRow[], witness: NodeId | null = null): Incident[] {
  const notable = rows
    .filter(isSignificant)
    .sort((left, right) => left.wallMs - right.wallMs || left.monoUs - right.monoUs || left.seq - right.seq);
  const sorter = new Sorter(blackoutsIn(notable, witness));
  const timed = withoutIdleWaits(notable).map((row) => ({ row, atMs: timeOf(row) }));
  for (const { row } of timed.sort((left, right) => left.atMs - right.atMs)) sorter.add(row);
  const returns = Map.groupBy(notable.filter(isReturn), (row) => peerOf(row) ?? row.node);
  return [...sorter.groups]
    .map((group) => incidentOf(group, returns))
    .sort((left, right) => right.first.wallMs - left.first.wallMs);
}

/**
 * A new master waits for the old one's fence before it finds a VM in a crash loop again. That wait has delayed nothing.
 * It would split the loop's incident, and keep that of the lost master open.
 */
function withoutIdleWaits(rows: readonly JournalRow[]): JournalRow[] {
  const nextCodes = new Map<string | null, string>();
  const kept: JournalRow[] = [];
  for (const row of rows.toReversed()) {
    const vm = vmOf(row);
    if (row.code === "VM_OWNER_NOT_FENCED" && nextCodes.get(vm) === "VM_CRASH_LOOP") continue;
    nextCodes.set(vm, row.code);
    kept.push(row);
  }
  return kept.reverse();
}

/** Returns the incidents that affected one VM, without the decisions about other VMs. */
export function incidentsOfVm(
  rows: readonly JournalRow[],
  vm: string,
  witness: NodeId | null = null,
): Incident[] {
  const relevant = rows.filter(({ facts }) => (facts["vm"] ?? vm) === vm);
  return incidentsOf(relevant, witness).filter(({ vms }) => vms.length > 0);
}

/** A host that was removed is admitted again. One that was not is only heard again. */
function isReturn(row: JournalRow): boolean {
  return isAdmission(row) || (isPeerState(row) && row.new === "joined");
}

function incidentOf(group: Group, returns: ReadonlyMap<NodeId, readonly JournalRow[]>): Incident {
  const { kind, first, rows, blackout } = group;
  const hosts = [...new Set(hostsOf(group))].sort((left, right) => left - right);
  const lastOfVms = new Map(
    rows.flatMap((row) => (vmOf(row) === null ? [] : [[vmOf(row) ?? "", row] as const])),
  );
  const hostsBackMs = (kind === "loss" || kind === "blackout" ? hosts : []).map((node) => {
    const removal = rows.findLast((row) => isRemoval(row) && peerOf(row) === node);
    const fromMs = removal?.wallMs ?? blackout?.backMs ?? first.wallMs;
    const isBack = (row: JournalRow) => row.wallMs >= fromMs && (removal === undefined || isAdmission(row));
    return returns.get(node)?.find(isBack)?.wallMs ?? null;
  });
  if (kind === "shutdown") {
    const joins = rows.filter((row) => isJoining(row) && row.old === "suspended");
    hostsBackMs.push(...hosts.map((host) => joins.findLast(({ node }) => node === host)?.wallMs ?? null));
  }
  const health = new Map(rows.filter(isHealth).map((row) => [vmOf(row), row.code]));
  const vmsBackMs = [...lastOfVms].map(([vm, last]) =>
    isDown(last) || health.get(vm) === "VM_BOOTING" ? null : last.wallMs,
  );
  const backMs = [...hostsBackMs, ...vmsBackMs];
  return {
    kind,
    first,
    rows,
    blackout,
    returnsFrom: group.returnsFrom?.first ?? null,
    hosts,
    vms: [...lastOfVms.keys()].sort(),
    beganMs:
      blackout === null ? Math.round(first.wallMs - durationUs(first) / 1000) : blackoutBeganMs(blackout),
    endedMs: backMs.includes(null)
      ? null
      : backMs.length === 0
        ? (rows.at(-1) ?? first).wallMs
        : Math.max(...backMs.map(Number)),
  };
}

function hostsOf({ kind, rows, blackout, first }: Group): NodeId[] {
  const peers = (of: readonly JournalRow[]) => of.flatMap((row) => peerOf(row) ?? []);
  if (blackout !== null) return blackout.hosts.map(({ node }) => node);
  if (kind === "vm" || kind === "routine" || kind === "command") return [];
  if (kind === "start") return rows.filter(isStart).map(({ node }) => node);
  if (kind !== "loss") return rows.flatMap(({ code, node }) => (code === first.code ? node : []));
  // A host that was cut off records the others as silent, so the master's verdict counts if there is one.
  const removed = peers(rows.filter(isRemoval));
  return removed.length > 0 ? removed : peers(rows.filter(isSilence));
}

const STARTING: readonly string[] = ["VM_PLACED", "VM_START_QUEUED", "VM_STORAGE_FENCED", "VM_STARTED"];

/** Whether a VM does not run after this, its last decision in the incident. */
function isDown(last: JournalRow): boolean {
  return !isLastStep(last) && (isWait(last) || isVmFault(last) || STARTING.includes(last.code));
}

/** A guest with a probe or a `ready_after` is back only when it is ready. */
function isHealth({ code }: JournalRow): boolean {
  return code === "VM_BOOTING" || code === "VM_READY";
}

/**
 * Returns, by VM, the decisions that record its failure on a host that works. A host of an earlier version may have
 * recorded nothing, so that the master's finding comes first.
 */
export function vmFailuresIn({ kind, first, rows }: Incident): Map<string, JournalRow[]> {
  const isFailure = (row: JournalRow) =>
    vmFailureOf(row) !== null || (row.code === "VM_FAILED" && first.code === "VM_FAILED");
  return Map.groupBy(kind === "vm" ? rows.filter(isFailure) : [], (row) => vmOf(row) ?? "");
}

/** The VMs of the incident that were started again, and those that have not been yet. */
export function restartsIn({ rows, vms }: Incident): { restarted: string[]; waiting: string[] } {
  const started = new Set(rows.filter(({ code }) => code === "VM_STARTED").map(vmOf));
  return {
    restarted: vms.filter((vm) => started.has(vm)),
    waiting: vms.filter((vm) => !started.has(vm)),
  };
}
