/** Decides on which LUNs a block device or a logical volume is, and whether hosts can take turns in using it. */
import { WWID } from "@quorate/contracts";
import { type BlockDevice, isOnSan } from "./block-devices.ts";
import type { LogicalVolume } from "./lvm.ts";

/** Where an image is. It is the same on every host, whatever the device is called there. */
export interface SanLocation {
  /** The WWIDs, sorted. For a logical volume they are those of its whole volume group. */
  readonly luns: readonly string[];
  /** The device mapper's UUID of a logical volume, or empty. */
  readonly volume: string;
  /** The number of a partition, or empty. */
  readonly partition: string;
}

/** The image is on a SAN at least in part, but must stay on one host. The text follows "it". */
export interface Unshareable {
  readonly obstacle: string;
}

/** Null means that the image has nothing to do with a SAN. */
export type Located = SanLocation | Unshareable | null;

export function isShareable(located: Located): located is SanLocation {
  return located !== null && "luns" in located;
}

/** Locates a LUN, a multipath map, or a partition of either. */
export function locateDevice(device: BlockDevice): Located {
  if (!disksBelow(device).some(({ location }) => isOnSan(location))) return null;
  const partition = device.partition || (/^part(\d+)-mpath-/.exec(device.mapperUuid)?.[1] ?? "");
  const whole = partition === "" ? device : (device.below[0] ?? device);
  const paths = whole.mapperUuid.startsWith("mpath-") ? whole.below : [whole];
  const [wwid = "", ...others] = new Set(paths.map((path) => path.wwid));
  if (others.length > 0 || !paths.every(({ location }) => isOnSan(location)))
    return { obstacle: "is neither a LUN, a multipath map nor a thick logical volume directly on those" };
  if (!WWID.test(wwid)) return { obstacle: "is on a LUN without a unique WWID (NAA or EUI-64)" };
  return { luns: [wwid], volume: "", partition };
}

/** `devices` are the physical volumes of its group, with null for a missing one. */
export function locateVolume(volume: LogicalVolume, devices: readonly (BlockDevice | null)[]): Located {
  const located = devices.map((device) => (device === null ? null : locateDevice(device)));
  if (located.every((each) => each === null)) return null;
  const obstacle = obstacleOfVolume(volume);
  if (obstacle !== null) return { obstacle };
  if (!located.every(isShareable)) {
    const others = devices.filter((_, index) => !isShareable(located[index] ?? null));
    const names = others.map((device) => (device === null ? "a missing device" : `/dev/${device.name}`));
    return { obstacle: `is in the volume group ${volume.group}, which also spans ${names.join(" and ")}` };
  }
  const luns = [...new Set(located.flatMap((each) => each.luns))].sort();
  return { luns, volume: volume.mapperUuid, partition: "" };
}

/** Only a thick volume's mapping is all in LVM's metadata. The others keep state in the kernel of one host. */
export function obstacleOfVolume({ layout, role, group, lockType, systemId }: LogicalVolume): string | null {
  if (layout.includes("thin")) return "is a thin volume, whose pool only one host may use";
  if (role.includes("snapshot")) return "is an LVM snapshot, which only one host may use";
  if (role.includes("origin")) return "has an LVM snapshot, which only one host may use";
  if (!layout.every((word) => word === "linear" || word === "striped"))
    return `has the layout ${layout.join(",")}, which only one host may use`;
  if (lockType !== "" && lockType !== "none") return `is in the volume group ${group}, which lvmlockd locks`;
  return systemId === "" ? null : `is in the volume group ${group}, which has the system ID of one host`;
}

/** Whether this host's device is the image that was located when the VM was defined. */
export function isAt(device: BlockDevice, { luns, volume, partition }: SanLocation): boolean {
  const isOnLuns = (located: Located) =>
    isShareable(located) && located.luns.every((lun) => luns.includes(lun));
  // An array's clone of a LUN has the same LVM UUIDs, so those alone prove nothing.
  if (volume !== "")
    return (
      device.mapperUuid === volume &&
      device.below.length > 0 &&
      device.below.map(locateDevice).every(isOnLuns)
    );
  const located = locateDevice(device);
  return isShareable(located) && isOnLuns(located) && located.partition === partition;
}

export function disksBelow(device: BlockDevice): BlockDevice[] {
  return device.below.length === 0 ? [device] : device.below.flatMap(disksBelow);
}
