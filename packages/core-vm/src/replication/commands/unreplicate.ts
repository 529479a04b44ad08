/** The decisions of `vm unreplicate`. A refusal is thrown as QuorateError. */
import {
  type DiskCopy,
  type NodeId,
  QuorateError,
  quotedForShell,
  type Replication,
  type VmId,
} from "@quorate/contracts";
import { copyOn, withEnd, withReplacementOrder } from "../records.ts";
import { type HostReports, reportOfCopy } from "../reported-copies.ts";
import { type CommandSubject, seeVm } from "./subject.ts";

/** Returns the copy whose files become the VM's plain disks. */
export function copyToKeep(hosts: HostReports, { vm, node }: CommandSubject, record: Replication): DiskCopy {
  const kept = copyOn(record, node);
  const report = kept && reportOfCopy(hosts, kept);
  if (kept === undefined || report?.isUsable !== true)
    throw new QuorateError(
      "UNSAFE",
      `${vm} would stay on node ${node}, where it ran last, but that host has no copy that is known to be current. Nothing was changed.`,
      `Wait until it has, or let the VM run on its other host first. ${seeVm(vm)}`,
    );
  if (report.state === "switching" && report.isPrimary)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} is being switched to its replicated disks. Nothing was changed.`,
      `Try again in a moment. If it lasts, see: quorate vm show ${quotedForShell(vm)}`,
    );
  return kept;
}

/** Whether no other copy has a write that `kept` lacks, or can get one. */
export function isSingle({ copies, replacement }: Replication, kept: DiskCopy): boolean {
  const own = copies.find(({ id }) => id === kept.id);
  return own?.stage === "source" || (own !== undefined && copies.length === 1 && replacement === undefined);
}

/** The first commit. It asks the host of `kept` to give up the other copy. */
export function withEnding(record: Replication, kept: DiskCopy): Replication {
  return { ...withReplacementOrder(record, kept, null), end: "ending" };
}

/**
 * The second commit, with which the VM's definition names the files of `kept`. Until that copy is the only one the VM
 * could still fail over, and those files would be out of date.
 */
export function withPlainDisks(record: Replication, kept: DiskCopy, vm: VmId): Replication {
  if (!isSingle(record, kept))
    throw new QuorateError(
      "MACHINE_BUSY",
      `Node ${kept.node} has not given up the second copy of ${vm} yet.`,
      `Repeat the command, or keep the VM replicated: quorate vm replicate ${quotedForShell(vm)}`,
    );
  return withEnd({ ...record, copies: record.copies.filter(({ id }) => id === kept.id) });
}

interface Ending {
  readonly node: NodeId;
  readonly paths: readonly string[];
  readonly dropped: (Omit<Ending, "dropped"> & { readonly isDeleted: boolean }) | null;
}

/** Says what becomes of each copy. */
export function copyLines({ node, paths, dropped }: Ending): string[] {
  const fate =
    dropped?.isDeleted === true ? "will be DELETED" : "is left there, and no longer kept up to date";
  return [
    `  Its disks will be on node ${node} only: ${paths.join(", ")}`,
    ...(dropped === null ? [] : [`  The copy on node ${dropped.node} ${fate}: ${dropped.paths.join(", ")}`]),
  ];
}
