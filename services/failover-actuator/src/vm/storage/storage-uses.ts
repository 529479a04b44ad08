/** Derives from definitions which storages there are, and which VMs use each. */
import { posix } from "node:path";
import {
  type FullDisk,
  type NodeId,
  runningDefinition,
  type StorageFencing,
  type UsedStorage,
  type VmRecord,
} from "@quorate/contracts";
import type { VmDefinition } from "@quorate/host";
import type { Definitions } from "../inventory/definitions.ts";

/** One storage on which a definition has an image. */
export type StorageUse = Pick<UsedStorage, "name" | "kind" | "fencing" | "probes">;

export interface VmUses {
  readonly vm: string;
  /** The host that has the VM's local disks, if there are any. */
  readonly node: NodeId;
  readonly uses: readonly StorageUse[];
}

type DiskImage = VmDefinition["disks"][number]["images"][number];

export function storageUsesOf({ disks }: VmDefinition, sharedMounts: readonly string[]): StorageUse[] {
  return disks.flatMap(({ images }) => images.map((image) => storageUseOf(image, sharedMounts)));
}

export function storageUseOf(
  { kind, source, storage, endpoints }: DiskImage,
  sharedMounts: readonly string[],
): StorageUse {
  const servers = endpoints.map(({ address, port }) => `${address}:${port}`);
  if (storage !== undefined) {
    const fencing: StorageFencing = storage.fencing === "none" ? "proof" : storage.fencing;
    const probes = kind === "network" ? servers : [storage.name];
    return { name: storage.name, kind: storage.kind, fencing, probes };
  }
  if (kind === "local") return { name: "local", kind: "local", fencing: "local", probes: [] };
  if (kind === "shared-mount") {
    const mount = sharedMounts.find((each) => posix.normalize(source).startsWith(`${each}/`));
    return { name: mount ?? source, kind: "shared_mount", fencing: "proof", probes: [] };
  }
  const [protocol = ""] = source.split(":", 1);
  return { name: servers.join(",") || source, kind: protocol, fencing: "proof", probes: servers };
}

/** Adds the source and the storage of a running VM's disk. A disk that was only attached has just its name. */
export function describeFullDisk(
  definitions: Pick<Definitions, "peek" | "sharedMounts">,
  record: VmRecord | null,
  disk: string,
): FullDisk {
  const known = record === null ? undefined : definitions.peek(runningDefinition(record));
  const found = known?.parsed.disks.find(({ target }) => target === disk);
  if (found === undefined) return { disk };
  return {
    disk,
    source: found.source,
    storage: storageUseOf(found.images[0] ?? found, definitions.sharedMounts).name,
  };
}

/**
 * Returns each storage once for each way in which its VMs are fenced. `configured` are the endpoints in
 * `machines.storage`.
 */
export function groupByStorage(all: readonly VmUses[], configured: readonly string[]): UsedStorage[] {
  const storages = new Map<string, UsedStorage>();
  for (const { vm, node, uses } of all) {
    for (const use of weakestOfEach(uses)) {
      const place = use.fencing === "local" ? { node } : {};
      const key = `${use.kind} ${use.fencing} ${place.node ?? use.name}`;
      const storage = storages.getOrInsert(key, { ...use, ...place, vms: [] });
      storage.vms.push(vm);
    }
  }
  const probed = new Set([...storages.values()].flatMap(({ probes }) => probes));
  const unused = [...new Set(configured)]
    .filter((name) => !probed.has(name))
    .map((name): UsedStorage => ({ name, kind: "configured", fencing: "lease", probes: [name], vms: [] }));
  return [...storages.values(), ...unused];
}

/** A VM needs proof as long as either its running instance or its next start does. */
function weakestOfEach(uses: readonly StorageUse[]): Iterable<StorageUse> {
  const weakest = new Map<string, StorageUse>();
  for (const use of uses) {
    const key = `${use.kind} ${use.name}`;
    if (weakest.get(key)?.fencing !== "proof") weakest.set(key, use);
  }
  return weakest.values();
}
