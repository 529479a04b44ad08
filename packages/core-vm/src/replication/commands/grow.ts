/** The decisions of `vm grow`. A refusal is thrown as QuorateError. */
import {
  type DiskCopy,
  type NodeId,
  QuorateError,
  quotedForShell,
  type Replication,
  type VmId,
  type VmRecord,
} from "@quorate/contracts";
import { copyOn, nextEpoch } from "../records.ts";
import { type HostReports, reportOfCopy } from "../reported-copies.ts";
import { lackOfRoom } from "../room.ts";
import { type CommandSubject, seeVm } from "./subject.ts";

interface GrowSubject extends CommandSubject {
  readonly record: Pick<VmRecord, "snapshot">;
  readonly replication: Replication | undefined;
}

interface GrowableDisk {
  readonly record: Replication;
  /** The copy on which the VM runs. */
  readonly own: DiskCopy;
  readonly volume: number;
  readonly recordedBytes: number;
}

/** The disk's file or block device in one copy. */
interface Room {
  readonly node: NodeId;
  readonly path: string;
  readonly isDevice: boolean;
  readonly sizeBytes: number;
  readonly freeBytes: number;
}

export function growableDisk(
  hosts: HostReports,
  { vm, node, record: { snapshot = null }, replication: record, isRunning }: GrowSubject,
  target: string,
): GrowableDisk {
  const name = quotedForShell(vm);
  if (record === undefined)
    throw new QuorateError(
      "USAGE",
      `${vm} has no replicated disks, and this command grows only those.`,
      "Grow any other disk with virsh blockresize, or with qemu-img resize while the VM is stopped. After vm unreplicate, restart the VM first.",
    );
  const volume = record.disks.findIndex((disk) => disk.target === target);
  const disk = record.disks[volume];
  if (disk === undefined)
    throw new QuorateError(
      "USAGE",
      `${vm} has no replicated disk ${target}.`,
      `Name one of these: ${record.disks.map((each) => each.target).join(", ")}`,
    );
  const own = copyOn(record, node);
  if (!isRunning)
    throw new QuorateError(
      "USAGE",
      `${vm} must run while its disk grows.`,
      `Start it first: quorate vm start ${name}`,
    );
  if (snapshot !== null)
    throw new QuorateError(
      "MACHINE_BUSY",
      `${vm} writes to a snapshot, so its disks cannot grow. Nothing was changed.`,
      `Merge the snapshot of each disk first: virsh blockcommit ${name} ${quotedForShell(target)} --active --pivot`,
    );
  if (own === undefined || reportOfCopy(hosts, own)?.isPrimary !== true) throw notReady(vm);
  return { record, own, volume, recordedBytes: disk.sizeBytes };
}

export function requireTwoCurrentCopies(hosts: HostReports, vm: VmId, record: Replication): void {
  const current = record.copies.filter((copy) => reportOfCopy(hosts, copy)?.state === "current");
  if (current.length < 2 || record.replacement !== undefined || record.end !== undefined) throw notReady(vm);
}

/**
 * `neededBytes` is the size that a copy needs for the guest to see `guestBytes`. Of the results, `sizeBytes` is the new
 * size of both copies, and `toBytes` what the guest then sees. `next` is null if the record has that size already.
 */
export function planGrowth(
  { record, volume, recordedBytes }: GrowableDisk,
  rooms: readonly Room[],
  { isRaw, guestBytes, neededBytes }: { isRaw: boolean; guestBytes: number; neededBytes: number },
) {
  // A copy that is set up anew takes the whole block device, so the other copy must be as large.
  const devices = rooms.filter(({ isDevice }) => isDevice);
  const sizeBytes = Math.max(neededBytes, recordedBytes, ...devices.map((room) => room.sizeBytes));
  for (const room of rooms) refuseWithoutRoom(room, sizeBytes);
  const disks = record.disks.map((disk, index) => (index === volume ? { ...disk, sizeBytes } : disk));
  return {
    next: sizeBytes > recordedBytes ? nextEpoch(record, { disks }) : null,
    sizeBytes,
    toBytes: isRaw ? sizeBytes : guestBytes,
    addedBytes: sizeBytes - recordedBytes,
    needsResync: devices.length > 0,
  };
}

function notReady(vm: VmId): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `A disk of ${vm} can grow only while the VM runs on two current copies. Nothing was changed.`,
    seeVm(vm),
  );
}

function refuseWithoutRoom({ node, path, isDevice, sizeBytes, freeBytes }: Room, neededBytes: number): void {
  if (sizeBytes >= neededBytes) return;
  const mib = Math.ceil(neededBytes / 1024 ** 2);
  if (isDevice)
    throw new QuorateError(
      "UNSAFE",
      `${path} on node ${node} is too small: it needs ${mib} MiB. Nothing was changed.`,
      `Extend it there, and repeat the command. ${extendHint(path, mib)}`,
    );
  const lack = lackOfRoom(freeBytes, neededBytes - sizeBytes);
  if (lack !== null)
    throw new QuorateError(
      "UNSAFE",
      `To grow ${path}, node ${node} ${lack}. Nothing was changed.`,
      "Free some space there, or choose a smaller size.",
    );
}

function extendHint(path: string, mib: number): string {
  const zvol = /^\/dev\/zvol\/(.+)/.exec(path)?.[1];
  return zvol === undefined
    ? `For a logical volume: lvextend --size ${mib}M ${quotedForShell(path)}`
    : `For this zvol: zfs set volsize=${mib}M ${quotedForShell(zvol)}`;
}
