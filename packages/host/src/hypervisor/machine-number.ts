import { createHash } from "node:crypto";

/**
 * Users of machines' processes. Nobody is given them in a passwd file, but systemd-nspawn may take them for a container
 * (0x00080000 to 0x6fffffff). They stay all the same: the gate of each node opens these numbers and no others, and a
 * machine keeps its number over a live move, and over an upgrade or the way back. One from elsewhere would be cut off from
 * its disk by a node of an older version. To move them, a version must first open both, and only the next one start with
 * the new ones (free by systemd's table: 0x70000000 to 0x7ffdffff).
 */
export const VM_USER_FIRST = 0x4000_0000;
export const VM_USER_LAST = 0x4fff_ffff;
/** Whoever only knocks at a storage: next to the machines' users, and no machine's. */
export const STORAGE_PROBE_USER = 0x5000_0000;
/** Debian's `libvirt-qemu`, as which libvirt runs every machine that is not told otherwise: those that nobody here starts. */
export const LIBVIRT_USER = 64_055;
/** No other interface of a host is named so; what is unknown and named so is shut too. */
export const TAP_PREFIX = "qv";

/** The number of a machine, the same on every host: 28 bits of its UUID's digest. A clash is refused when it is defined. */
export function vmNumber(uuid: string): number {
  return createHash("sha256").update(uuid.toLowerCase()).digest().readUInt32BE(0) >>> 4;
}

/** The user that a machine's process runs as, and by which the kernel tells its connections. */
export function vmUser(number: number): number {
  return VM_USER_FIRST + number;
}

/** Whether a process of that user is a machine's under care: others run as libvirt's own user. */
export function isVmUser(user: number): boolean {
  return user >= VM_USER_FIRST && user <= VM_USER_LAST;
}

/** The tap of a machine's NIC, at most 15 characters. */
export function tapName(number: number, nic: number): string {
  return `${TAP_PREFIX}${number.toString(16).padStart(7, "0")}.${nic}`;
}

/** The address of a NIC whose definition names none, in the range that QEMU's are of; the same at each start. */
export function vmMac(number: number, nic: number): string {
  const digest = createHash("sha256").update(`${number}/${nic}`).digest("hex");
  return ["52", "54", "00", ...[0, 2, 4].map((at) => digest.slice(at, at + 2))].join(":");
}
