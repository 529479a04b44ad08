/** Reads this host's block devices from sysfs. The kernel answers from memory, so no read waits for a device. */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";

/** A block device and the devices that it is built on. */
export interface BlockDevice {
  /** The kernel's name, such as `sdb` or `dm-3`. */
  readonly name: string;
  /** Its directory below /sys/devices, which shows how it is connected. */
  readonly location: string;
  /** Empty unless it is a SCSI disk. */
  readonly wwid: string;
  /** Empty unless it belongs to the device mapper. */
  readonly mapperUuid: string;
  /** Empty unless it is a partition that the kernel made. */
  readonly partition: string;
  readonly below: readonly BlockDevice[];
}

/** One connection of this host to a LUN: a SCSI disk. */
export interface LunPath {
  readonly device: string;
  /** It changes with each login, even if the kernel reuses the device's name. */
  readonly location: string;
  readonly wwid: string;
  /** False while the kernel knows that the connection is down. */
  readonly isUp: boolean;
  readonly access: PathAccess;
}

/** What the array's port allows (ALUA). One on standby takes reservation commands only, and an unavailable one not even those. */
export type PathAccess = "active" | "standby" | "unavailable";

/** The kernel's other states allow I/O, at least after a transition. It names none for an array without ALUA. */
const ACCESS_OF_STATE: Readonly<Record<string, PathAccess>> = {
  standby: "standby",
  unavailable: "unavailable",
  offline: "unavailable",
};
/** The field TPGS in byte 5 of the array's INQUIRY data, and its value for "implicit ALUA only". */
const TPGS = { byte: 5, mask: 0x30, implicitOnly: 0x10 };

/** Whether reads and writes can take this path, if need be after multipath has activated its port. */
export function canCarryIo({ isUp, access, location }: LunPath): boolean {
  if (!isUp || access !== "standby") return isUp && access === "active";
  const tpgs = orElse(0, () => readFileSync(join(location, "device/inquiry"))[TPGS.byte] ?? 0);
  return (tpgs & TPGS.mask) !== TPGS.implicitOnly;
}

/** Whether a SCSI disk is connected by iSCSI or Fibre Channel. SATA, SAS and USB disks have a WWID too, but are local. */
export function isOnSan(location: string): boolean {
  return /\/host\d+\/(session\d+|rport-[\d:-]+)\//.test(location);
}

/** `disks` is the directory that lists the host's disks, and `names` are those to read. */
export function readLunPaths(disks = "/sys/block", names: readonly string[] = entriesOf(disks)): LunPath[] {
  return names.flatMap((name) => {
    const location = name.startsWith("sd") ? resolved(join(disks, name)) : null;
    if (location === null || !isOnSan(location)) return [];
    const [wwid, state] = [attributeOf(location, "device/wwid"), attributeOf(location, "device/state")];
    const access = ACCESS_OF_STATE[attributeOf(location, "device/access_state")] ?? "active";
    return [{ device: `/dev/${name}`, location, wwid, isUp: state === "running", access }];
  });
}

/** Returns null unless `path` leads to a block device. Only paths in /dev are followed, since others may be on NFS. */
export function readBlockDevice(path: string): BlockDevice | null {
  const node = path.startsWith("/dev/") ? resolved(path) : null;
  const status = node === null ? undefined : statSync(node, { bigint: true, throwIfNoEntry: false });
  if (status?.isBlockDevice() !== true) return null;
  const major = (status.rdev >> 8n) & 0xfffn;
  const minor = (status.rdev & 0xffn) | ((status.rdev >> 12n) & 0xfff00n);
  return deviceAt(`/sys/dev/block/${major}:${minor}`);
}

/** Whether the kernel has LUNs whose device nodes this process cannot see, as in a container. */
export function areDevicesHidden(paths: readonly LunPath[]): boolean {
  return paths.length > 0 && paths.every(({ device }) => !existsSync(device));
}

export function deviceAt(link: string): BlockDevice | null {
  const location = resolved(link);
  if (location === null) return null;
  const partition = attributeOf(location, "partition");
  const slaves = join(location, "slaves");
  const below = partition === "" ? entriesOf(slaves).map((name) => join(slaves, name)) : [dirname(location)];
  return {
    ...{ name: basename(location), location, partition },
    wwid: attributeOf(location, "device/wwid"),
    mapperUuid: attributeOf(location, "dm/uuid"),
    below: below.flatMap((each) => deviceAt(each) ?? []),
  };
}

/** Returns an empty text for a missing attribute. A device may vanish between any two reads. */
export function attributeOf(location: string, name: string): string {
  return orElse("", () => readFileSync(join(location, name), "utf8").trim());
}

export function entriesOf(directory: string): string[] {
  return orElse([], () => readdirSync(directory).sort());
}

function resolved(path: string): string | null {
  return orElse(null, () => realpathSync(path));
}

function orElse<Value>(missing: Value, read: () => Value): Value {
  try {
    return read();
  } catch {
    return missing;
  }
}
