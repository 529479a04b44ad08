/** The drivers of the kinds that act on the host. */
import type { NodeId } from "@quorate/contracts";
import type { StorageProbe } from "../storage-probe/storage-probe.ts";
import type { HostContext } from "../tools/host-context.ts";
import { createNfsDriver } from "./nfs/nfs-driver.ts";
import { createSanDriver } from "./san/san-driver.ts";
import type { StorageDriver } from "./storage-kind.ts";

export interface StorageDriverContext {
  readonly host: HostContext;
  readonly node: NodeId;
  readonly clusterName: string;
  /** Checks a TCP port. Its owner closes it. */
  readonly probe: StorageProbe;
}

/** By the name of the kind. A factory starts no process, because most hosts never use its kind. */
const DRIVERS: Readonly<Record<string, (context: StorageDriverContext) => StorageDriver>> = {
  nfs: createNfsDriver,
  san: createSanDriver,
};

export function createStorageDrivers(context: StorageDriverContext): Map<string, StorageDriver> {
  return new Map(Object.entries(DRIVERS).map(([kind, create]) => [kind, create(context)]));
}
