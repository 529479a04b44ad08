/** The decisions of `vm replicate`. A refusal is thrown as QuorateError. */
import {
  type DiskCopy,
  hostNetworksText,
  keptNetworksOf,
  leaveNetworkHint,
  quotedForShell,
  type VmId,
  type VmRecord,
  type VmReport,
  type VmRules,
  NEEDS_RESTART,
  type NodeId,
  QuorateError,
  type Replication,
  ENCRYPTION_PROBE_PORT,
  REPLICATION_PORTS,
  type ReplicationPlan,
} from "@quorate/contracts";
import { refuseUndeletedFiles } from "../../commands/move-disks.ts";
import { copyOn, nextEpoch, otherCopy, withReplacementOrder } from "../records.ts";
import { type HostReports, reportOfCopy, usableCopies } from "../reported-copies.ts";
import { type CommandSubject, seeVm } from "./subject.ts";

export type SwitchPlan = Pick<ReplicationPlan, "needsSwitch" | "switchObstacle">;

/** Refuses a VM that would gain no failover. */
export function refuseUnfitVm(
  { vm, record }: { vm: VmId; record: VmRecord },
  rules: readonly VmRules[] | undefined,
): void {
  if (record.released === null && record.started?.hasLocalDisk === true)
    throw new QuorateError(
      "UNSAFE",
      `${vm} has a local disk that is not in its definition, so that would not be replicated.`,
      `Add it first: edit what quorate vm dumpxml ${quotedForShell(vm)} prints, and define that.`,
    );
  const networks = keptNetworksOf(record, rules);
  if (networks.length > 0)
    throw new QuorateError(
      "UNSAFE",
      `${vm} would not fail over, because ${hostNetworksText(networks)}. Nothing was changed.`,
      leaveNetworkHint(vm),
    );
}

/** It is not known yet which process, or which host's disks, such a VM will have. */
export function refuseVmInTransit(owner: VmReport | undefined, vm: VmId): void {
  const instance = owner?.copies.find((each) => each.vm === vm);
  if (instance === undefined) return;
  if (instance.migration !== undefined || !["running", "paused", "ended"].includes(instance.state))
    throw new QuorateError("MACHINE_BUSY", `${vm} is being started or moved.`, seeVm(vm));
}

interface WantedPlace {
  readonly to?: NodeId | undefined;
  readonly directory?: string | undefined;
}

interface DiskPlace {
  readonly vm: VmId;
  readonly node: NodeId;
  readonly record: VmRecord;
  /** Where the VM's own disks are. */
  readonly directory: string;
}

/** A command that has moved the VM may be repeated, and its options then describe the place where the disks are already. */
export function namesOwnPlace({ node, record, directory }: DiskPlace, wanted: WantedPlace): boolean {
  const isThere = wanted.to === undefined ? wanted.directory === directory : wanted.to === node;
  return isThere && record.disksLeft !== undefined;
}

/** Returns where a VM's first copy is to go. After such a move, that is the host which the disks have left. */
export function secondPlace(
  reports: Readonly<Record<NodeId, VmReport>>,
  own: DiskPlace,
  wanted: WantedPlace,
): WantedPlace {
  const { vm, node, record } = own;
  const left = record.disksLeft?.at(-1)?.node;
  const isRepeated = namesOwnPlace(own, wanted) && left !== undefined && left in reports;
  const { to, directory } = isRepeated ? { to: left, directory: own.directory } : wanted;
  if (to === node)
    throw new QuorateError("USAGE", `The disks of ${vm} are on node ${node}.`, "Name another host.");
  if (to !== undefined) refuseUndeletedFiles(reports[to], vm);
  return { to, directory };
}

/** The administrator's own disks, whose data becomes that of the replication. */
export function sourceCopy(id: string, node: NodeId, paths: string[]): DiskCopy {
  return { id, node, paths, hasOwnFiles: false, stage: "source", isCurrent: false, stamp: null };
}

