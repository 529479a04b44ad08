/** Handles `vm grow`. Each of its steps can be repeated, so the same command completes an interrupted one. */
import {
  type DiskCopy,
  issuedBy,
  type Issuer,
  QuorateError,
  quotedForShell,
  type Replication,
  type VmId,
} from "@quorate/contracts";
import { copyOn, nextEpoch } from "@quorate/core-vm";
import type { Bus } from "@quorate/runtime";
import type { VmComponents } from "../components.ts";
import { reportOfCopy } from "./describe-replications.ts";
import { lackOfRoom, RESERVE_BYTES, SURVEY_TIMEOUT_MS } from "./new-copy.ts";
import { changeReplication, type Subject, subjectOf } from "./subject.ts";

const SERVICE = "failover-actuator";

interface GrowRequest {
  readonly vm: VmId;
  readonly target: string;
  readonly sizeBytes: number;
  readonly isDryRun: boolean;
  readonly by?: Issuer | undefined;
}

export async function grow(bus: Bus, components: VmComponents, request: GrowRequest) {
  const { vm, target, sizeBytes: guestBytes, isDryRun, by } = request;
  const subject = await subjectOf(components, vm);
  const { node, known } = subject;
  const { record, own, volume, recordedBytes } = growable(components, subject, target);
  const { uuid } = known.parsed;
  const question = { uuid, target, path: own.paths[volume] ?? "", guestBytes };
  const { isRaw, seenBytes, neededBytes } = await bus.request(
    SERVICE,
    "replication-growth",
    node,
    question,
    SURVEY_TIMEOUT_MS,
  );
  if (guestBytes <= seenBytes)
    return { fromBytes: seenBytes, toBytes: seenBytes, addedBytes: 0, needsResync: false };
  refuseWithoutTwoCopies(components, vm, record);
  const rooms = await Promise.all(
    record.copies.map(async (copy) => {
      const path = copy.paths[volume] ?? "";
      return {
        copy,
        path,
        ...(await bus.request(SERVICE, "replication-room", copy.node, { path }, SURVEY_TIMEOUT_MS)),
      };
    }),
  );
  // A copy that is set up anew takes the whole block device, so the other copy must be as large.
  const devices = rooms.filter(({ isDevice }) => isDevice);
  const sizeBytes = Math.max(neededBytes, recordedBytes, ...devices.map((room) => room.sizeBytes));
  for (const room of rooms) refuseWithoutRoom(room, sizeBytes);
  const [toBytes, needsResync] = [isRaw ? sizeBytes : guestBytes, devices.length > 0];
  const answer = { fromBytes: seenBytes, toBytes, addedBytes: sizeBytes - recordedBytes, needsResync };
  if (isDryRun) return answer;
  // The record comes first, so that a copy that is rebuilt later is never too small.
  const disks = record.disks.map((disk, index) => (index === volume ? { ...disk, sizeBytes } : disk));
  if (sizeBytes > recordedBytes) await changeReplication(components, vm, nextEpoch(record, { disks }));
  const extension = { replication: record.id, volume, sizeBytes };
  const guest = { uuid, target, sizeBytes: toBytes, needsResync };
  try {
    for (const other of record.copies.filter((copy) => copy !== own))
      await bus.request(SERVICE, "replication-extend", other.node, extension, SURVEY_TIMEOUT_MS);
    await bus.request(SERVICE, "replication-extend", node, { ...extension, guest }, SURVEY_TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    const stays = `The new size of ${target} is recorded, and its files may have grown, but the guest may not see it yet.`;
    throw new QuorateError(error.code, `${error.message} ${stays}`, `${error.hint} Then repeat the command.`);
  }
  const message = `The disk ${target} of ${vm} was grown from ${seenBytes} to ${toBytes} bytes.`;
  components.logReason(issuedBy({ code: "DISK_GROWN", message, facts: { vm, target } }, by));
  return answer;
}

function growable(
  components: VmComponents,
  { vm, node, record: { snapshot = null }, replication: record, isRunning }: Subject,
  target: string,
) {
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
  if (own === undefined || reportOfCopy(components, own)?.isPrimary !== true) throw notReady(vm);
  return { record, own, volume, recordedBytes: disk.sizeBytes };
}

function refuseWithoutTwoCopies(components: VmComponents, vm: VmId, record: Replication): void {
  const current = record.copies.filter((copy) => reportOfCopy(components, copy)?.state === "current");
  if (current.length < 2 || record.replacement !== undefined || record.end !== undefined) throw notReady(vm);
}

function notReady(vm: VmId): QuorateError {
  return new QuorateError(
    "MACHINE_BUSY",
    `A disk of ${vm} can grow only while the VM runs on two current copies. Nothing was changed.`,
    `See: quorate vm show ${quotedForShell(vm)}`,
  );
}

function refuseWithoutRoom(
  room: { copy: DiskCopy; path: string; isDevice: boolean; sizeBytes: number; freeBytes: number },
  neededBytes: number,
): void {
  const { copy, path, isDevice, sizeBytes, freeBytes } = room;
  if (sizeBytes >= neededBytes) return;
  const mib = Math.ceil(neededBytes / 1024 ** 2);
  if (isDevice)
    throw new QuorateError(
      "UNSAFE",
      `${path} on node ${copy.node} is too small: it needs ${mib} MiB. Nothing was changed.`,
      `Extend it there, and repeat the command. ${extendHint(path, mib)}`,
    );
  const missingBytes = neededBytes - sizeBytes;
  if (freeBytes < missingBytes + RESERVE_BYTES)
    throw new QuorateError(
      "UNSAFE",
      `To grow ${path}, node ${copy.node} ${lackOfRoom(freeBytes, missingBytes)}. Nothing was changed.`,
      "Free some space there, or choose a smaller size.",
    );
}

function extendHint(path: string, mib: number): string {
  const zvol = /^\/dev\/zvol\/(.+)/.exec(path)?.[1];
  return zvol === undefined
    ? `For a logical volume: lvextend --size ${mib}M ${quotedForShell(path)}`
    : `For this zvol: zfs set volsize=${mib}M ${quotedForShell(zvol)}`;
}
