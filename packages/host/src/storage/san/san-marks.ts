import type { StorageMark } from "../storage-kind.ts";
import type { SanLocation, Unshareable } from "./locate.ts";

/** What a definition's mark says about one image. */
export interface SanImage extends SanLocation {
  readonly path: string;
  /** Whether the configuration lists all of its LUNs, so that reservations fence it. */
  readonly isReserved: boolean;
}

export function markOf(path: string, located: SanLocation | Unshareable): StorageMark {
  if ("obstacle" in located) return { path, obstacle: located.obstacle };
  const { luns, volume, partition } = located;
  return { path, luns: luns.join(" "), ...(volume && { volume }), ...(partition && { partition }) };
}

export function withReserved(mark: StorageMark, isReserved: boolean): StorageMark {
  const others = Object.entries(mark).filter(([name]) => name !== "reserved");
  return Object.fromEntries(isReserved ? [...others, ["reserved", "yes"]] : others);
}

/** Returns null for the mark of an image that must stay on one host. */
export function imageOf({
  path = "",
  luns,
  volume = "",
  partition = "",
  reserved,
}: StorageMark): SanImage | null {
  return luns === undefined
    ? null
    : { path, luns: luns.split(" "), volume, partition, isReserved: reserved === "yes" };
}

/** The name of the storage that these LUNs form. */
export function storageName(luns: readonly string[]): string {
  return luns.join("+");
}

export function lunsOfStorage(name: string): string[] {
  return name.split("+");
}
