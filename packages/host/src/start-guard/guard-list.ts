/**
 * The list from which the start guard decides. It has one line for each managed VM, whose fields are separated by tabs:
 * the name, the UUID, `held` or `free`, the text for a refusal, and the keys of its disks.
 */
import { posix } from "node:path";
import type { DiskKeys, GuardedVm, ImageUse } from "@quorate/contracts";
import { imageUsesOf } from "../definition/disk-identity.ts";
import { vmNumber, vmUser } from "../definition/vm-number.ts";
import type { DiskImage, VmDisk } from "../hypervisor/hypervisor.ts";
import { lunsOfStorage } from "../storage/san/san-marks.ts";

export function formatGuardList(vms: readonly GuardedVm[]): string {
  const escaped = (field: string) => field.replace(/[%\t\n]/g, encodeURIComponent);
  return vms
    .map(({ name, uuid, isFree, text, diskKeys }) => {
      const fields = [name, uuid.toLowerCase(), isFree ? "free" : "held", text, ...diskKeys];
      return `${fields.map(escaped).join("\t")}\n`;
    })
    .join("");
}

/** Skips lines that are damaged or incomplete, as check.pl does. */
export function parseGuardList(list: string): GuardedVm[] {
  return list
    .split("\n")
    .slice(0, -1)
    .flatMap((line) => {
      const fields = line.split("\t").map((field) => field.replace(/%(25|09|0A)/g, decodeURIComponent));
      const [name = "", uuid = "", hold, text, ...diskKeys] = fields;
      if (text === undefined || (hold !== "held" && hold !== "free")) return [];
      return { name, uuid, isFree: hold === "free", text, diskKeys };
    });
}

export function diskKeysOf(disks: readonly VmDisk[]): DiskKeys {
  const [onAllHosts, onItsHost]: [string[], string[]] = [[], []];
  for (const use of imageUsesOf(disks)) {
    const isLocal = use.ids.length === 0 && use.isShared !== true;
    (isLocal ? onItsHost : onAllHosts).push(...keysOf(use).map((key) => `${use.access}:${key}`));
  }
  const images = disks.flatMap((disk) => (disk.writing === "none" ? [] : disk.images));
  onAllHosts.push(...images.flatMap(enclosingLuns).map((lun) => `backing:within:${lun}`));
  return { onAllHosts, onItsHost };
}

/** The key of the VM's own user, which a clone of its persistent definition has too. */
export function userKeyOf(uuid: string): string {
  return `alone:user:${vmUser(vmNumber(uuid))}`;
}

/** The keys of the files or devices below DRBD, which hold this host's copy of replicated disks. */
export function copyKeysOf(paths: readonly string[]): string[] {
  return paths.map((path) => `alone:file:${posix.normalize(path)}`);
}

/**
 * - `net`: an image on a server to which QEMU connects.
 * - `id`: the `imageId` on NFS or a SAN, which check.pl derives from a path.
 * - `absent`: a path that counts only while it leads nowhere, as that of an inactive logical volume does.
 * - `file`: a path on this host, and any other that leads to the same file or device.
 */
function keysOf({ ids, path, isShared }: ImageUse): string[] {
  if (path === undefined) return ids.map((id) => `net:${id}`);
  if (ids.length === 0) return path.startsWith("/") ? [`file:${path}`] : [];
  // The id of a replicated disk is the path of its DRBD device.
  return isShared === true
    ? [...ids.map((id) => `id:${id}`), `absent:${path}`]
    : ids.map((id) => `file:${id}`);
}

/** A domain that gets a whole LUN could overwrite the volumes and partitions on it. */
function enclosingLuns({ storage }: DiskImage): string[] {
  return storage?.kind === "san" && storage.imageId !== `${storage.name}/` ? lunsOfStorage(storage.name) : [];
}