export function blankCopy(id: string, node: NodeId, paths: string[]): DiskCopy {
  return { id, node, paths, hasOwnFiles: true, stage: "blank", isCurrent: false, stamp: null };
}

/** The replication gets the id of its source. */
export function firstRecord(
  source: DiskCopy,
  second: DiskCopy,
  { vmNumber, port, secret, disks }: Pick<Replication, "vmNumber" | "port" | "secret" | "disks">,
): Replication {
  return { id: source.id, epoch: 1, vmNumber, port, secret, disks, copies: [source, second], spared: [] };
}

/** A port that was used before comes last, because a host that is away may still have that resource. */
export function freePort(all: readonly Pick<Replication, "port" | "end">[]): number {
  const { first, last } = REPLICATION_PORTS;
  const ports = Array.from({ length: last - first + 1 }, (_, index) => first + index).filter(
    (port) => port !== ENCRYPTION_PROBE_PORT,
  );
  const without = (taken: typeof all) => {
    const used = new Set(taken.map(({ port }) => port));
    return ports.find((port) => !used.has(port));
  };
  const port = without(all) ?? without(all.filter(({ end }) => end !== "ended"));
  if (port !== undefined) return port;
  throw new QuorateError(
    "UNSAFE",
    `${ports.length} VMs are replicated, which is the limit.`,
    "Use shared storage.",
  );
}

export type SecondCopyPlan = { readonly kept: DiskCopy; readonly switchPlan: SwitchPlan } & (
  | { readonly kind: "exists"; readonly second: DiskCopy }
  | { readonly kind: "new"; readonly replaced: DiskCopy | undefined }
);

/** Decides, for a VM that is replicated already, which copy is kept and whether it needs a new second one. */
export function planSecondCopy(
  hosts: HostReports,
  subject: CommandSubject,
  record: Replication,
  { to, isInDirectory }: { to: NodeId | undefined; isInDirectory: (path: string) => boolean },
): SecondCopyPlan {
  const { vm } = subject;
  // The copy that the VM runs on is kept. While the VM waits for its host, any current one is.
  const usable = usableCopies(hosts, record);
  const kept = usable.find(({ node }) => node === subject.node) ?? usable[0] ?? copyOn(record, subject.node);
  const { state, failure } = (kept && reportOfCopy(hosts, kept)) ?? {};
  const switchPlan: SwitchPlan =
    state === "awaiting-restart"
      ? { needsSwitch: true, switchObstacle: failure ?? NEEDS_RESTART }
      : { needsSwitch: subject.isRunning && (state === "switching" || kept?.stage === "source") };
  if (kept !== undefined && record.end === undefined) {
    const second = record.replacement?.copy ?? otherCopy(record, kept);
    const isThere = to === undefined || to === kept.node || to === second?.node;
    if (second !== undefined && isThere && second.paths.every(isInDirectory))
      return { kind: "exists", kept, second, switchPlan };
  }
  if (kept === undefined || !usable.includes(kept) || (subject.isRunning && kept.node !== subject.node))
    throw new QuorateError(
      "UNSAFE",
      `The second copy of ${vm} cannot be replaced, because the first is not known to be current. Nothing was changed.`,
      seeVm(vm),
    );
  if (to === kept.node)
    throw new QuorateError("USAGE", `${vm} uses its copy on node ${to}.`, "Name another host.");
  return { kind: "new", kept, replaced: otherCopy(record, kept), switchPlan };
}

/** Orders `copy` as the second one. That also withdraws a `vm unreplicate` that has not completed. */
export function withSecondCopy(record: Replication, kept: DiskCopy, copy: DiskCopy): Replication {
  const { end: _withdrawn, ...open } = record;
  // No write has been replicated yet, so no host needs to take part.
  if (kept.stage === "source") return nextEpoch(open, { copies: [kept, copy] });
  return withReplacementOrder(open, kept, copy);
}
